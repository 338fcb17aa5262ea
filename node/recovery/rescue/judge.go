package rescue

import (
	"slices"
	"strings"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// The decisions of a rescue, as pure functions. What people have done in the cluster since the fork stands. What rules and the
// collector have done there does not count against a lost write, since they did not know of it.

// name is a tag, manifest or blob in a repository. Without a reference it is the repository.
type name struct{ repository, reference string }

func (n name) String() string {
	switch {
	case n.reference == "":
		return n.repository
	case strings.Contains(n.reference, ":"):
		return n.repository + "@" + n.reference
	}
	return n.repository + ":" + n.reference
}

// nameOf returns what a change is about.
func nameOf(change *proto.Change) name {
	for _, reference := range []string{change.GetTag(), change.GetNewDigest(), change.GetOldDigest()} {
		if reference != "" {
			return name{change.GetRepository(), reference}
		}
	}
	return name{repository: change.GetRepository()}
}

// event is what has happened to a name since the fork.
type event int

const (
	untouched event = iota
	pushed
	// deleted is a deletion by somebody who meant it, and retired one by a retention rule or the collector.
	deleted
	retired
)

func eventOf(change *proto.Change) event {
	switch change.GetAction() {
	case proto.ChangeAction_CHANGE_ACTION_MANIFEST_PUSHED, proto.ChangeAction_CHANGE_ACTION_TAG_MOVED:
		return pushed
	case proto.ChangeAction_CHANGE_ACTION_MANIFEST_EXPIRED:
		return retired
	case proto.ChangeAction_CHANGE_ACTION_MANIFEST_DELETED, proto.ChangeAction_CHANGE_ACTION_TAG_DELETED,
		proto.ChangeAction_CHANGE_ACTION_REPOSITORY_DELETED, proto.ChangeAction_CHANGE_ACTION_BLOB_DELETED:
		if change.GetCause() == proto.ChangeCause_CHANGE_CAUSE_RETENTION {
			return retired
		}
		return deleted
	case proto.ChangeAction_CHANGE_ACTION_HISTORY_DROPPED:
		if change.GetTag() == "" && change.GetSubject() == "" { // on request
			return deleted
		}
	}
	return untouched
}

// judge decides what becomes of the things that the cluster lacks.
type judge struct {
	// inCluster has the last event of each name in the cluster.
	inCluster map[name]event
	// lostPushes has the names that were pushed in the lost history, and firstLost its first change of each tag.
	lostPushes map[name]bool
	firstLost  map[name]*proto.Change
	uncertain  bool
}

func newJudge(f fork) *judge {
	j := &judge{inCluster: map[name]event{}, lostPushes: map[name]bool{}, firstLost: map[name]*proto.Change{}, uncertain: f.uncertain}
	for _, change := range f.since {
		if what := eventOf(change); what != untouched {
			j.inCluster[nameOf(change)] = what
		}
	}
	for _, change := range slices.Backward(f.lost) {
		what, n := eventOf(change), nameOf(change)
		if what == pushed {
			j.lostPushes[n] = true
		}
		if what != untouched && change.GetTag() != "" {
			j.firstLost[n] = change
		}
	}
	return j
}

// isLost reports whether the cluster lacks a name because a write was lost, and not because it has changed the name since. The
// restore of a backup records no changes, so a name that neither history has touched counts as lost.
func (j *judge) isLost(n name) bool { return j.lostPushes[n] || j.inCluster[n] == untouched }

// isDeleted reports whether somebody has deleted a manifest or blob in the cluster since, or its whole repository.
func (j *judge) isDeleted(n name) bool {
	return j.inCluster[n] == deleted || j.inCluster[name{repository: n.repository}] == deleted
}

// objection returns why a lost tag must not be set, or an empty string. immutable is what the cluster's policy says of it.
func (j *judge) objection(tag metadata.Lacking, immutable bool) string {
	n := name{tag.Repository, tag.Tag}
	first, known := j.firstLost[n]
	switch {
	case tag.Current == "" && j.inCluster[n] == deleted:
		return "the tag was deleted since"
	case tag.Current == "":
		return ""
	case j.inCluster[n] != untouched, known && tag.CurrentUnixMs > first.GetTimeUnixMs(): // A push of the same image is no change.
		return objectionMoved
	case j.uncertain || !known || first.GetOldDigest() != tag.Current:
		return "the tag may have been pushed since"
	case immutable:
		return "the tag is immutable"
	}
	return ""
}

const objectionMoved = "the tag was pushed since"

const (
	// maxTagBytes is the distribution spec's bound.
	maxTagBytes = 128
	// spareTagDigits is how much of the digest is in a spare tag.
	spareTagDigits = 12
)

// spareTag returns the tag for an image whose own tag must not be set. It begins with a word, so that nothing takes it for a
// version or a signature.
func spareTag(tag, digest string) string {
	_, sum, _ := strings.Cut(digest, ":")
	head, tail := "rescued-"+tag, "-"+sum[:min(len(sum), spareTagDigits)]
	return head[:min(len(head), maxTagBytes-len(tail))] + tail
}

// notRepeated returns the lost changes that people have made and a rescue does not repeat, oldest first. It leaves out deletions
// that a later push has undone, and those that were part of a repository's.
func notRepeated(lost []*proto.Change) (changes []*proto.Change) {
	pushedLater := map[name]bool{}
	for _, change := range slices.Backward(lost) {
		switch what, n := eventOf(change), nameOf(change); {
		case what == pushed:
			pushedLater[n] = true
		case what == deleted && !pushedLater[n] && (n.reference == "" || change.GetCause() != proto.ChangeCause_CHANGE_CAUSE_REPOSITORY),
			what == untouched && change.GetRepository() == "" && change.GetAction() != proto.ChangeAction_CHANGE_ACTION_COLLECTED:
			changes = append(changes, change)
		}
	}
	slices.Reverse(changes)
	return changes
}
