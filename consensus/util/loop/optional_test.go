package loop

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestPanicEndsOnlyItsOwnWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reported, sound, broken atomic.Int32
		ctx := Optional(t.Context(), func(*Panic) { reported.Add(1) })
		workers := func() map[bool]bool { return map[bool]bool{false: false, true: true} }
		stop := Start(ctx, func(ctx context.Context) {
			ForEach(ctx, func() <-chan struct{} { return nil }, workers, func(ctx context.Context, panics bool) {
				if panics {
					broken.Add(1)
					defer Start(ctx, func(context.Context) { panic("an odd answer") })()
				} else {
					sound.Add(1)
				}
				<-ctx.Done()
			})
		})
		time.Sleep(PanicPause + time.Second)
		stop()
		if reported.Load() != 2 || broken.Load() != 2 || sound.Load() != 1 {
			t.Errorf("%d reports, after %d runs of the broken worker and %d of the other", reported.Load(), broken.Load(), sound.Load())
		}
	})
}

func TestPanicOfOtherWorkGoesOn(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("the panic was swallowed")
		}
	}()
	Keep(t.Context(), func(ctx context.Context) {
		defer Contain(ctx)
		panic("in storage")
	})
}

func TestPanicEndsAFlight(t *testing.T) {
	background := NewBackground(func(*Panic) {})
	defer background.Close()
	flights := Flights[int, int]{Background: background, Timeout: time.Minute}
	_, err := flights.Join(1, func(context.Context) (int, error) { panic("an odd answer") }).Wait(t.Context())
	next, _ := flights.Join(1, func(context.Context) (int, error) { return 7, nil }).Wait(t.Context())
	if !errors.Is(err, errPanicked) || next != 7 {
		t.Errorf("the flight ends with %v, and the next with %d", err, next)
	}
}
