package edge

import (
	"sync"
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
	// changing is held while the ends change.
	changing sync.Mutex
}

func newLease(files *recorder) *lease {
	l := &lease{files: files}
	l.adopt(files.stored.until)
	return l
}

// adopt takes the end from the file, unless the lease has a later one or the cluster has been heard.
func (l *lease) adopt(until time.Time) {
	l.changing.Lock()
	defer l.changing.Unlock()
	if old := l.until.Load(); old == nil || until.After(*old) && !l.files.heard.Load() {
		l.until.Store(&until)
		l.recorded.Store(&until)
	}
}

func (l *lease) holds() bool { return time.Now().Before(*l.until.Load()) }

// renew records a lease at once if it gets shorter.
func (l *lease) renew(length time.Duration) {
	l.files.hear()
	defer l.files.flush()
	l.changing.Lock()
	defer l.changing.Unlock()
	var until time.Time
	if length > 0 {
		until = time.Now().Add(length).Round(0) // By the wall clock, so that the time counts in which the host sleeps.
	}
	l.until.Store(&until)
	if gain := until.Sub(*l.recorded.Load()); gain < 0 || gain > min(leaseSaveEvery, length/10) {
		l.recorded.Store(&until)
		l.files.changed()
	}
}
