package operator

import (
	"strings"
	"testing"
)

func TestRefuseContinuing(t *testing.T) {
	for _, test := range []struct {
		without, rolledBack, silent string
		voters                      int
		want                        string // part of the refusal; "" for none
	}{
		{"n1", "n2", "n1", 3, ""},
		{"n5 n1 n5", "n2", "n1 n5", 5, ""},
		{"n1", "", "n1", 3, "no voter that this node knows of waits"},
		{"n1", "n2", "", 3, "all voters answer"},
		{"n1", "n2", "n1", 2, "atoll cluster recover"},
		{"n1", "n2", "n1 n5", 5, "--without n1,n5"},
		{"n1 n3", "n2", "n1", 3, "--without n1'"},
	} {
		got := refuseContinuing(strings.Fields(test.without), strings.Fields(test.rolledBack), strings.Fields(test.silent), test.voters)
		if !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%+v: %q", test, got)
		}
	}
}
