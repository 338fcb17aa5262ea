// Package nettest runs tests in virtual time, on a network in memory whose links can be slowed down and cut.
//
// The clock of a testing/synctest bubble advances when all of its goroutines wait for each other or for time. A goroutine that
// waits for a real socket or for a sync.Mutex stops the clock, and so does one that never waits. Files can stay real.
//
// loopback.go has real ports and connections, for tests that run in real time.
package nettest

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// lingerTime is how long the clock runs on after a test, so that goroutines which only wait for a timeout can end.
const lingerTime = 10 * time.Minute

// networks maps each test that runs in virtual time to its *Network.
var networks sync.Map

// Run runs a test in virtual time, in parallel with other tests. The test can't have subtests: use Subtest for each instead.
func Run(t *testing.T, test func(*testing.T)) {
	t.Helper()
	t.Parallel()
	today := time.Now()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(today)) // A bubble begins in 2000, long before the times that files get.
		network := New()
		networks.Store(t, network)
		t.Cleanup(func() {
			networks.Delete(t)
			network.resetAll()
			time.Sleep(lingerTime)
		})
		test(t)
	})
}

// Subtest is t.Run for a subtest in virtual time.
func Subtest(t *testing.T, name string, test func(*testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { Run(t, test) })
}

// Of returns the network of a test in virtual time, and nil for a test on the real clock.
func Of(t testing.TB) *Network {
	stored, _ := networks.Load(t)
	network, _ := stored.(*Network)
	return network
}
