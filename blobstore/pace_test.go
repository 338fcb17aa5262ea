package blobstore

import (
	"math"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Four rebuilds read two runs for each that they write, over a link of 100 MB/s.
func TestPace(t *testing.T) {
	const mb, runBytes, runs = 1e6, 1 << 20, 500
	for name, test := range map[string]struct {
		set           bool
		rate, clients uint64
		// link is the speed that the reads get, and written what repair should write in a second.
		link, written float64
	}{
		"idle":                       {link: 100 * mb, written: 50 * mb},
		"idle on a fast link":        {link: 1000 * mb, written: 500 * mb},
		"a trickle":                  {clients: 1 * mb, link: 100 * mb, written: 50 * mb},
		"clients take a quarter":     {clients: 25 * mb, link: 100 * mb, written: 50 * mb / 3},
		"clients take half":          {clients: 50 * mb, link: 100 * mb, written: 25 * mb / 3},
		"a crowd slows the reads":    {clients: 60 * mb, link: 20 * mb, written: 15 * mb / 3},
		"few clients on a slow link": {clients: mb / 2, link: mb / 2, written: leastBytesPerSecond / 3},
		"a rate holds when idle":     {set: true, rate: 10 * mb, link: 100 * mb, written: 10 * mb},
		"a rate holds in a crowd":    {set: true, rate: 40 * mb, clients: 90 * mb, link: 100 * mb, written: 40 * mb},
		"no limit holds in a crowd":  {set: true, clients: 90 * mb, link: 100 * mb, written: 50 * mb},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPace(func() uint64 { return test.rate }, func() (uint64, bool) { return test.clients, !test.set })
				link := make(chan struct{}, 1)
				began := time.Now()
				var rebuilds sync.WaitGroup
				for range 4 {
					rebuilds.Go(func() {
						for range runs / 4 {
							p.beginRead()
							link <- struct{}{}
							time.Sleep(time.Duration(2 * runBytes / test.link * float64(time.Second)))
							<-link
							p.endRead(2*runBytes, nil)
							if err := p.wait(t.Context(), runBytes); err != nil {
								t.Error(err)
							}
						}
					})
				}
				rebuilds.Wait()
				if written := runs * runBytes / time.Since(began).Seconds(); math.Abs(written/test.written-1) > 0.05 {
					t.Errorf("repair writes %.2f MB/s, want %.2f", written/mb, test.written/mb)
				}
			})
		})
	}
}

// A holder that hangs until its read is given up does not make the link look slow.
func TestPaceIgnoresFailedReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPace(nil, nil)
		p.beginRead()
		time.Sleep(time.Minute)
		p.endRead(1000, errStalled)
		p.beginRead()
		time.Sleep(time.Second)
		p.endRead(1000, nil)
		if speed, bytes := p.takeReads(); speed != 1000 || bytes != 1000 {
			t.Errorf("%d bytes were read at %v a second, want 1000 at 1000", bytes, speed)
		}
	})
}
