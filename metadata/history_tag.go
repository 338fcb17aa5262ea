package metadata

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// The history of a tag is a view of the record of changes, as far back as Ages.History or the last ForgetTag.

// TagChange is a change of a tag, and whether its old and new manifests can be restored.
type TagChange struct {
	RecordedChange
	OldRestorable, NewRestorable bool
}

// ErrBeforeHistory is the ErrNotInHistory for a time before all history, whichever tag is asked for.
var ErrBeforeHistory = fmt.Errorf("%w: it goes back", ErrNotInHistory)

func init() {
	declareCommand((*commandTx).forgetTag, commandKind{changesImages: true, level: historyLevel})
}

// TagHistory returns at most limit changes of a tag from before a place, newest first. The zero place stands for the end.
// Error: ErrUnavailable.
func (s *Store) TagHistory(ctx context.Context, repository, tag string, before ChangePlace, limit int) (history []TagChange, err error) {
	err = s.readNamed(ctx, func(v view) error {
		changes, err := s.tagChanges(v, repository, tag, before, pageLimit(limit))
		known := map[string]bool{}
		for _, change := range changes {
			from, fromErr := v.isRestorable(repository, change.GetOldDigest(), known)
			to, toErr := v.isRestorable(repository, change.GetNewDigest(), known)
			history, err = append(history, TagChange{change, from, to}), cmp.Or(err, fromErr, toErr)
		}
		return err
	})
	return history, err
}

// historyBegins returns the time of the oldest changes that are history.
func (s *Store) historyBegins(v view) (unixMS int64, err error) {
	now := s.cfg.Now()
	outages, err := s.outages(v, now)
	return outages.Cutoff(now, s.Ages().History).UnixMilli(), err
}

func (s *Store) tagChanges(v view, repository, tag string, before ChangePlace, limit int) ([]RecordedChange, error) {
	if !isName(repository) || !isName(tag) {
		return nil, nil
	}
	begins, err := s.historyBegins(v)
	if err != nil {
		return nil, err
	}
	named := namedChanges{view: v, repository: repository, tag: tag, before: before, limit: limit, ends: func(c RecordedChange) bool {
		return c.GetTimeUnixMs() < begins || c.GetAction() == proto.ChangeAction_CHANGE_ACTION_HISTORY_DROPPED
	}}
	err = named.read()
	return named.found, err
}

// eachTagChange calls visit for a tag's history, newest first, while it returns true.
func (s *Store) eachTagChange(v view, repository, tag string, visit func(RecordedChange) bool) error {
	for before, limit := lastPlace, 2; ; limit = min(4*limit, maxPage) { // Most callers need only the last changes.
		changes, err := s.tagChanges(v, repository, tag, before, limit)
		if err != nil || slices.ContainsFunc(changes, func(c RecordedChange) bool { return !visit(c) }) || len(changes) < limit {
			return err
		}
		before = changes[limit-1].Place
	}
}

// earlierDigest returns what a tag points at, and what it did at a time or, with the zero time, before that. Error:
// ErrNotInHistory.
func (s *Store) earlierDigest(v view, repository, tag string, at time.Time) (current, earlier string, err error) {
	var record proto.Tag
	if _, err := v.Record(bucketTags, keyOf(repository, tag), &record); err != nil {
		return "", "", err
	}
	current = record.GetDigest()
	if at.IsZero() {
		err = s.eachTagChange(v, repository, tag, func(c RecordedChange) bool {
			if c.GetOldDigest() != current {
				earlier = c.GetOldDigest()
			}
			return earlier == ""
		})
		if err == nil && earlier == "" {
			err = fmt.Errorf("%w: no earlier image of %s:%s is on record", ErrNotInHistory, repository, tag)
		}
		return current, earlier, err
	}
	kept, err := s.historyBegins(v)
	if err != nil {
		return "", "", err
	}
	begins, err := v.completeSince(policy.ProjectName(repository))
	if begins = max(begins, kept); err != nil || at.UnixMilli() < begins {
		return "", "", cmp.Or(err, fmt.Errorf("%w to %s", ErrBeforeHistory, time.UnixMilli(begins).UTC().Format(time.RFC3339)))
	}
	earlier = current
	err = s.eachTagChange(v, repository, tag, func(c RecordedChange) bool {
		later := c.GetTimeUnixMs() > at.UnixMilli()
		if later {
			earlier = c.GetOldDigest()
		}
		return later
	})
	if err == nil && earlier == "" {
		err = fmt.Errorf("%w: there was no %s:%s at %s", ErrNotInHistory, repository, tag, at.UTC().Format(time.RFC3339))
	}
	return current, earlier, err
}

// completeSince returns the time before which a project's changes may be missing for another reason than their age: the cluster's
// level was too low, or the record was full.
func (v view) completeSince(project string) (int64, error) {
	since, sinceErr := v.countingSince()
	last, lastErr := v.lastSerial()
	first, firstErr := v.oldestChange()
	evicted, evictedErr := v.lastEvicted(evictedKey(project))
	if first != nil && last-first.GetSerial()+1 >= maxChanges {
		since = first.GetTimeUnixMs()
	}
	return max(since, evicted.GetTimeUnixMs()), errors.Join(sinceErr, lastErr, firstErr, evictedErr)
}

func (c *commandTx) forgetTag(command *proto.ForgetTag) error {
	if !isName(command.GetRepository()) || !isName(command.GetTag()) {
		return invalid("repository %q, tag %q", command.GetRepository(), command.GetTag())
	}
	for _, digest := range command.GetDigests() {
		if !isName(digest) || !isDigest(digest) {
			return invalid("digest %q", digest)
		}
		if err := c.editActivity(command.GetRepository(), digest, func(a *proto.Activity) { dropFormerTag(a, command.GetTag()) }); err != nil {
			return err
		}
	}
	return c.recordChange(&proto.Change{Action: proto.ChangeAction_CHANGE_ACTION_HISTORY_DROPPED, Repository: command.GetRepository(), Tag: command.GetTag()})
}
