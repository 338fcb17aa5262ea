package events

import (
	"errors"
	"slices"
	"sync"

	"github.com/atollregistry/atoll/metadata"
)

// told is a change as readers are told of it.
type told struct {
	metadata.RecordedChange
	cursor string
	// line is the event in JSON; nil until it is needed.
	line []byte
}

// write makes a change ready to be sent.
func (e *Events) write(change *told) {
	if change.line == nil {
		event := e.eventOf(change.RecordedChange)
		change.cursor, change.line = event.Cursor, encode(event)
	}
}

// changesAfter is metadata.Feed.ChangesAfter. Callers must not change what they get. Followers share the newest changes;
// a reader that is behind reads for itself.
func (e *Events) changesAfter(feed metadata.Feed, at metadata.ChangePlace) (changes []*told, to metadata.ChangePlace, more bool, err error) {
	changes, to, has, err := e.cache.after(e, at)
	if err != nil || has {
		return changes, to, false, err
	}
	return readChanges(feed, at)
}

// Changes is changesAfter for readers in this process.
func (e *Events) Changes(after metadata.ChangePlace) (changes []metadata.RecordedChange, to metadata.ChangePlace, more bool, err error) {
	shared, to, more, err := e.changesAfter(e.store.FeedFor(""), after)
	for _, change := range shared {
		changes = append(changes, change.RecordedChange)
	}
	return changes, to, more, err
}

func readChanges(feed metadata.Feed, at metadata.ChangePlace) (changes []*told, to metadata.ChangePlace, more bool, err error) {
	found, to, more, err := feed.ChangesAfter(at, changesAtOnce)
	for _, change := range found {
		changes = append(changes, &told{RecordedChange: change})
	}
	return changes, to, more, err
}

// maxCached is how many changes are shared.
const maxCached = 2 * changesAtOnce

// changeCache has the newest changes, so that a thousand followers read and encode each of them once.
type changeCache struct {
	mu sync.Mutex
	// changes are all those after the place from and not after to.
	changes  []*told
	from, to metadata.ChangePlace
}

// after returns the changes after a place, and up to where they are all; has is false if they are not here.
func (r *changeCache) after(e *Events, at metadata.ChangePlace) (changes []*told, to metadata.ChangePlace, has bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.goOn(e); err != nil || at.Before(r.from) || r.to.Before(at) {
		return nil, at, false, err
	}
	first, _ := slices.BinarySearchFunc(r.changes, at, func(change *told, at metadata.ChangePlace) int {
		if at.Before(change.Place) {
			return 1
		}
		return -1
	})
	return slices.Clip(r.changes[first:]), r.to, true, nil
}

// goOn reads what has come since the last time, or begins anew if that is too much.
func (r *changeCache) goOn(e *Events) error {
	end := e.store.NewestPlace()
	if !r.to.Before(end) {
		return nil
	}
	changes, to, more, err := readChanges(e.store.FeedFor(""), r.to)
	if more || errors.Is(err, metadata.ErrChangesDropped) {
		r.changes, r.from, r.to = nil, end, end
		return nil
	}
	if err != nil {
		return err
	}
	for _, change := range changes {
		e.write(change)
	}
	r.changes, r.to = append(r.changes, changes...), to
	if old := len(r.changes) - maxCached; old > 0 {
		r.from, r.changes = r.changes[old-1].Place, r.changes[old:]
	}
	return nil
}
