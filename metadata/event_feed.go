package metadata

import (
	"bytes"
	"errors"
	"math"
	"time"
)

// Readers of the record of changes go on from a place, on any node. A place is the same on all of them, so what follows
// it is, too: a reader that keeps its place misses nothing and gets nothing twice.

// MoreChanges returns a channel that is closed when this node has applied further changes. Call it before ChangesAfter:
// what that misses closes the channel.
func (s *Store) MoreChanges() <-chan struct{} { return s.machine.moreChanges.Next() }

// ErrChangesDropped says that changes after a place are no longer on record.
var ErrChangesDropped = errors.New("changes are no longer on record")

// Feed is the record of changes for one reader. It begins after the last change that this reader can have missed.
type Feed struct {
	store *Store
	// evicted is the key in bucketEvictedChanges that concerns the reader.
	evicted []byte
}

// FeedFor returns the feed for a reader that wants only one project's changes, or with an empty name all. It does not filter them.
func (s *Store) FeedFor(project string) Feed {
	if project == "" {
		return Feed{s, evictedOfAll}
	}
	return Feed{s, evictedKey(project)}
}

// ChangesAfter is that of the feed for all projects.
func (s *Store) ChangesAfter(after ChangePlace, limit int) (changes []RecordedChange, to ChangePlace, more bool, err error) {
	return s.FeedFor("").ChangesAfter(after, limit)
}

// ChangesAfter returns at most limit changes after a place, oldest first, as far as this node has applied them. Nothing
// else comes before the place to; more says that changes follow it already. What the policy and accounts were when a
// change was made, this node knows. Error: ErrChangesDropped.
func (f Feed) ChangesAfter(after ChangePlace, limit int) (changes []RecordedChange, to ChangePlace, more bool, err error) {
	end := f.store.NewestPlace()
	err = f.store.machine.view(func(v view) error {
		dropped, err := f.beginning(v)
		if err != nil {
			return err
		}
		if after.Before(dropped) {
			return ErrChangesDropped
		}
		changes, more, err = v.changesBetween(after, end, limit)
		return err
	})
	switch {
	case err != nil:
		return nil, after, false, err
	case more:
		return changes, changes[len(changes)-1].Place, true, nil
	case after.Before(end):
		return changes, end, false, nil
	}
	return nil, after, false, nil // The reader was on a node that is ahead of this one.
}

// changesBetween returns at most limit changes after one place and not after another, and whether there are more.
func (v view) changesBetween(after, end ChangePlace, limit int) (changes []RecordedChange, more bool, err error) {
	err = v.Scan(bucketChanges, span{After: after.key()}, func(key, value []byte) error {
		found, err := recordedChange(key, value)
		if err != nil {
			return err
		}
		if end.Before(found.Place) {
			return errStop
		}
		if !isEvent(found.Change) {
			return nil
		}
		if more = len(changes) == limit; more {
			return errStop
		}
		changes = append(changes, found)
		return nil
	})
	return changes, more, err
}

// NewestPlace returns the place behind all changes that this node has applied. The policy and accounts that it shows are
// at least as new.
func (s *Store) NewestPlace() ChangePlace {
	applied, _ := s.machine.Applied()
	return ChangePlace{applied, math.MaxUint32}
}

// OldestPlace returns the place after which all changes are on record.
func (s *Store) OldestPlace() (ChangePlace, error) {
	return s.readLocal(s.FeedFor("").beginning)
}

func (f Feed) beginning(v view) (ChangePlace, error) {
	dropped, droppedErr := v.droppedChanges()
	evicted, evictedErr := v.lastEvicted(f.evicted)
	if err := errors.Join(droppedErr, evictedErr); err != nil || evicted == nil || bytes.Compare(evicted.GetPlace(), dropped.key()) < 0 {
		return dropped, err
	}
	return placeOf(evicted.GetPlace())
}

// FeedBounds say where the feed begins and ends. Serials also count the changes that are only on the trail.
type FeedBounds struct {
	// Dropped and DroppedSerial are those of the last change that has left the feed.
	Dropped                   ChangePlace
	DroppedSerial, LastSerial uint64
}

// FeedBounds returns those of the feed for all projects.
func (s *Store) FeedBounds() (bounds FeedBounds, err error) { return s.FeedFor("").Bounds() }

// Bounds returns the bounds in this node's state.
func (f Feed) Bounds() (bounds FeedBounds, err error) {
	err = f.store.machine.view(func(v view) error {
		bounds, err = f.bounds(v)
		return err
	})
	return bounds, err
}

func (f Feed) bounds(v view) (FeedBounds, error) {
	place, placeErr := f.beginning(v)
	dropped, droppedErr := v.Number(bucketCluster, keySerialDropped)
	evicted, evictedErr := v.lastEvicted(f.evicted)
	last, lastErr := v.lastSerial()
	return FeedBounds{place, max(dropped, evicted.GetSerial()), last}, errors.Join(placeErr, droppedErr, evictedErr, lastErr)
}

// droppedChanges returns the place of the last change that was dropped.
func (v view) droppedChanges() (ChangePlace, error) {
	key, found, err := v.Value(bucketCluster, []byte(keyChangesDropped))
	if err != nil || !found {
		return ChangePlace{}, err
	}
	return placeOf(key)
}

// ChangesOnRecord returns how many changes are on record, and the time of the oldest.
func (s *Store) ChangesOnRecord() (count uint64, oldest time.Time, err error) {
	err = s.machine.view(func(v view) error {
		last, lastErr := v.lastSerial()
		gone, goneErr := v.changesGone()
		first, firstErr := v.oldestChange()
		if first != nil {
			count, oldest = last-gone, time.UnixMilli(first.GetTimeUnixMs())
		}
		return errors.Join(lastErr, goneErr, firstErr)
	})
	return count, oldest, err
}
