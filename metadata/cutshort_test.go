package metadata

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// interruptedLog calls before ahead of each proposal.
type interruptedLog struct {
	*localLog
	before func()
}

func (l *interruptedLog) Propose(ctx context.Context, command []byte) ([]byte, uint64, error) {
	l.before()
	return l.localLog.Propose(ctx, command)
}

// freezeAfter freezes the cluster once so many more commands have been proposed.
func (k *keeper) freezeAfter(commands int) {
	k.log = &interruptedLog{k.local, func() {
		if commands--; commands == -1 {
			noError(k.t, k.SetFreeze(k.t.Context(), "a test"))
		}
	}}
}

// A freeze or a failover may fall between the commands of one change. A refusal would tell the client that nothing has happened.
func TestChangeThatIsCutShortIsNoRefusal(t *testing.T) {
	needtest.Long(t, "cuts each change short at each of its commands")
	t.Parallel()
	deleteRepository := func(k *keeper) error { return k.DeleteRepository(t.Context(), "app") }
	forever := func(reference string) func(*keeper) error {
		return func(k *keeper) error { return k.DeleteForever(t.Context(), "app", reference, nil) }
	}
	for name, test := range map[string]struct {
		tags            int
		prepare, change func(*keeper) error
	}{
		"a tag for good":        {change: forever("v1")},
		"an image for good":     {change: forever(digestOf("index"))},
		"a repository for good": {change: forever("")},
		"a large repository":    {tags: expireWork / 4, change: deleteRepository},
		"a large restore": {tags: targetsAtOnce + 1, prepare: deleteRepository, change: func(k *keeper) error {
			_, err := k.RestoreRepository(t.Context(), "app")
			return err
		}},
	} {
		k := openKeeper(t, ServedLevel)
		k.signed("app", "v1")
		for n := range test.tags {
			k.image("app", "tagged", fmt.Sprint("t", n))
		}
		if test.prepare != nil {
			noError(t, test.prepare(k))
		}
		k.freezeAfter(0)
		expectError(t, name+", before its first command", test.change(k), ErrFrozen)
		noError(t, k.SetFreeze(t.Context(), ""))
		k.freezeAfter(1)
		if err := test.change(k); !errors.Is(err, ErrOutcomeUnknown) || errors.Is(err, ErrFrozen) {
			t.Errorf("%s, after its first command: %v", name, err)
		}
		noError(t, k.SetFreeze(t.Context(), ""))
		if err := test.change(k); err != nil && !IsAbsent(err) { // The first command may have left nothing.
			t.Errorf("%s, repeated: %v", name, err)
		}
	}
}
