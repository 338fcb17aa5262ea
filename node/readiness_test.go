package node

import (
	"errors"
	"testing"
	"time"
)

// TestFullNodes: a full node is ready only if all are, and does not come and go with each client.
func TestFullNodes(t *testing.T) {
	now := time.Now()
	var taken float64
	var elsewhere bool
	f := &fullness{taken: func() float64 { return taken }, elsewhere: func() bool { return elsewhere }}
	ready := &readiness{crowded: f.crowded}
	ready.joined.Store(true)
	ready.lastRead.Store(&now)
	for i, step := range []struct {
		taken     float64
		elsewhere bool
		full      bool
	}{
		{0.9, true, false},
		{0.96, true, true},
		{0.9, true, true}, // a few have left
		{0.9, false, false},
		{1, false, false},
		{0.7, true, false},
		{0.9, true, false},
	} {
		taken, elsewhere = step.taken, step.elsewhere
		if err := ready.forClients(); errors.Is(err, errFull) != step.full || err != nil && !step.full {
			t.Errorf("step %d, %+v: %v", i, step, err)
		}
	}
}
