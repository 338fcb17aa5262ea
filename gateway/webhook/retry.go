package webhook

import (
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

// verdict is what an answer means for an event.
type verdict int

const (
	delivered verdict = iota
	// failed: the endpoint can't take events now. It is tried until it can.
	failed
	// refused: the endpoint does not want this event. After maxRefusals it is set aside, if there is room for it.
	refused
)

const (
	maxRefusals = 6
	// The first pause is short, since all later events wait, and most failures are single ones.
	firstPause, maxPause = 25 * time.Millisecond, 30 * time.Second
	pauseGrowth          = 3
)

func judge(status int) verdict {
	switch {
	case status/100 == 2:
		return delivered
	case status >= http.StatusInternalServerError, status == http.StatusRequestTimeout, status == http.StatusTooManyRequests:
		return failed
	}
	return refused
}

// pauseAfter returns the pause after so many failures in a row. Up to half of it is left out by chance.
func pauseAfter(failures int) time.Duration {
	pause := loop.Backoff{First: firstPause, Max: maxPause, Factor: pauseGrowth}.After(failures)
	return pause - rand.N(pause/2)
}
