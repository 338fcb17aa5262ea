// Package gatewaytest has helpers for the tests of package gateway and its rooms.
package gatewaytest

import (
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/waittest"
)

// Patience is how long a test waits for what must happen.
const Patience = 10 * time.Second

// Eventually waits until a condition holds.
func Eventually(t testing.TB, deadline time.Duration, condition func() bool) {
	t.Helper()
	waittest.For(t, deadline, "the condition holds", condition)
}
