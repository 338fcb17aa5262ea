package loop

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cause, began := errors.New("the node stops"), time.Now()
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Hour, cause)
		defer cancel()
		if err := Sleep(ctx, time.Minute); err != nil || time.Since(began) != time.Minute {
			t.Errorf("a sleep of a minute returned %v after %s", err, time.Since(began))
		}
		if err := Sleep(ctx, 2*time.Hour); err != cause || time.Since(began) != time.Hour {
			t.Errorf("a context that ends after an hour gave %v after %s", err, time.Since(began))
		}
		for range 100 { // A select chooses at random among the cases that are ready.
			if err := Sleep(ctx, 0); err != cause {
				t.Fatalf("a sleep of no time returned %v after its context had ended", err)
			}
		}
	})
}

func TestBackoff(t *testing.T) {
	for name, test := range map[string]struct {
		Backoff
		want []time.Duration
	}{
		"doubles":                   {Backoff{First: 2, Max: 15}, []time.Duration{2, 4, 8, 15, 15}},
		"triples":                   {Backoff{First: 1, Max: 30, Factor: 3}, []time.Duration{1, 3, 9, 27, 30, 30}},
		"first is above the bound":  {Backoff{First: 30, Max: 10}, []time.Duration{10, 10}},
		"doubling would overflow":   {Backoff{First: 1 << 61, Max: math.MaxInt64}, []time.Duration{1 << 61, 1 << 62, math.MaxInt64, math.MaxInt64}},
		"the widest range there is": {Backoff{First: 1, Max: math.MaxInt64}, []time.Duration{1, 2, 4}},
	} {
		var previous time.Duration
		for i, want := range test.want {
			if after, next := test.After(i+1), test.Next(previous); after != want || next != want {
				t.Errorf("%s: pause %d is %d by After and %d by Next, want %d", name, i+1, after, next, want)
			}
			previous = want
		}
		if none, most := test.After(0), test.After(math.MaxInt); none != test.want[0] || most != test.Max {
			t.Errorf("%s: the pause is %d after no failure, and %d after the largest count", name, none, most)
		}
	}
}

func TestBackoffObeysALoweredBound(t *testing.T) {
	if got := (Backoff{First: time.Second, Max: time.Minute}).Next(time.Hour); got != time.Minute {
		t.Errorf("the pause is %s, want a minute", got)
	}
}

// workers runs ForEach in a synctest bubble, and records what its workers do.
type workers struct {
	t *testing.T

	mu      sync.Mutex
	wanted  map[int]string
	changed chan struct{}
	// meanwhile is what becomes wanted right after the next reading.
	meanwhile map[int]string
	events    []string
}

func (w *workers) run(ctx context.Context) {
	ForEach(ctx, func() <-chan struct{} {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.changed
	}, w.read, w.work)
}

func (w *workers) read() map[int]string {
	w.mu.Lock()
	wanted, meanwhile := w.wanted, w.meanwhile
	w.meanwhile = nil
	w.mu.Unlock()
	if meanwhile != nil {
		w.set(meanwhile, nil)
	}
	return wanted
}

func (w *workers) set(wanted, meanwhile map[int]string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	close(w.changed)
	w.wanted, w.meanwhile, w.changed = wanted, meanwhile, make(chan struct{})
}

// work takes a second to end, so that it shows who does not wait for it.
func (w *workers) work(ctx context.Context, name string) {
	w.note("start " + name)
	if name != "brief" {
		<-ctx.Done()
		time.Sleep(time.Second)
		w.note("end " + name)
	}
}

func (w *workers) note(event string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.events = append(w.events, event)
}

func (w *workers) expect(step string, want ...string) {
	w.t.Helper()
	time.Sleep(time.Minute) // The bubble's clock advances only when all goroutines wait.
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.Equal(w.events, want) {
		w.t.Errorf("%s: %q, want %q", step, w.events, want)
	}
	w.events = nil
}

func TestForEach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &workers{t: t, wanted: map[int]string{1: "a"}, changed: make(chan struct{})}
		stop := Start(t.Context(), w.run)
		w.expect("a key is there from the start", "start a")
		w.set(map[int]string{1: "another value", 2: "brief"}, nil)
		w.expect("a key is added", "start brief")
		w.set(map[int]string{2: "brief", 3: "b"}, nil)
		w.expect("a key is replaced", "end a", "start b")
		w.set(map[int]string{3: "b"}, map[int]string{1: "a"})
		w.expect("a key returns while the keys are read", "end b", "start a")
		stop()
		w.note("stopped")
		w.expect("the context ends", "end a", "stopped")
	})
}
