package metadata

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyBusyNodesGuess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, log := troubledStore(t, StoreConfig{})
		log.propose = func(_ context.Context, _ int, deliver func() ([]byte, error)) ([]byte, error) { return deliver() }
		guess := func() error { return s.CatchUp(WithGuess(t.Context())) }
		begin := func(owner string) func() error {
			return func() error { _, err := s.NewUpload(t.Context(), "app", owner, 1); return err }
		}
		barrier := WithBarrier(t.Context())
		for _, step := range []struct {
			name   string
			after  time.Duration
			do     func() error
			rounds int
		}{
			{"the first guess", 0, guess, 1},
			{"a guess after a read index", guessWithin - 1, guess, 0},
			{"a guess after a guess", 1, guess, 1},
			{"a read", 0, func() error { return s.CatchUp(t.Context()) }, 1},
			{"a read after a guess of the same request", 0, func() error { return errors.Join(s.CatchUp(WithGuess(barrier)), s.CatchUp(barrier)) }, 1},
			{"a command", time.Second, func() error { return s.PutManifest(t.Context(), putOf("app", "m1", "v1")) }, 0},
			{"a guess after it, since this node may be far behind", 0, guess, 1},
			{"nobody's upload", 0, begin(""), 0},
			{"somebody's upload", 0, begin("user:alice"), 1},
			{"a slow read, and a guess after its old answer", time.Second, func() error {
				log.readIndex = func(context.Context, int) error { time.Sleep(guessWithin); return nil }
				return errors.Join(s.CatchUp(t.Context()), guess())
			}, 2},
		} {
			time.Sleep(step.after)
			log.reads = 0
			if err := step.do(); err != nil || log.reads != step.rounds {
				t.Errorf("%s takes %d rounds, want %d (%v)", step.name, log.reads, step.rounds, err)
			}
		}
	})
}
