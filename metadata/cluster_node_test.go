package metadata

import (
	"strings"
	"testing"

	"github.com/atollregistry/atoll/proto"
)

func TestANodeKeepsItsRole(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, NewestLevel)
	witness := func(id, name string) *proto.Node {
		return &proto.Node{Id: id, Name: name, Witness: true}
	}
	holder := func(id, name string) *proto.Node { return &proto.Node{Id: id, Name: name} }
	for _, step := range []struct {
		node              *proto.Node
		replaces, refusal string
	}{
		{holder("h1", "holder"), "", ""},
		{witness("w1", "witness"), "", ""},
		{witness("h1", "holder"), "", "can't become or cease to be a witness"},
		{holder("w1", "witness"), "", "can't become or cease to be a witness"},
		{witness("h2", "holder"), "h1", "node holder held shards"},
		{holder("w2", "witness"), "w1", "node witness was a witness"},
		{holder("h2", "holder"), "h1", ""},
		{witness("w2", "witness"), "w1", ""},
	} {
		err := k.PutNode(t.Context(), step.node, step.replaces)
		if (err == nil) != (step.refusal == "") || err != nil && !strings.Contains(err.Error(), step.refusal) {
			t.Errorf("%v in the place of %q: %v, want %q", step.node, step.replaces, err, step.refusal)
		}
	}
}
