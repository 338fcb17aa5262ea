// Package waittest lets tests wait for a condition with a deadline, on the real clock or in virtual time.
package waittest

import (
	"testing"
	"time"
)

// For waits until a condition holds that is cheap to check. It fails the test if that takes longer than timeout.
func For(t testing.TB, timeout time.Duration, what string, condition func() bool) {
	t.Helper()
	deadline := time.Now().Add(timeout)
	for !condition() {
		if time.Now().After(deadline) {
			t.Fatalf("not within %s: %s", timeout, what)
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// ForNil waits until check returns nil. It fails the test with the last error if that takes longer than timeout.
// It is for checks that ask nodes or start programs, so its pauses grow from 50 ms to a second.
func ForNil(t testing.TB, timeout time.Duration, what string, check func() error) {
	t.Helper()
	began := time.Now()
	for {
		err := check()
		if err == nil {
			return
		}
		waited := time.Since(began)
		if waited >= timeout {
			t.Fatalf("not within %s: %s: %v", timeout, what, err)
		}
		pause := max(50*time.Millisecond, waited/10)
		time.Sleep(min(pause, time.Second, timeout-waited))
	}
}
