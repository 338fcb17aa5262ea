package node

import (
	"slices"
	"testing"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/gateway/redirect"
	atoll "github.com/atollregistry/atoll/proto"
)

func TestHomes(t *testing.T) {
	members := []*atoll.Node{
		{Id: "a", RedirectUrl: "http://a"}, {Id: "b", RedirectUrl: "http://b"}, {Id: "c", RedirectUrl: "http://c"}, {Id: "d"},
	}
	var silent []string
	h := homes{
		self: "a", members: func() []*atoll.Node { return members }, nodes: func() (nodes []layout.NodeInfo) {
			for _, member := range members {
				nodes = append(nodes, layout.NodeInfo{ID: member.Id, Healthy: true})
			}
			return nodes
		},
		serves: func(member *atoll.Node) bool { return !slices.Contains(silent, member.Id) },
		atHand: func(digest string, extents []*atoll.Extent) bool {
			return digest == "sha256:1" && slices.Contains(extents[0].Holders, "a")
		},
		keeps: func([]*atoll.Extent) bool { return false },
	}
	home := func(holders ...string) redirect.Home {
		return h.Home("sha256:1", []*atoll.Extent{{Holders: holders, Layout: &atoll.Layout{DataShards: 1}}})
	}
	self, b, nobody := redirect.Home{Self: true, AtHand: true}, redirect.Home{URL: "http://b"}, redirect.Home{}
	for _, c := range []struct {
		name    string
		holders []string
		silent  []string
		want    redirect.Home
	}{
		{"the one other holder", []string{"b"}, nil, b},
		{"this node", []string{"a"}, nil, self},
		{"no URL", []string{"d"}, nil, nobody},
		{"no URL or silent", []string{"d", "c"}, []string{"c"}, nobody},
		{"the one that is not silent", []string{"b", "c"}, []string{"c"}, b},
		{"this node, the others being silent", []string{"b", "c", "a"}, []string{"b", "c"}, self},
		{"no longer a member", []string{"e"}, nil, nobody},
	} {
		silent = c.silent
		if got := home(c.holders...); got != c.want {
			t.Errorf("%s: home is %+v, want %+v", c.name, got, c.want)
		}
	}
	members = members[2:] // without a and b
	if got := home("b"); got != (redirect.Home{}) {
		t.Errorf("home is %+v, which was removed", got)
	}
}

func TestNeighbours(t *testing.T) {
	members := []*atoll.Node{
		{Id: "a", RedirectUrl: "http://a"},
		{Id: "far", RedirectUrl: "http://far", Zone: "far"},
		{Id: "self", RedirectUrl: "http://self"},
		{Id: "hidden"},
		{Id: "silent", RedirectUrl: "http://silent"},
		{Id: "z", RedirectUrl: "http://z"},
	}
	for self, want := range map[string][]string{"self": {"http://z", "http://a"}, "a": {"http://self", "http://z"}, "far": nil, "removed": nil} {
		h := homes{self: self, members: func() []*atoll.Node { return members }, serves: func(member *atoll.Node) bool { return member.Id != "silent" }}
		if got := h.Neighbours(); !slices.Equal(got, want) {
			t.Errorf("those of %s are %q, want %q", self, got, want)
		}
	}
}
