package operator

import (
	"strings"
	"testing"

	atoll "github.com/atollregistry/atoll/proto"
)

func TestNodeThatIsAloneDespiteJoin(t *testing.T) {
	records := []*atoll.Node{{ClusterAddress: "n1:5100"}, {ClusterAddress: "n2:5100"}}
	for _, test := range []struct {
		nodes      int
		join, want string
	}{
		{1, "n1:5100 n2:5100 n3:5100", "join names n2:5100, n3:5100:"},
		{1, "n1:5100", ""},
		{1, "", ""},
		{0, "n2:5100", ""},
		{2, "n2:5100 n3:5100", ""},
	} {
		s := &assessment{}
		s.noteAlone(records[:test.nodes], strings.Fields(test.join))
		if got := strings.Join(s.Notes, ""); !strings.Contains(got, test.want) || test.want == "" && got != "" {
			t.Errorf("%+v: %q", test, got)
		}
	}
}
