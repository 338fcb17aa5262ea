package metadata

import (
	"cmp"
	"context"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/proto"
)

// RecordedChange is a change with its place in the log.
type RecordedChange struct {
	Place ChangePlace
	*proto.Change
}

func recordedChange(key, value []byte) (found RecordedChange, err error) {
	if found.Place, err = placeOf(key); err != nil {
		return found, err
	}
	found.Change = &proto.Change{}
	return found, state.Decode(bucketChanges, key, value, found.Change)
}

// NewestChanges returns at most limit events from before a place, newest first: of a tag, or of a whole repository, or
// of all; by one account unless that is empty. The zero place stands for the end. Error: ErrUnavailable.
func (s *Store) NewestChanges(ctx context.Context, repository, tag, account string, before ChangePlace, limit int) (changes []RecordedChange, err error) {
	err = s.readNamed(ctx, func(v view) error {
		dropped, err := v.droppedChanges()
		if err != nil {
			return err
		}
		named := namedChanges{
			view: v, repository: repository, tag: tag, account: account, before: before, limit: pageLimit(limit),
			ends:  func(c RecordedChange) bool { return !dropped.Before(c.Place) },
			skips: func(c RecordedChange) bool { return !isEvent(c.Change) },
		}
		err = named.read()
		changes = named.found
		return err
	})
	return changes, err
}

// scanChangesBack calls visit for each change from before a place, newest first.
func (v view) scanChangesBack(before ChangePlace, visit func(RecordedChange) error) error {
	return v.ScanBack(bucketChanges, nil, before.key(), func(key, value []byte) error {
		found, err := recordedChange(key, value)
		if err != nil {
			return err
		}
		return visit(found)
	})
}

// atLevel makes a read fail with ErrLevel below a level.
func atLevel(needed uint32, read func(view) error) func(view) error {
	return func(v view) error {
		if level, err := v.Level(); err != nil || level < needed {
			return cmp.Or(err, ErrLevel)
		}
		return read(v)
	}
}
