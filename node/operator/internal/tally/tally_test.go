package tally

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// TestTally: who asks gets the last count at once while the next one takes long.
func TestTally(t *testing.T) {
	var counts Tally[int]
	n, let := 0, make(chan struct{})
	count := func(context.Context) (int, error) {
		<-let
		n++
		if n == 2 {
			return n, errors.New("closed")
		}
		return n, nil
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan struct{})
	counts.wanted = make(chan request[int]) // until it runs, nobody counts
	go func() {
		defer close(ended)
		counts.Run(ctx)
	}()
	// want lets a count end, and asks until there is its result.
	want := func(value int) {
		t.Helper()
		got := Result[int]{}
		for deadline := time.Now().Add(time.Minute); got.Value != value; {
			select {
			case let <- struct{}{}:
			default:
			}
			if got = counts.Get(t.Context(), time.Millisecond, count); time.Now().After(deadline) {
				t.Fatalf("the count is %+v, want %d", got, value)
			}
		}
	}
	age := func() {
		counts.mu.Lock()
		defer counts.mu.Unlock()
		counts.last.At = counts.last.At.Add(-time.Hour)
	}
	want(1)
	age()
	for range 3 {
		if got := counts.Get(t.Context(), time.Millisecond, count); got.Value != 1 {
			t.Errorf("while the next count takes long, the last one is %+v", got)
		}
	}
	want(3) // What has failed is not shared.
	stop()
	close(let)
	<-ended
}

func TestAskingDuringACountOrdersNoSecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var counts Tally[int]
		go counts.Run(t.Context())
		synctest.Wait()
		made := 0
		count := func(context.Context) (int, error) {
			time.Sleep(time.Minute)
			made++
			return made, nil
		}
		counts.Get(t.Context(), time.Second, count)
		counts.Get(t.Context(), time.Second, count)
		time.Sleep(5 * time.Minute)
		if got := counts.Get(t.Context(), time.Second, count); got.Value != 1 {
			t.Errorf("it has counted %d times", got.Value)
		}
	})
}
