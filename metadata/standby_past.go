package metadata

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// Records say in what two sites differ. Only the trail can say whether a site has deleted what it lacks.

// pastStep is a change on the trail that has written or removed one value of a record.
type pastStep struct {
	unixMS int64
	// digest is empty for a rule.
	digest  string
	removes bool
	// expires marks a removal that nobody has asked for.
	expires           bool
	imported, forever bool
	account           string
}

// pasts has the steps of some records, in the order of the trail.
type pasts map[recordName][]pastStep

// pastName lets a manifest have one past, whether it is in history or not.
func pastName(key *proto.FollowedKey) recordName {
	if key.GetKind() == string(bucketDeleted) {
		return recordName{string(bucketManifests), string(key.GetKey())}
	}
	return nameOfKey(key)
}

func manifestName(repository, digest string) recordName {
	return recordName{string(bucketManifests), string(keyOf(repository, digest))}
}

// usesSuffix marks the names of usesOf.
const usesSuffix = " uses"

// usesOf names the steps that have given a manifest a tag, or a project a robot, a webhook or a ban.
func usesOf(name recordName) recordName { return recordName{name.bucket + usesSuffix, name.key} }

func repositoryName(repository string) recordName {
	return recordName{string(bucketRepositories), repository}
}

func (n recordName) isRule() bool {
	return !n.isImage() && n.bucket != string(bucketRepositories) && n.bucket != string(bucketDeleted) && !strings.HasSuffix(n.bucket, usesSuffix)
}

func (n recordName) isImage() bool {
	return n.bucket == string(bucketManifests) || n.bucket == string(bucketTags)
}

// readPasts reads the changes of each repository once, and the whole trail if there is a rule among the names.
func (s *Store) readPasts(ctx context.Context, names []recordName) (pasts, error) {
	found := pasts{}
	repositories := map[string]bool{}
	for _, name := range names {
		found[name] = nil
		repository, _ := splitRepositoryKey(name.key)
		repositories[repository] = true
	}
	if slices.ContainsFunc(names, recordName.isRule) {
		repositories = map[string]bool{"": true}
	}
	for repository := range repositories {
		for query, more := (TrailQuery{Repository: repository, Limit: pageRecords}), true; more; {
			changes, err := s.Trail(ctx, query)
			if err != nil {
				return nil, err
			}
			for _, change := range changes {
				query.Before = change.Place
				found.add(change.Change)
			}
			more = len(changes) == query.Limit
		}
	}
	for _, steps := range found {
		slices.Reverse(steps)
	}
	return found, nil
}

func (p pasts) add(change *proto.Change) {
	expires := change.GetAction() == proto.ChangeAction_CHANGE_ACTION_MANIFEST_EXPIRED || change.GetCause() == proto.ChangeCause_CHANGE_CAUSE_RETENTION
	forever := change.GetForever() || change.GetAction() == proto.ChangeAction_CHANGE_ACTION_HISTORY_DROPPED && change.GetSubject() == ""
	note := func(name recordName, digest string, removes bool) {
		if steps, wanted := p[name]; wanted && name.isImage() == (digest != "") {
			p[name] = append(steps, pastStep{change.GetTimeUnixMs(), digest, removes, expires, change.GetImported(), forever, change.GetAccount()})
		}
	}
	repository, old, next := change.GetRepository(), change.GetOldDigest(), change.GetNewDigest()
	switch rule, isRule := ruleActions[change.GetAction()]; {
	case rule.kind == keySettings && change.GetSubject() == "restore": // Nobody can repeat that.
	case isRule:
		note(recordName{rule.kind, cmp.Or(followedKinds()[rule.kind].Key, change.GetSubject())}, "", rule.removes)
		if !rule.removes {
			note(usesOf(recordName{string(bucketProjects), change.GetProject()}), "", false)
		}
	case change.GetSubject() == strandedSubject, change.GetAction() > proto.ChangeAction_CHANGE_ACTION_HISTORY_DROPPED:
	case change.GetSubject() != "": // History has given way, which says nothing about the image.
		note(recordName{string(bucketDeleted), string(keyOf(repository, old))}, "", true)
	case change.GetAction() == proto.ChangeAction_CHANGE_ACTION_REPOSITORY_DELETED:
		note(repositoryName(repository), "", true)
	case change.GetTag() != "":
		tag := recordName{string(bucketTags), string(keyOf(repository, change.GetTag()))}
		note(tag, next, false)
		note(tag, old, true)
		note(usesOf(manifestName(repository, next)), "", false)
	default:
		note(manifestName(repository, next), next, false)
		note(manifestName(repository, old), old, true)
	}
}

// lastOf returns when a value was last written, and the removal after that, whose time is 0 if there is none. The sites' clocks may differ,
// but this site's own removal is later than the writes before it on the trail.
func (p pasts) lastOf(name recordName, digest string) (writtenUnixMS int64, removal pastStep) {
	for _, step := range p[name] {
		switch {
		case step.digest != digest:
		case step.removes:
			if !step.imported {
				step.unixMS = max(step.unixMS, writtenUnixMS+1)
			}
			step.unixMS = max(step.unixMS, removal.unixMS)
			removal = step
		default:
			writtenUnixMS = max(writtenUnixMS, step.unixMS)
		}
	}
	if removal.unixMS <= writtenUnixMS {
		removal = pastStep{}
	}
	return writtenUnixMS, removal
}

// newest returns a record's last step; the zero value if it has none.
func (p pasts) newest(name recordName) pastStep {
	if steps := p[name]; len(steps) > 0 {
		return steps[len(steps)-1]
	}
	return pastStep{}
}
