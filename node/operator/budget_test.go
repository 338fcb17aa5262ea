package operator

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus"
	atoll "github.com/atollregistry/atoll/proto"
)

func TestBudgetHolders(t *testing.T) {
	// Members are listed from the oldest on. After its name, ! says that shards need one, n that it has no vote, and d that it is drained.
	for name, test := range map[string]struct {
		members    string
		rebuilding bool
		want       string
	}{
		"all is well":                     {"a b c", false, ""},
		"a fourth node has no vote":       {"a b c dn", false, ""},
		"a new volume":                    {"b! c! a", true, "a"},
		"a new volume in an empty store":  {"b c an", false, "a"},
		"five could lose a second volume": {"b c d e a", true, "a"},
		"an older node lacks a shard":     {"a b! c!", false, "a"},
		"several could go":                {"a! b c d!", false, "c"},
		"all are needed":                  {"a! b! c!", false, "c b"},
		"a drained node may have no pod":  {"a! b! c end", false, "c"},
		"one node":                        {"a!", true, ""},
		"two nodes":                       {"a! b!", true, ""},
	} {
		var members []*atoll.Node
		var voters []consensus.Member
		shards := shardNeeds{needed: map[string]bool{}, rebuilding: test.rebuilding}
		for joined, word := range strings.Fields(test.members) {
			id, marks := word[:1], word[1:]
			member := &atoll.Node{Id: id, Name: id, JoinedUnixMs: int64(joined)}
			if strings.Contains(marks, "d") {
				member.State = atoll.NodeState_NODE_STATE_DRAINING
			}
			members = append(members, member)
			voters = append(voters, consensus.Member{ID: id, Voter: !strings.Contains(marks, "n")})
			shards.needed[id] = strings.Contains(marks, "!")
		}
		if got := strings.Join(budgetHolders(members, voters, shards), " "); got != test.want {
			t.Errorf("%s: %q hold the budget, want %q", name, got, test.want)
		}
	}
}

func TestShardNeeds(t *testing.T) {
	holders := map[string]bool{"a": true, "b": true, "c": true, "d": true}
	for name, test := range map[string]struct {
		holders    []string
		damaged    []uint32
		needed     string
		rebuilding bool
	}{
		"whole":                           {[]string{"a", "b", "c"}, nil, "", false},
		"on a replaced node":              {[]string{"old", "b", "c"}, nil, "b c", true},
		"on a replaced node, with parity": {[]string{"old", "b", "c", "d"}, nil, "", true},
		"never written":                   {[]string{"a", "", "c"}, nil, "a c", false},
		"damaged":                         {[]string{"a", "b", "c"}, []uint32{2}, "a b", false},
		"damaged, with parity":            {[]string{"a", "b", "c", "d"}, []uint32{2}, "", false},
		"lost":                            {[]string{"old", "", "c"}, nil, "", false},
	} {
		needs := shardNeeds{holders: holders, needed: map[string]bool{}}
		needs.add(&atoll.Extent{Layout: &atoll.Layout{DataShards: 2}, Holders: test.holders, DamagedShards: test.damaged})
		needed := strings.Join(slices.Sorted(maps.Keys(needs.needed)), " ")
		if needed != test.needed || needs.rebuilding != test.rebuilding {
			t.Errorf("%s: %q are needed, rebuilding %t; want %q, %t", name, needed, needs.rebuilding, test.needed, test.rebuilding)
		}
	}
}

func TestShardNeedsReadAllPages(t *testing.T) {
	needs := shardNeeds{holders: map[string]bool{"a": true, "b": true}, needed: map[string]bool{}}
	err := needs.addAll(t.Context(), func(after []byte, limit int) ([]*atoll.Extent, error) {
		holder, count := "a", limit
		if string(after) == "a" {
			holder, count = "b", 1
		}
		extent := &atoll.Extent{Id: []byte(holder), Layout: &atoll.Layout{DataShards: 1}, Holders: []string{holder, ""}}
		return slices.Repeat([]*atoll.Extent{extent}, count), nil
	})
	if err != nil || !needs.needed["a"] || !needs.needed["b"] {
		t.Errorf("needed are %v: %v", needs.needed, err)
	}
}
