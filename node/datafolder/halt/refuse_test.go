package halt

import (
	"fmt"
	"strings"
	"testing"

	atoll "github.com/atollregistry/atoll/proto"
)

func TestJudge(t *testing.T) {
	entry := &atoll.EntryName{Index: 9, Term: 2, Checksum: 7}
	halted := &atoll.ApplyReport{EverAppliedIndex: 8, Halted: entry, Intact: true}
	says := func(report *atoll.ApplyReport) member { return member{answers: true, report: report} }
	for name, test := range map[string]struct {
		third         member
		without, want string
	}{
		"all have halted":     {says(halted), "", "<nil>"},
		"absent":              {member{}, "", "--without n3"},
		"vouched for":         {member{}, "n3", "<nil>"},
		"no majority":         {member{voter: true}, "n3", "only 1 of 2 voters"},
		"unknown name":        {says(halted), "n4", "there is no node n4"},
		"wrongly vouched for": {says(&atoll.ApplyReport{EverAppliedIndex: 9}), "n3", "has applied it"},
		"applied in memory":   {says(&atoll.ApplyReport{EverAppliedIndex: 9, Halted: entry, Intact: true}), "", "has applied it"},
		"behind":              {says(&atoll.ApplyReport{EverAppliedIndex: 3}), "", "not come to it"},
		"unchecked":           {says(&atoll.ApplyReport{Halted: entry}), "", "still checking"},
		"other checksum":      {says(&atoll.ApplyReport{Halted: &atoll.EntryName{Index: 9, Term: 2}}), "", "another entry"},
	} {
		test.third.name = "n3"
		members := []member{{name: "n1", voter: true, answers: true, report: halted}, {name: "n2", answers: true, report: halted}, test.third}
		if err := judge(entry, members, strings.Fields(test.without)); !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%s: error is %v, want %s", name, err, test.want)
		}
	}
}
