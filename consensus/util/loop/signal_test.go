package loop

import "testing"

func TestSignalWakesThoseWhoWaitAlready(t *testing.T) {
	woken := func(c <-chan struct{}) bool {
		select {
		case <-c:
			return true
		default:
			return false
		}
	}
	var signal Signal
	signal.Raise()
	for round := range 2 {
		first := signal.Next()
		second := signal.Next()
		if woken(first) || woken(second) {
			t.Errorf("round %d: an earlier Raise woke a later waiter", round)
		}
		signal.Raise()
		if !woken(first) || !woken(second) {
			t.Errorf("round %d: Raise did not wake both waiters", round)
		}
	}
}
