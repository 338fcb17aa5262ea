package mirror

import (
	"fmt"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/proto"
)

func TestWhichMovesArePutOff(t *testing.T) {
	type head = transfer.Head
	monday, tuesday := time.Unix(1, 0), time.Unix(2, 0)
	copied := head{Digest: "b", SetBy: transfer.SetByCopy, Pushed: tuesday}
	for name, test := range map[string]struct {
		source, target head
		earlier        []string
		want           doubt
	}{
		"forward":                        {head{Digest: "c", Pushed: tuesday.Add(1)}, copied, []string{"a"}, ""},
		"from a source without times":    {head{Digest: "c"}, copied, nil, ""},
		"pushed to the target":           {head{Digest: "c"}, head{Digest: "b", SetBy: transfer.SetByClient}, []string{"b"}, wasPushed},
		"back by its history":            {head{Digest: "a", Pushed: tuesday.Add(1)}, copied, []string{"a"}, goesBack},
		"back by its time":               {head{Digest: "a", Pushed: monday}, copied, nil, goesBack},
		"elsewhere, with an own image":   {head{Digest: "c", Pushed: monday}, head{Digest: "b", Pushed: tuesday}, []string{"b"}, ""},
		"elsewhere, with another's":      {head{Digest: "c"}, head{Digest: "x"}, []string{"b"}, wasPushed},
		"elsewhere, back by its history": {head{Digest: "a"}, head{Digest: "b"}, []string{"b", "a"}, goesBack},
	} {
		if got := doubtOf(transfer.Move{Source: test.source, Target: test.target}, test.earlier); got != test.want {
			t.Errorf("%s: %q, want %q", name, got, test.want)
		}
	}
}

func movesOf(repository string, count int) (moves []transfer.Move) {
	for i := range count {
		moves = append(moves, transfer.Move{From: repository, Tag: fmt.Sprint("v", i), Target: transfer.Head{Digest: "b"}})
	}
	return moves
}

func TestWhatARunReleases(t *testing.T) {
	for name, test := range map[string]struct {
		pushed, back, lacking, of int
		moved, deleted            int
		held                      bool
	}{
		"nothing":                 {of: 5},
		"a rollback":              {back: 2, of: 2, moved: 2},
		"few of many go back":     {back: 9, of: 90, moved: 9},
		"over a tenth go back":    {back: 3, of: 29, held: true},
		"many go back":            {back: 10, of: 5000, held: true},
		"one was pushed":          {pushed: 1, back: 1, lacking: 1, of: 100, moved: 1, deleted: 1, held: true},
		"all reasons are at once": {pushed: 1, back: 10, lacking: 50, of: 100, held: true},
	} {
		r := &runner{mirror: &proto.Mirror{Revision: 2}, progress: &proto.MirrorProgress{}}
		moves := map[doubt][]transfer.Move{wasPushed: movesOf("own", test.pushed), goesBack: movesOf("app", test.back)}
		lacking := gone{make([]string, test.lacking), test.of}
		moved, deleted := r.release(moves, test.of, lacking)
		if len(moved) != test.moved || len(deleted) != test.deleted || (r.progress.GetHold() != nil) != test.held {
			t.Errorf("%s: it moves %d and deletes %d tags, with the hold %v", name, len(moved), len(deleted), r.progress.GetHold())
		}
		r.mirror.Confirmed = r.progress.GetHold().GetId()
		moved, deleted = r.release(moves, test.of, lacking)
		if len(moved) != test.pushed+test.back || len(deleted) != test.lacking || r.progress.GetHold() != nil {
			t.Errorf("%s: once confirmed, it moves %d and deletes %d tags", name, len(moved), len(deleted))
		}
	}
}

func TestAConfirmationDoesNotCoverALaterPush(t *testing.T) {
	moves := movesOf("app", 1)
	shown := pushedHold(moves).GetId()
	moves[0].Source.Digest = "newer"
	if pushedHold(moves).GetId() != shown {
		t.Error("a push to the source voids the confirmation")
	}
	moves[0].Target.Digest = "hotfix"
	if pushedHold(moves).GetId() == shown {
		t.Error("the confirmation covers another image at the target")
	}
}
