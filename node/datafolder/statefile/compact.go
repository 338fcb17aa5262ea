package statefile

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/loop"
	atoll "github.com/atollregistry/atoll/proto"
)

// turnInterval is the mean pause between two looks at whether this node should compact, and may. It varies, since nodes that
// claim the turn at the same moment all yield.
const turnInterval = time.Second

// compactionRests are the pauses after compactions that leave another one due. An operator's request does not wait for them.
var compactionRests = loop.Backoff{First: time.Minute, Max: 6 * time.Hour}

// Compactor compacts a node's state when that is due or requested.
//
// Nodes take turns, so that only one disk is busy. A node first claims the turn, then asks the others, and yields if one of them
// claims it too. So of two nodes that reach each other, at most one goes ahead. The turn ends with the process, and only speed
// depends on it.
type Compactor struct {
	Room *Room
	// Others asks the other nodes now. Reports are nil for those that don't answer.
	Others func(context.Context) []*atoll.StateFileReport
	// CatchUp waits until this node has applied what was acknowledged.
	CatchUp func(context.Context) error
	Log     zerolog.Logger

	mu         sync.Mutex // guards what follows, which atoll.StateFileReport explains
	requested  bool
	claimsTurn bool
	compacting bool
	last       *atoll.CompactionResult
}

// Request has the state compacted in this node's next turn. A compaction that has begun does not count, since it may have copied
// what was deleted since.
func (c *Compactor) Request() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requested = true
}

// Report describes the file and its compaction.
func (c *Compactor) Report() *atoll.StateFileReport {
	size := c.Room.Machine.Size()
	report := &atoll.StateFileReport{
		FileBytes: size.FileBytes, LiveBytes: size.LiveBytes, Verified: c.Room.Machine.Verified(), CopiedBytes: c.Room.copied.Load(),
	}
	report.FreeBytes, report.NeededBytes = c.Room.forCopy(c.Room.StateBytes())
	if size.CompactionDue && report.CopiedBytes == 0 {
		_, awaited := c.Room.besidePushes(size.LiveBytes)
		report.NeededBytes = max(report.NeededBytes, awaited)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	report.Requested = c.requested
	report.ClaimsTurn = c.claimsTurn
	report.Compacting = c.compacting
	report.Last = c.last
	return report
}

// Run works until ctx ends.
func (c *Compactor) Run(ctx context.Context) {
	var restsUntil time.Time
	rest := compactionRests.First
	for loop.Sleep(ctx, turnInterval/2+rand.N(turnInterval)) == nil {
		size := c.Room.Machine.Size()
		if !size.CompactionDue {
			rest = compactionRests.First
		}
		due := size.CompactionDue && time.Now().After(restsUntil) && c.hasRoomFor(size.LiveBytes)
		if (due || c.isRequested()) && c.compactInTurn(ctx) {
			restsUntil = time.Now().Add(rest)
			rest = compactionRests.Next(rest)
		}
	}
}

// hasRoomFor reports whether a copy is known to fit beside pushes. A request tries anyway, since much may have been deleted since the last check.
func (c *Compactor) hasRoomFor(liveBytes uint64) bool {
	free, needed := c.Room.besidePushes(liveBytes)
	return c.Room.Machine.Verified() && free >= needed
}

func (c *Compactor) isRequested() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.requested
}

func (c *Compactor) claimTurn(claims bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.claimsTurn = claims
}

// compactInTurn reports whether it was this node's turn.
func (c *Compactor) compactInTurn(ctx context.Context) bool {
	c.claimTurn(true)
	defer c.claimTurn(false)
	if slices.ContainsFunc(c.Others(ctx), (*atoll.StateFileReport).GetClaimsTurn) {
		return false
	}
	c.mu.Lock()
	c.requested = false
	c.compacting = true
	c.mu.Unlock()

	result := c.compact(ctx)

	c.mu.Lock()
	c.compacting = false
	c.last = result
	c.mu.Unlock()
	return true
}

func (c *Compactor) compact(ctx context.Context) *atoll.CompactionResult {
	defer c.Room.copied.Store(0)
	_ = c.CatchUp(ctx) // Without a quorum, the state is compacted as it is.
	machine := c.Room.Machine
	began := time.Now()
	result := &atoll.CompactionResult{BeforeBytes: machine.Size().FileBytes}
	err := machine.Compact(ctx, c.Room.checkCopy)
	result.AfterBytes = machine.Size().FileBytes
	if err != nil {
		result.Error = err.Error()
		c.Log.Warn().Err(err).Msg("the state was not compacted")
		return result
	}
	c.Log.Info().Uint64("before", result.BeforeBytes).Uint64("after", result.AfterBytes).Dur("took", time.Since(began)).Msg("compacted the state")
	return result
}
