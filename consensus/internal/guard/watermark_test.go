package guard

import (
	"testing"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

func position(term, index uint64) *proto.LogPosition {
	return &proto.LogPosition{Term: term, Index: index}
}

func TestJudge(t *testing.T) {
	// The node is in its fifth start, and remembers the tokens of the last three.
	node := holdings{
		history: &proto.RaftHistory{Generation: 2, Start: 5, Tokens: []uint64{33, 44, 55}},
		term:    7, last: position(7, 100), committed: position(7, 90),
	}
	mark := func(generation, start, token, term uint64, committed *proto.LogPosition) *proto.Watermark {
		return &proto.Watermark{Generation: generation, Start: start, Token: token, Term: term, Committed: committed}
	}
	for name, test := range map[string]struct {
		mark *proto.Watermark
		want rollback
	}{
		"what it has now":                      {mark(2, 5, 55, 7, position(7, 90)), noRollback},
		"an earlier start":                     {mark(2, 3, 33, 6, position(6, 50)), noRollback},
		"a crash took the commit index back":   {mark(2, 4, 44, 7, position(7, 100)), noRollback},
		"a start whose token is forgotten":     {mark(2, 1, 11, 1, position(1, 5)), noRollback},
		"before a rollback that is over":       {mark(1, 9, 99, 9, position(9, 900)), noRollback},
		"nothing was saved yet":                {mark(2, 0, 0, 1, nil), noRollback},
		"a later start":                        {mark(2, 6, 66, 7, position(7, 90)), folderRolledBack},
		"another start with the same number":   {mark(2, 5, 56, 7, position(7, 90)), folderRolledBack},
		"an earlier start of another history":  {mark(2, 4, 45, 7, position(7, 90)), folderRolledBack},
		"a later generation":                   {mark(3, 5, 55, 7, position(7, 90)), folderRolledBack},
		"a copy of a running node, older log":  {mark(2, 4, 44, 7, position(7, 101)), folderRolledBack},
		"a copy of a running node, older term": {mark(2, 4, 44, 8, position(7, 90)), folderRolledBack},
		"this process had committed more":      {mark(2, 5, 55, 7, position(7, 91)), processRolledBack},
		"this process had a later term":        {mark(2, 5, 55, 8, position(7, 90)), processRolledBack},
	} {
		if got := node.judge(test.mark); got != test.want {
			t.Errorf("%s: %d, want %d", name, got, test.want)
		}
	}
}

func TestRaised(t *testing.T) {
	mark := func(generation, start, term, index uint64) *proto.Watermark {
		return &proto.Watermark{Generation: generation, Start: start, Token: 100 + start, Term: term, Committed: position(1, index)}
	}
	known := mark(1, 3, 5, 50)
	for name, test := range map[string]struct{ known, reported, want *proto.Watermark }{
		"the first":                {nil, known, known},
		"progress":                 {known, mark(1, 3, 6, 60), mark(1, 3, 6, 60)},
		"a late answer":            {known, mark(1, 3, 4, 40), known},
		"an earlier start":         {known, mark(1, 2, 5, 60), known},
		"a start that is not back": {known, mark(1, 4, 6, 45), mark(1, 3, 6, 50)},
		"a start that is back":     {known, mark(1, 4, 6, 50), mark(1, 4, 6, 50)},
		"after a rollback":         {known, mark(2, 2, 4, 10), mark(2, 2, 4, 10)},
		"an earlier generation":    {known, mark(0, 9, 9, 90), known},
	} {
		if got := raised(test.known, test.reported); !pb.Equal(got, test.want) {
			t.Errorf("%s: %v, want %v", name, got, test.want)
		}
	}
}

func TestClearanceFrom(t *testing.T) {
	type answers = []*proto.CompareHistoryResponse
	sound := func(term, index uint64) *proto.CompareHistoryResponse {
		return &proto.CompareHistoryResponse{Own: &proto.Watermark{Term: term}, Last: position(term, index)}
	}
	back, lost := sound(2, 10), sound(9, 90)
	back.RolledBack, lost.LostWrites = true, true
	for name, test := range map[string]struct {
		answers answers
		want    *proto.Clearance
	}{
		"one of three is silent":   {answers{back, sound(3, 20), nil}, nil},
		"all three answer":         {answers{back, sound(3, 20), sound(4, 15)}, &proto.Clearance{Term: 4, Last: position(4, 15), MayVote: true}},
		"both of two":              {answers{back, sound(3, 20)}, &proto.Clearance{Term: 3, Last: position(3, 20), MayVote: true}},
		"all were rolled back":     {answers{back, back, back}, &proto.Clearance{Term: 2, Last: position(2, 10), MayVote: true}},
		"a sound majority of five": {answers{back, sound(3, 20), sound(3, 21), sound(3, 19), nil}, &proto.Clearance{Term: 3, Last: position(3, 21)}},
		"half of four are sound":   {answers{back, sound(3, 20), sound(3, 21), nil}, nil},
		"another history":          {answers{back, sound(3, 20), lost}, &proto.Clearance{Term: 3, Last: position(3, 20), MayVote: true}},
	} {
		if got := clearanceFrom(test.answers); !pb.Equal(got, test.want) {
			t.Errorf("%s: %v, want %v", name, got, test.want)
		}
	}
}

func TestSupersedes(t *testing.T) {
	clearance := func(term, index uint64, mayVote bool) *proto.Clearance {
		return &proto.Clearance{Term: term, Last: position(3, index), MayVote: mayVote}
	}
	for name, test := range map[string]struct {
		offered, has *proto.Clearance
		want         bool
	}{
		"the first":                           {clearance(3, 20, false), nil, true},
		"a later term":                        {clearance(4, 30, false), clearance(3, 20, true), true},
		"the log has grown":                   {clearance(3, 30, true), clearance(3, 20, true), false},
		"now all answer":                      {clearance(3, 30, true), clearance(3, 20, false), true},
		"without the voter that had the most": {clearance(2, 10, true), clearance(3, 20, true), true},
		"a voter has fallen silent":           {clearance(3, 10, false), clearance(3, 20, true), false},
	} {
		if got := supersedes(test.offered, test.has); got != test.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

func TestContradicts(t *testing.T) {
	// Term 3 had no leader, and the start of term 6 is not known.
	terms := []*proto.TermStart{
		{Term: 2, Index: 10, BeganUnixNs: 200}, {Term: 4, Index: 20, BeganUnixNs: 400, PreviousTerm: 2},
		{Term: 5, Index: 30, BeganUnixNs: 500, PreviousTerm: 4}, {Term: 7, Index: 50, BeganUnixNs: 700},
	}
	for _, test := range []struct {
		term, index uint64
		began       int64
		want        bool
	}{
		{0, 0, 0, false}, {1, 9, 0, false}, {2, 19, 200, false}, {4, 25, 0, false}, {6, 45, 600, false}, {7, 900, 700, false}, {8, 900, 800, false},
		{2, 20, 200, true}, // The next term has overwritten it.
		{3, 15, 300, true}, // This log has no such term.
		{4, 25, 401, true}, // Another leader used the same term.
		{5, 29, 0, true},   // The term began later.
		{8, 49, 800, true}, // An earlier term begins after it.
	} {
		if got := contradicts(terms, &proto.LogPosition{Term: test.term, Index: test.index, TermBeganUnixNs: test.began}); got != test.want {
			t.Errorf("%+v: %t", test, got)
		}
	}
}
