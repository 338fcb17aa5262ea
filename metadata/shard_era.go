package metadata

import (
	"context"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/proto"
	"github.com/atollregistry/atoll/proto/eras"
)

// The state has the number of the current era. Package eras says what eras are for.

// eraSeen is the newest era that this node knows, and since when by its own clock.
type eraSeen struct {
	era   uint64
	since time.Time
}

func init() { declareCommand((*commandTx).advanceEra, commandKind{atStandby: true}) }

// advanceEra begins the next era, unless another command has already.
func (c *commandTx) advanceEra(command *proto.AdvanceEra) error {
	era, err := c.era()
	if err != nil || era != command.GetFrom() {
		return err
	}
	c.republish = true
	return c.count(bucketCluster, keyEra, 1)
}

// checkEra refuses an extent whose shards the sweep may have removed.
func checkEra(e *proto.Extent, era uint64) error {
	switch {
	case e.GetEra() > era:
		return invalid("extent %x is of era %d, but the current one is %d", e.GetId(), e.GetEra(), era)
	case eras.IsOver(e.GetEra(), era):
		return refuse(proto.Refusal_REFUSAL_EXTENT_LATE, "extent %x is of era %d, and the current one is %d", e.GetId(), e.GetEra(), era)
	}
	return nil
}

// era returns the current era; the first is 0.
func (v view) era() (uint64, error) { return v.Number(bucketCluster, keyEra) }

// publishEra publishes the era. A known era keeps its time.
func (m *Machine) publishEra(era uint64) {
	if seen := m.eraSeen.Load(); seen == nil || seen.era != era {
		m.eraSeen.Store(&eraSeen{era: era, since: time.Now()})
	}
}

// Era returns the newest era that this node knows, without asking other nodes.
func (s *Store) Era() uint64 { return s.machine.eraSeen.Load().era }

// AdvanceEra begins the next era if this process has known the current one for at least length. The leader calls it
// regularly. Errors: ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) AdvanceEra(ctx context.Context, length time.Duration) error {
	seen := s.machine.eraSeen.Load()
	if time.Since(seen.since) < length {
		return nil
	}
	err := s.submit(ctx, &proto.AdvanceEra{From: seen.era})
	if err != nil {
		return fmt.Errorf("begin the next era: %w", err)
	}
	return nil
}
