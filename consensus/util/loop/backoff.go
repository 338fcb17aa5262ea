package loop

import (
	"cmp"
	"time"

	"github.com/cenkalti/backoff/v7"
)

// maxGrowths is enough to grow from a nanosecond to the longest time.Duration.
const maxGrowths = 63

// Backoff describes pauses that grow from First to Max. No pause is longer than Max, even if First is.
// It has no state and adds no jitter, so every node computes the same pause from a stored count of failures.
type Backoff struct {
	First, Max time.Duration
	// Factor is how many times longer each pause is than the one before. It is 2 if it is not set.
	Factor int
}

// After returns the pause after so many failures in a row. That is First for one failure, or for none.
func (b Backoff) After(failures int) time.Duration {
	return b.grow(b.First, min(failures-1, maxGrowths))
}

// Next returns the pause that follows the previous one. That is First if previous is 0.
func (b Backoff) Next(previous time.Duration) time.Duration {
	if previous == 0 {
		return b.After(1)
	}
	return b.grow(previous, 1)
}

func (b Backoff) grow(pause time.Duration, times int) time.Duration {
	pauses := backoff.ExponentialBackOff{InitialInterval: min(pause, b.Max), MaxInterval: b.Max, Multiplier: float64(cmp.Or(b.Factor, 2))}
	pauses.Reset()
	for range times {
		pauses.NextBackOff()
	}
	return pauses.NextBackOff()
}
