package loop

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

var errTooManyFlights = errors.New("too many flights")

// withFlights runs a test in virtual time, with room for two flights of an hour.
func withFlights(t *testing.T, test func(*testing.T, *Flights[string, int])) {
	synctest.Test(t, func(t *testing.T) {
		f := &Flights[string, int]{Background: NewBackground(nil), Timeout: time.Hour, Max: 2, Busy: func() error { return errTooManyFlights }}
		defer f.Background.Close()
		test(t, f)
	})
}

func returnAfter(d time.Duration, value int) func(context.Context) (int, error) {
	return func(ctx context.Context) (int, error) { return value, Sleep(ctx, d) }
}

func expectFlight(t *testing.T, flight *Flight[int], want int, wantErr error) {
	t.Helper()
	got, err := flight.Wait(t.Context())
	if got != want || !errors.Is(err, wantErr) {
		t.Errorf("the flight returned %d and %v, want %d and %v", got, err, want, wantErr)
	}
}

func TestFlightIsSharedUntilItEnds(t *testing.T) {
	withFlights(t, func(t *testing.T, f *Flights[string, int]) {
		first := f.Join("a", returnAfter(time.Minute, 1))
		expectFlight(t, f.Join("b", returnAfter(time.Second, 2)), 2, nil)
		expectFlight(t, f.Join("a", returnAfter(time.Second, 3)), 1, nil)
		expectFlight(t, f.Join("a", returnAfter(time.Second, 4)), 4, nil)
		expectFlight(t, first, 1, nil)
	})
}

func TestFlightsBoundOnlyNewKeys(t *testing.T) {
	withFlights(t, func(t *testing.T, f *Flights[string, int]) {
		f.Join("a", returnAfter(time.Second, 1))
		f.Join("b", returnAfter(time.Minute, 2))
		expectFlight(t, f.Join("c", returnAfter(time.Second, 3)), 0, errTooManyFlights)
		expectFlight(t, f.Join("a", returnAfter(time.Second, 4)), 1, nil)
		expectFlight(t, f.Join("c", returnAfter(time.Second, 5)), 5, nil)
	})
}

func TestFlightsWithoutABound(t *testing.T) {
	withFlights(t, func(t *testing.T, f *Flights[string, int]) {
		f.Max = 0
		f.Join("a", returnAfter(time.Minute, 1))
		expectFlight(t, f.Join("b", returnAfter(time.Second, 2)), 2, nil)
	})
}

func TestFlightOutlivesItsCallerUntilTheTimeout(t *testing.T) {
	withFlights(t, func(t *testing.T, f *Flights[string, int]) {
		began := time.Now()
		cause := errors.New("the client has gone")
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Second, cause)
		defer cancel()
		if _, err := f.Join("a", returnAfter(2*time.Hour, 1)).Wait(ctx); !errors.Is(err, cause) {
			t.Errorf("a caller that gave up got %v", err)
		}
		expectFlight(t, f.Join("a", returnAfter(time.Second, 2)), 1, context.DeadlineExceeded)
		if time.Since(began) != f.Timeout {
			t.Errorf("the flight ended after %s", time.Since(began))
		}
	})
}

func TestCloseCancelsFlightsAndWaitsForThem(t *testing.T) {
	withFlights(t, func(t *testing.T, f *Flights[string, int]) {
		began := time.Now()
		flight := f.Join("a", func(ctx context.Context) (int, error) {
			<-ctx.Done()
			time.Sleep(time.Second)
			return 1, ctx.Err()
		})
		f.Background.Close()
		if time.Since(began) != time.Second {
			t.Errorf("Close returned after %s, but the work needs a second to end", time.Since(began))
		}
		expectFlight(t, flight, 1, context.Canceled)
		expectFlight(t, f.Join("a", returnAfter(time.Second, 2)), 0, context.Canceled)
	})
}
