package guard

import (
	"cmp"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// The decisions of the guard against rollbacks, as pure functions. DESIGN.md explains them.

// comparePositions orders the ends of two logs as Raft's elections do.
func comparePositions(a, b *proto.LogPosition) int {
	return cmp.Or(cmp.Compare(a.GetTerm(), b.GetTerm()), cmp.Compare(a.GetIndex(), b.GetIndex()))
}

// rollback is what a watermark shows about its node.
type rollback int

const (
	noRollback rollback = iota
	// folderRolledBack: the process was started on an older copy of the data folder.
	folderRolledBack
	// processRolledBack: this very process once had more, so its machine was reset to a snapshot with memory.
	processRolledBack
)

// holdings is what a node has now.
type holdings struct {
	history *proto.RaftHistory
	term    uint64
	// last is the end of its log or state, and committed the last entry that it knows to be committed.
	last, committed *proto.LogPosition
}

// judge compares a node with a watermark that it has reported earlier. Everything in a watermark was on the node's disk, and is
// never taken back: the start's token, the term, and a committed entry. So neither a crash nor a power failure is a rollback.
func (h holdings) judge(mark *proto.Watermark) rollback {
	own := h.history
	age := own.Start - mark.Start
	switch {
	case mark.Generation < own.Generation:
		return noRollback
	case mark.Generation > own.Generation, mark.Start > own.Start:
		return folderRolledBack
	case age < uint64(len(own.Tokens)) && own.Tokens[len(own.Tokens)-1-int(age)] != mark.Token:
		return folderRolledBack
	case age == 0 && (h.term < mark.Term || h.committed.GetIndex() < mark.Committed.GetIndex()):
		return processRolledBack
	case h.term < mark.Term, comparePositions(h.last, mark.Committed) < 0:
		return folderRolledBack
	default:
		return noRollback
	}
}

// raised returns the watermark to remember after a node has reported one. known may be nil. A start is remembered only together
// with an entry that this start knew to be committed; after a crash a node may know of fewer than before.
func raised(known, reported *proto.Watermark) *proto.Watermark {
	switch {
	case known == nil, reported.Generation > known.Generation:
		return reported
	case reported.Generation < known.Generation:
		return known
	}
	mark := pb.CloneOf(known)
	if reported.Start >= known.Start && reported.Committed.GetIndex() >= known.Committed.GetIndex() {
		mark = pb.CloneOf(reported)
	}
	mark.Term = max(known.Term, reported.Term)
	return mark
}

// watermarkOf returns the watermark of a node; nil if there is none.
func watermarkOf(marks []*proto.Watermark, id string) *proto.Watermark {
	if at := slices.IndexFunc(marks, func(m *proto.Watermark) bool { return m.NodeId == id }); at >= 0 {
		return marks[at]
	}
	return nil
}

// clearanceFrom returns what nodes that were rolled back may have promised, given an answer for each voter, nil for one that is silent.
// It returns nil if those that answer can't know that.
//
// A majority that was not rolled back knows every term that had a leader. If all voters answer, nobody else could know more, so
// their most complete log is the best that the cluster has.
func clearanceFrom(answers []*proto.CompareHistoryResponse) *proto.Clearance {
	clearance, sound := &proto.Clearance{MayVote: true}, 0
	for _, answer := range answers {
		if answer == nil {
			clearance.MayVote = false
			continue
		}
		if answer.LostWrites {
			continue // its log is of another history
		}
		if !answer.RolledBack {
			sound++
		}
		clearance.Term = max(clearance.Term, answer.Own.GetTerm())
		if comparePositions(answer.Last, clearance.Last) > 0 {
			clearance.Last = answer.Last
		}
	}
	if !clearance.MayVote && 2*sound <= len(answers) {
		return nil
	}
	return clearance
}

// supersedes reports whether a clearance replaces the one that a node has, which may be nil. Within a term, one that asks for more
// does not: it would move the end of a busy log away from a node that follows it. One that asks for less comes from ContinueWithout.
func supersedes(offered, has *proto.Clearance) bool {
	return has == nil || offered.Term > has.Term || offered.MayVote && (!has.MayVote || comparePositions(offered.Last, has.Last) < 0)
}

// maxTerms bounds the terms whose starts a node remembers.
const maxTerms = 256

// withTerms adds the starts of more terms to those that are known.
func withTerms(known []*proto.TermStart, more ...*proto.TermStart) []*proto.TermStart {
	all := slices.Concat(known, more)
	slices.SortStableFunc(all, func(a, b *proto.TermStart) int { return cmp.Compare(a.Term, b.Term) })
	all = slices.CompactFunc(all, func(a, b *proto.TermStart) bool { return a.Term == b.Term })
	return all[max(0, len(all)-maxTerms):]
}

// termsFrom returns the starts of a term and of all later ones.
func termsFrom(terms []*proto.TermStart, first uint64) []*proto.TermStart {
	return slices.DeleteFunc(slices.Clone(terms), func(t *proto.TermStart) bool { return t.Term < first })
}

// beganAt returns when a term began; 0 if that is not known.
func beganAt(terms []*proto.TermStart, term uint64) int64 {
	if at := slices.IndexFunc(terms, func(t *proto.TermStart) bool { return t.Term == term }); at >= 0 {
		return terms[at].BeganUnixNs
	}
	return 0
}

// contradicts reports whether a committed command can't be part of the log in which those terms started. It works when the
// entries themselves are long gone. Terms may be missing from the list; that never makes it report true.
func contradicts(terms []*proto.TermStart, command *proto.LogPosition) bool {
	term, index, began := command.GetTerm(), command.GetIndex(), command.GetTermBeganUnixNs()
	return index > 0 && slices.ContainsFunc(terms, func(start *proto.TermStart) bool {
		switch {
		case start.Term > term:
			return start.Index <= index || start.PreviousTerm != 0 && start.PreviousTerm < term
		case start.Term == term:
			return start.Index > index || began != 0 && began != start.BeganUnixNs
		default:
			return start.Index > index
		}
	})
}
