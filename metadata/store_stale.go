package metadata

import (
	"context"
	"sync/atomic"
)

// Stale reports whether a read was answered from this node's state alone, for lack of a quorum. The answer may be out
// of date: content read by digest may have been deleted since, and tags and lists, which are answered this way only
// with StoreConfig.AvailableReads, may have changed.
type Stale struct{ happened, behind atomic.Bool }

type staleKey struct{}

// WatchStale returns a context whose reads report whether they were stale. If it is called twice, only the later Stale
// reports.
func WatchStale(ctx context.Context) (context.Context, *Stale) {
	s := &Stale{}
	return context.WithValue(ctx, staleKey{}, s), s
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
	if s, watched := ctx.Value(staleKey{}).(*Stale); watched {
		s.behind.Store(behind)
		s.happened.Store(true)
	}
}
