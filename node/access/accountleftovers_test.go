package access

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/metadata/policy"
	atoll "github.com/atollregistry/atoll/proto"
)

// Robots count as somebody's also if they got the secret after the robot had made others, and however a directory's name was spelled.
func TestFollowRobots(t *testing.T) {
	robot := func(name string, expires int64, seenBy ...string) *atoll.Account {
		return &atoll.Account{Name: name, Kind: atoll.AccountKind_ACCOUNT_KIND_ROBOT, Secrets: []*atoll.AccountSecret{{ExpiresUnixMs: expires, SeenBy: seenBy}}}
	}
	who := policy.Subject{Kind: policy.User, Name: "ldap:lea", IgnoresCase: true}
	q := &inquiry{who: who, now: time.UnixMilli(10), theirs: map[string]bool{who.Compared(): true}, accounts: []*atoll.Account{
		robot("child", 0, "robot:rotated", "user:bob"), robot("expired", 10, "user:ldap:lea"), robot("other", 0, "user:lea"),
		robot("rotated", 11, "user:ldap:LEA"), robot("unknown", 0),
	}}
	q.followRobots()
	if got := slices.Sorted(maps.Keys(q.theirs)); !slices.Equal(got, []string{"robot:child", "robot:rotated", who.Compared()}) {
		t.Errorf("theirs are %v", got)
	}
	left := &access.Leftovers{}
	q.accounts = slices.DeleteFunc(q.accounts, func(record *atoll.Account) bool { return q.theirs[subjectWord(record)] })
	(&Access{}).addRobots(left, q)
	if len(left.Robots) > 0 || !slices.Equal(left.Unknown, []string{"unknown"}) {
		t.Errorf("left are %+v", left)
	}
}
