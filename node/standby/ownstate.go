package standby

import (
	"fmt"
	"time"
)

// lookAtOwnState finds what no answer of the primary tells. A comparison fetches lost blobs again.
func (f *follower) lookAtOwnState() error {
	began := time.Now()
	if began.Before(f.nextLook) {
		return nil
	}
	lost, err := f.Store.LocalLostLayer()
	if lost != "" && f.comparison == nil && f.downloads.running[lost] == nil {
		f.comparison = newCheck()
	}
	f.lostLayer = lost
	f.needsRescue = f.awaitsRescue()
	f.nextLook = time.Now().Add(restFactor * time.Since(began))
	return err
}

func (f *follower) lossProblem() error {
	if f.lostLayer == "" {
		return nil
	}
	return fmt.Errorf("it has lost blob %s, and fetches it again: see 'atoll status' there for its disks", f.lostLayer)
}
