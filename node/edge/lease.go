package edge

import (
	"os"
	"sync/atomic"
	"time"
)

// leaseSaveEvery is how much of its time offline an edge can lose by a restart.
const leaseSaveEvery = 5 * time.Minute

// lease is until when the edge may serve without its cluster. Each answered report renews it.
type lease struct {
	folder folder
	until  atomic.Pointer[time.Time]
	// saved is the end that the file has.
	saved time.Time
}

func openLease(f folder) *lease {
	l := &lease{folder: f}
	f.load(leaseFile, &l.saved)
	l.until.Store(new(l.saved))
	return l
}

func (l *lease) holds() bool { return time.Now().Before(*l.until.Load()) }

// renew is not safe for concurrent use. A lease that gets shorter is saved at once, and also on a full disk it does not stay longer.
func (l *lease) renew(length time.Duration) error {
	var until time.Time
	if length > 0 {
		until = time.Now().Add(length).Round(0) // By the wall clock, so that the time counts in which the host sleeps.
	}
	l.until.Store(&until)
	if until.Before(l.saved) {
		os.Remove(l.folder.path(leaseFile))
	} else if until.Sub(l.saved) <= min(leaseSaveEvery, length/10) {
		return nil
	}
	l.saved = until
	return l.folder.save(leaseFile, until)
}
