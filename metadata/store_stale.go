package metadata

import (
	"context"
	"sync/atomic"
)

// Stale reports whether a read was answered from this node's state alone, for lack of a quorum. The answer may be out
// of date: content read by digest may have been deleted since, and tags and lists, which are answered this way only
// with StoreConfig.AvailableReads, may have changed.
type Stale struct{ happened, behind atomic.Bool }

// WatchStale returns a context whose reads report whether they were stale. If it is called twice, only the later Stale
// reports.
func WatchStale(ctx context.Context) (context.Context, *Stale) {
	request := requestOf(ctx)
	request.stale = &Stale{}
	return context.WithValue(ctx, requestKey{}, request), request.stale
}

// Happened reports whether any read with the context was stale so far.
func (s *Stale) Happened() bool { return s.happened.Load() }

// Behind reports whether the cause was ErrBehind, and not the lack of a quorum.
func (s *Stale) Behind() bool { return s.behind.Load() }

// AvailableReads reports whether tags and lists are read without a quorum, too.
func (s *Store) AvailableReads() bool { return s.cfg.AvailableReads }

// NoteStale marks a read with the context as stale. Implementations of the Store's reads call it.
func NoteStale(ctx context.Context) { noteStale(ctx, false) }

func noteStale(ctx context.Context, behind bool) {
	if s := requestOf(ctx).stale; s != nil {
		s.behind.Store(behind)
		s.happened.Store(true)
	}
}
