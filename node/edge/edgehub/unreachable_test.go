package edgehub

import (
	"slices"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/edges"
)

func TestOnlyLinksBetweenRunningEdgesAreBroken(t *testing.T) {
	edge := func(name, state string, unreachable ...string) edges.Edge {
		e := edges.Edge{Group: "g", Name: name, ID: name, State: state, Trouble: &edges.EdgeTrouble{}}
		for _, id := range unreachable {
			e.Trouble.Unreachable = append(e.Trouble.Unreachable, edges.EdgeNeighbour{ID: id, Address: id + ":5300"})
		}
		return e
	}
	got := brokenLinks([]edges.Edge{
		edge("a", edges.Online, "c", "b"), edge("b", edges.Online, "c", "d", "forgotten"), edge("c", edges.Stopped, "a"), edge("d", edges.Away, "a"),
	})
	if want := []string{`a can't reach b at "b:5300"`}; !slices.Equal(got["g"], want) {
		t.Errorf("the broken links are %q, want %q", got, want)
	}
}
