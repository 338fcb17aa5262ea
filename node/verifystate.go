package node

import (
	"context"
	"time"

	"github.com/atollregistry/atoll/consensus/loop"
)

// stateVerifyInterval is the pause between two checks of the whole state, which find damage since
// the start. A check takes about 0.1 s of one core for 100,000 tags.
const stateVerifyInterval = time.Hour

// verifyState checks the whole state every stateVerifyInterval, until ctx ends. If it is damaged,
// the state machine itself ends the node.
func (p *parts) verifyState(ctx context.Context) error {
	for loop.Sleep(ctx, stateVerifyInterval) == nil {
		if err := p.machine.Verify(); err != nil {
			return err
		}
	}
	return nil
}
