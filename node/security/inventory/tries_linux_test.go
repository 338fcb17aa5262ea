package inventory

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// withState returns a layer as it is now.
func withState(t *testing.T, r *Reader, digest string) metadata.QueuedLayer {
	t.Helper()
	state, _, err := r.Inventory.store.LocalLayer(digest)
	if err != nil {
		t.Fatal(err)
	}
	return metadata.QueuedLayer{Digest: digest, State: state}
}

// abandon claims a layer so many times, as nodes do that die while they read it.
func abandon(t *testing.T, r *Reader, digest string, times int) metadata.QueuedLayer {
	t.Helper()
	for range times {
		if _, err := r.claim(t.Context(), []metadata.QueuedLayer{withState(t, r, digest)}); err != nil {
			t.Fatal(err)
		}
	}
	return withState(t, r, digest)
}

// stoppingShards stops the node when a layer is read.
type stoppingShards struct {
	Shards
	stop context.CancelFunc
}

func (s stoppingShards) Scan(ctx context.Context, _ *proto.Blob) (io.ReadCloser, error) {
	s.stop()
	return nil, ctx.Err()
}

func TestRestartsCostNoTries(t *testing.T) {
	t.Parallel()
	r, due, _ := queueImage(t, filetest.Tar("a", "b"))
	shards := r.Inventory.shards
	for restart := range maxTries {
		running, stop := context.WithCancel(t.Context())
		r.Inventory.shards = stoppingShards{shards, stop}
		if err := r.Run(running); err != nil {
			t.Fatal(err)
		}
		if state := withState(t, r, due[0].Digest).State; !isWaiting(state) || state.GetTries() > 0 || state.GetNodeId() != r.Self {
			t.Fatalf("after stop %d, the layer's state is %v", restart+1, state)
		}
	}
	r.Inventory.shards = shards
	if _, err := r.dispatch(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.children.end()
	if state := withState(t, r, due[0].Digest).State; state.GetPhase() != proto.LayerPhase_LAYER_PHASE_EXAMINED {
		t.Errorf("in the end, its state is %v", state)
	}
}

func TestLayerThatMayEndItsNodeIsReadAlone(t *testing.T) {
	t.Parallel()
	for deaths, wantAlone := range map[int]bool{suspectTries - 1: false, suspectTries: true} {
		r, due, _ := queueImage(t, filetest.Tar("a", "b"))
		if err := r.begin(t.Context(), []metadata.QueuedLayer{abandon(t, r, due[0].Digest, deaths)}); err != nil {
			t.Fatal(err)
		}
		if alone := len(r.children.busy) == 0; alone != wantAlone {
			t.Errorf("after %d deaths, the next layer waits for it: %t", deaths, alone)
		}
	}
}

func TestLayerGetsNewTriesAfterADay(t *testing.T) {
	t.Parallel()
	for cause, wantNewTries := range map[error]bool{errShards: true, errNodeStopped: false, errListTooLarge: false} {
		synctest.Test(t, func(t *testing.T) {
			r, due, _ := queueImage(t, filetest.Tar("a", "b"))
			tries := maxTries
			if errors.As(cause, new(hopeless)) {
				tries = 1
			}
			if err := r.record(t.Context(), r.failure(abandon(t, r, due[0].Digest, tries), cause)); err != nil {
				t.Fatal(err)
			}
			go r.Inventory.Lead(t.Context(), zerolog.Nop())
			waitsAfter := func(pause time.Duration) bool {
				_ = loop.Sleep(t.Context(), pause)
				return isWaiting(withState(t, r, due[0].Digest).State)
			}
			if waitsAfter(newTriesAfter - time.Minute) {
				t.Errorf("%v: it waits again too early", cause)
			}
			if waits := waitsAfter(3 * time.Minute); waits != wantNewTries {
				t.Errorf("%v: it waits again: %t", cause, waits)
			}
		})
	}
}

func TestWhichCrashesAreTheLayersFault(t *testing.T) {
	t.Parallel()
	for complaint, wantHopeless := range map[string]bool{
		"runtime: failed to create new OS thread (have 3 already; errno=11)": false,
		"SIGQUIT: quit": false,
		"runtime: goroutine stack exceeds 1000000000-byte limit": true,
		"panic: runtime error: index out of range":               true,
	} {
		c := newChild(t)
		c.program = []string{"/bin/sh", "-c", `echo "$0" >&2; exit 2`, complaint}
		if _, err := c.read(t.Context(), sourceOf(nil)); err == nil || errors.As(err, new(hopeless)) != wantHopeless {
			t.Errorf("%s: got %#v", complaint, err)
		}
	}
}
