package metadata

import (
	"context"
	"time"
)

// guessWithin is for how long after a read index a node guesses. So only busy nodes do, and one that has lost its quorum
// says so at the first step of a push.
const guessWithin = 20 * time.Millisecond

type guessKey struct{}

// WithGuess returns a context in which reads may return this node's state without a read index. They are not linearizable:
// what they return is only good for making a command that checks it.
func WithGuess(ctx context.Context) context.Context {
	return context.WithValue(ctx, guessKey{}, true)
}

// mayGuess reports whether a read needs no read index.
func (s *Store) mayGuess(ctx context.Context) bool {
	seen := s.caughtUp.Load()
	return ctx.Value(guessKey{}) != nil && seen != nil && time.Since(*seen) < guessWithin
}
