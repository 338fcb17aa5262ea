package metadata

import (
	"errors"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// This file decides which members of some images a deletion takes, and says why the others stay.
//
// Images share members, and one deletion may name several of them. So no member can be judged alone: a platform of two releases goes
// only if both do. The judgement begins with everything going, and takes back whatever is needed by something that does not go. What
// was taken back may need others in turn, and what can be reached only through it stays with it. This ends when nothing changes.
//
// A deletion for good is judged a second time, for history. There the indexes in history count too, since each must stay restorable.

// verdict says what goes, and why some of the rest stays.
type verdict struct {
	*familyReader
	// images are the digests that the deletion is about. namedDigests go whatever needs them, and namedTags go too.
	images                  []string
	namedDigests, namedTags map[string]bool
	isImage                 map[string]bool
	// forever says that the named tags lose their history, and ofHistory that this is the second judgement.
	forever, ofHistory bool

	goes map[string]bool
	// signatureTags are the tags that are attached to what goes, and isPart has what its indexes list.
	signatureTags, isPart map[string]bool
	reasons               map[string]string
}

// settle fills goes and reasons.
func (j *verdict) settle() error {
	for isSettled := false; !isSettled; {
		j.reach()
		isSettled = true
		for _, digest := range j.order {
			if !j.goes[digest] || j.namedDigests[digest] {
				continue
			}
			reason, err := j.whyNeeded(j.members[digest])
			if err != nil {
				return err
			}
			if reason != "" {
				j.reasons[digest] = reason
				isSettled = false
			}
		}
	}
	return nil
}

// reach finds what is below the images, as far as nothing on the way has a reason to stay.
func (j *verdict) reach() {
	j.goes, j.signatureTags, j.isPart = map[string]bool{}, map[string]bool{}, map[string]bool{}
	_ = walk(j.images, func(digest string) ([]string, error) { // It reads nothing.
		m := j.members[digest]
		if m == nil || j.reasons[digest] != "" {
			return nil, nil
		}
		j.goes[digest] = true
		for _, tag := range m.signatureTags {
			j.signatureTags[tag.GetTag()] = true
		}
		if j.isImage[digest] || j.isPart[digest] {
			for _, part := range m.parts {
				j.isPart[part] = true
			}
		}
		return m.below(), nil
	})
}

// stays reports whether a manifest stays in a place from which it can need others.
func (j *verdict) stays(digest string) bool {
	stored := j.manifests[digest]
	return !j.goes[digest] && stored != nil && (stored.isLive || j.ofHistory)
}

// takesTag reports whether a tag goes. That of a platform goes with the last index that it is named after.
func (j *verdict) takesTag(m *member, tag string) bool {
	if j.namedTags[tag] || j.signatureTags[tag] || j.namedDigests[m.Digest] {
		return true
	}
	indexes := m.PlatformTags[tag]
	if j.store.isRescue() || j.store.LocalPolicy().Immutable(j.repository, tag) || slices.ContainsFunc(indexes, j.isLiveAndStays) {
		return false
	}
	return slices.ContainsFunc(indexes, func(index string) bool { return j.goes[index] })
}

func (j *verdict) isLiveAndStays(digest string) bool {
	return j.stays(digest) && j.manifests[digest].isLive
}

// whyNeeded says what needs a member, or returns an empty string.
func (j *verdict) whyNeeded(m *member) (string, error) {
	owners := m.Indexes()
	if j.isImage[m.Digest] { // No index breaks without one that it has merged.
		owners = m.ListedBy
	}
	for _, index := range owners {
		if _, err := j.stored(index); err != nil {
			return "", err
		}
		if j.stays(index) {
			return fmt.Sprintf("the image %s@%s has it too", j.repository, index), nil
		}
	}
	if reason := j.whyRelease(m); reason != "" {
		return reason, nil
	}
	if j.isAwaited(m) {
		return "a push of the last hour may need it: delete it by its digest if none does", nil
	}
	return j.whyInUse(m)
}

// whyRelease says which tag or download keeps a member.
func (j *verdict) whyRelease(m *member) string {
	for _, tag := range m.allTags {
		if j.store.LocalPolicy().Immutable(j.repository, tag) {
			return "its tag " + tag + " is immutable"
		}
		if !j.takesTag(m, tag) {
			return "it has the tag " + tag
		}
	}
	for _, tag := range m.OwnTags {
		if !j.namedTags[tag] || !j.forever {
			return "it had the tag " + tag + ": delete it by its digest if nobody runs it"
		}
	}
	if m.Downloaded && !j.isImage[m.Digest] {
		return "it was pulled by its digest before an index listed it: delete it by that digest if nobody runs it"
	}
	return ""
}

// isAwaited reports whether a client has lately been told that a part or the index of a job is there, and no index has followed.
func (j *verdict) isAwaited(m *member) bool {
	confirmed := timeOf(m.activity.GetConfirmedUnixMs())
	if !m.isLive || j.store.cfg.Now().Sub(confirmed) >= confirmedFor {
		return false
	}
	hasFollowed := func(index string) bool { return !confirmed.After(j.manifests[index].Pushed) }
	return j.isPart[m.Digest] || len(m.MergedBy) > 0 && !slices.ContainsFunc(m.MergedBy, hasFollowed)
}

// whyInUse says what else keeps a member: its subject, a report, or the feed of advisories.
func (j *verdict) whyInUse(m *member) (string, error) {
	subject := m.record.GetSubject()
	_, subjectErr := j.stored(subject)
	deleted, deletedErr := j.deleted(j.repository, m.Digest)
	isFeed, feedErr := j.isFeedInUse(j.repository, m.Digest)
	runs, runsErr := j.isReported(j.repository, m.Digest)
	switch err := errors.Join(subjectErr, deletedErr, feedErr, runsErr); {
	case err != nil:
		return "", err
	case j.stays(subject) && !deleted.GetSingledOut():
		return fmt.Sprintf("it is attached to %s@%s", j.repository, subject), nil
	case isFeed:
		return "it is the feed of advisories that is in use", nil
	case runs && len(m.MergedBy) > 0 && !j.isImage[m.Digest]:
		return "a site reports that it runs", nil
	}
	return "", nil
}

// bordering returns what has a reason to stay, and is an image of the deletion or directly below something that goes.
func (j *verdict) bordering() []string {
	isNear := setOf(j.images)
	for digest := range j.goes {
		for _, below := range j.members[digest].below() {
			isNear[below] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(j.order), func(digest string) bool { return !isNear[digest] || j.reasons[digest] == "" })
}

// tags returns the tags that go, apart from the named ones. A platform that stays for another release still loses the tag of this one.
func (j *verdict) tags() (targets []*proto.Target, _ error) {
	for _, digest := range j.order {
		m := j.members[digest]
		for _, tag := range m.allTags {
			if j.namedTags[tag] || !j.takesTag(m, tag) || j.store.LocalPolicy().Immutable(j.repository, tag) {
				continue
			}
			target, err := j.tagTarget(j.repository, tag)
			if err != nil {
				return nil, err
			}
			targets = append(targets, target)
		}
	}
	return targets, nil
}
