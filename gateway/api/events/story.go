package events

import (
	"cmp"
	"path"
	"slices"
	"time"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/proto"
)

const (
	// MaxTargets bounds the tags and images of one activity. Further ones begin another.
	MaxTargets = 10
	// activitySpan is how far apart the changes of one activity may be.
	activitySpan = 10 * time.Minute
)

// story puts changes together that are one activity to people. They come newest first.
type story struct {
	store *metadata.Store
	limit int
	// kinds are those that are wanted; none for all.
	kinds []string
	// ofTag says that all changes are of one tag, so that those which came with something else must be told too.
	ofTag   bool
	entries []Activity
	// open has the last of the entries of each repository, which the next change there may join.
	open map[string]int
	// full says that the last change was left out for the next page.
	full bool
}

func (s *story) add(change metadata.RecordedChange) error {
	a, told, err := s.activityOf(change.Change)
	if err != nil || !told || len(s.kinds) > 0 && !slices.Contains(s.kinds, a.Kind) {
		return err
	}
	thread := a.Repository
	if a.Kind == KindChecked { // Checks come at any time, and must not cut a push in two.
		thread += " " + a.Action
	}
	if at, isOpen := s.open[thread]; isOpen && s.entries[at].join(a) {
		return nil
	}
	if s.full = len(s.entries) == s.limit; !s.full {
		s.open[thread] = len(s.entries)
		s.entries = append(s.entries, a)
	}
	return nil
}

// kindOf returns the kind of a change, or nothing for one that only comes with others.
func kindOf(c *proto.Change) string {
	switch c.GetAction() {
	case proto.ChangeAction_CHANGE_ACTION_REPOSITORY_CREATED, proto.ChangeAction_CHANGE_ACTION_BLOB_MOUNTED:
		return ""
	case proto.ChangeAction_CHANGE_ACTION_MANIFEST_PUSHED, proto.ChangeAction_CHANGE_ACTION_TAG_MOVED:
		switch {
		case c.GetTagged():
			return ""
		case c.GetCause() == proto.ChangeCause_CHANGE_CAUSE_RESTORE:
			return KindRestored
		}
		return KindPushed
	case proto.ChangeAction_CHANGE_ACTION_MANIFEST_DELETED, proto.ChangeAction_CHANGE_ACTION_TAG_DELETED, proto.ChangeAction_CHANGE_ACTION_REPOSITORY_DELETED:
		if c.GetCause() == proto.ChangeCause_CHANGE_CAUSE_RETENTION {
			return KindExpired
		}
		if c.GetTag() != "" && len(c.GetDetails()) > 0 { // It has gone with its image, and comes back with that.
			return ""
		}
		return KindDeleted
	case proto.ChangeAction_CHANGE_ACTION_MANIFEST_EXPIRED:
		return KindExpired
	case proto.ChangeAction_CHANGE_ACTION_HISTORY_DROPPED, proto.ChangeAction_CHANGE_ACTION_BLOB_DELETED, proto.ChangeAction_CHANGE_ACTION_COLLECTED:
		return KindDropped
	case proto.ChangeAction_CHANGE_ACTION_MANIFEST_ADMITTED, proto.ChangeAction_CHANGE_ACTION_VULNERABILITIES_FOUND, proto.ChangeAction_CHANGE_ACTION_LAYER_NOT_EXAMINED,
		proto.ChangeAction_CHANGE_ACTION_IMAGE_BROKEN, proto.ChangeAction_CHANGE_ACTION_IMAGE_WITHDRAWN:
		return KindChecked
	}
	return KindConfigured
}

// activityOf returns the activity of one change, unless that is told with the image that it belongs to.
func (s *story) activityOf(c *proto.Change) (a Activity, told bool, err error) {
	if a.Kind = kindOf(c); a.Kind == "" {
		return a, false, nil
	}
	a = Activity{
		Time: time.UnixMilli(c.GetTimeUnixMs()).UTC(), Kind: a.Kind, Action: actionName(c.GetAction()), Account: c.GetAccount(), Repository: c.GetRepository(),
		Subject: c.GetSubject(), Project: c.GetProject(), Details: detailsOf(c), Bytes: c.GetBytes(), Forever: c.GetForever(),
		Whole: a.Kind == KindDeleted && c.GetCause() == proto.ChangeCause_CHANGE_CAUSE_REPOSITORY && !s.ofTag,
	}
	t := Target{Tag: c.GetTag(), OldDigest: c.GetOldDigest(), NewDigest: c.GetNewDigest()}
	if a.Whole || t == (Target{}) {
		return a, true, nil
	}
	t.Action = a.Action
	a.Targets = []Target{t}
	if s.ofTag || a.Kind == KindDropped || a.Kind == KindConfigured || a.Kind == KindChecked || a.Kind == KindDeleted {
		return a, true, nil
	}
	belongs := metadata.Belonging{Subject: attachment.NamedAfter(t.Tag)}
	if t.Tag == "" {
		belongs, err = s.store.LocalBelonging(a.Repository, t.digest())
	}
	if a.Kind == KindPushed && belongs.Subject != "" {
		a.Kind, a.Subject, a.Targets[0].Artifact = KindAttached, belongs.Subject, attachedKind(t.Tag, belongs.Manifest)
		return a, true, err
	}
	return a, !belongs.Listed && belongs.Subject == "", err
}

// attachedKind says what an attachment seems to be, by the suffix of its tag or else by its type.
func attachedKind(tag string, manifest *proto.Manifest) string {
	if tag == "" {
		return string(artifact.KindOf(manifest))
	}
	return string(map[string]artifact.Kind{".sig": artifact.Signature, ".att": artifact.Attestation, ".sbom": artifact.SBOM}[path.Ext(tag)])
}

// digest is that of the image which has come, or else of the one that went.
func (t Target) digest() string { return cmp.Or(t.NewDigest, t.OldDigest) }

// join adds the activity of one earlier change in the same repository, and reports whether that belongs here.
func (a *Activity) join(earlier Activity) bool {
	switch {
	case a.Kind != earlier.Kind, a.Account != earlier.Account, a.Subject != earlier.Subject, a.Forever != earlier.Forever, a.Whole != earlier.Whole,
		a.Kind == KindConfigured, a.Kind == KindDropped && a.Action != earlier.Action, a.Time.Sub(earlier.Time).Abs() > activitySpan:
		return false
	case len(a.Targets) == 0 || len(earlier.Targets) == 0:
		if earlier.Action == actionName(proto.ChangeAction_CHANGE_ACTION_REPOSITORY_DELETED) || len(a.Targets) != len(earlier.Targets) {
			return false
		}
		a.Bytes += earlier.Bytes
		return true
	}
	next := earlier.Targets[0]
	same := slices.IndexFunc(a.Targets, func(t Target) bool { return t.digest() == next.digest() })
	switch {
	case next.Tag != "" && slices.ContainsFunc(a.Targets, func(t Target) bool { return t.Tag == next.Tag }):
		return false
	case same >= 0 && next.Tag == "":
		return true
	case same >= 0 && a.Targets[same].Tag == "": // People know an image by its tags.
		a.Targets[same] = next
		return true
	case same < 0 && a.Kind == KindPushed, len(a.Targets) == MaxTargets:
		return false
	}
	a.Targets = append(a.Targets, next)
	return true
}
