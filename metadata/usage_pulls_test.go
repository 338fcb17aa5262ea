package metadata

import (
	"context"
	"fmt"
	"slices"
	"testing"
)

// Reads and writes wait while a command is applied. One with thousands of tags from all over the database held them up
// for 0.4 s.
func TestPullsGoInSmallCommandsOfNeighbours(t *testing.T) {
	t.Parallel()
	const tags, mostAtOnce = 2000, 400
	s, log := troubledStore(t, StoreConfig{})
	log.propose = func(_ context.Context, _ int, deliver func() ([]byte, error)) ([]byte, error) { return deliver() }
	log.proposed = nil
	for i := range tags {
		s.CountPull("", "app", fmt.Sprint("v", i), digestOf("m1"))
	}
	noError(t, s.FlushPulls(t.Context()))
	var sent []string
	for _, data := range log.proposed {
		command, err := decodeCommand(data)
		noError(t, err)
		pulls := command.GetCountPulls().GetPulls()
		if len(pulls) > mostAtOnce {
			t.Errorf("a command has %d pulls", len(pulls))
		}
		for _, pull := range pulls {
			sent = append(sent, pull.GetTag())
		}
	}
	if len(sent) != tags || !slices.IsSorted(sent) {
		t.Errorf("%d of %d tags were sent, in order: %t", len(sent), tags, slices.IsSorted(sent))
	}
}
