package edge

import (
	"sync/atomic"
	"time"
)

// leaseSaveEvery is how much of its time offline an edge can lose by a restart.
const leaseSaveEvery = 5 * time.Minute

// lease is until when the edge may serve without its cluster. Each answered report renews it.
type lease struct {
	// recorded is the end that the file should have. It is never after until.
	until, recorded atomic.Pointer[time.Time]
	files           *recorder
}

func newLease(files *recorder) *lease {
	l, until := &lease{files: files}, files.stored.until
	l.until.Store(&until)
	l.recorded.Store(&until)
	return l
}

func (l *lease) holds() bool { return time.Now().Before(*l.until.Load()) }

// renew is for one goroutine. A lease that gets shorter is recorded at once.
func (l *lease) renew(length time.Duration) {
	var until time.Time
	if length > 0 {
		until = time.Now().Add(length).Round(0) // By the wall clock, so that the time counts in which the host sleeps.
	}
	l.until.Store(&until)
	if gain := until.Sub(*l.recorded.Load()); gain < 0 || gain > min(leaseSaveEvery, length/10) {
		l.recorded.Store(&until)
		l.files.changed()
		l.files.flush()
	}
}
