package blobstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/blobstore/link"
	"github.com/atollregistry/atoll/consensus/util/flow"
	"github.com/atollregistry/atoll/proto"
)

// A push streams each extent to k+m holders, one for each of its k data and m parity shards. Any holder may refuse,
// stall or die on the way. The client's bytes can't be read a second time, and an extent is too large to keep in
// memory, so a holder can't be replaced in the middle of an extent. Instead the extent ends early, and the next one
// goes elsewhere.
//
// The invariant is that an extent is passed on for recording only if it is safe, and that it names only holders that
// have made their shards durable. Safe means that k+1 shards are durable (k without parity) and, if the extent was
// placed to survive the loss of a zone, that k of them are outside of each zone.
//
// appender.appendExtent takes these steps:
//
//  1. openExtent places the shards, and waits until every holder has accepted its own. No bytes have been sent yet, so
//     after a refusal it starts over without that node.
//  2. write encodes a stripe and queues one cell for each holder, which has a goroutine of its own (holder.run). A
//     holder that fails, or moves nothing for Config.StallTimeout, is given up. With fewer than k left, the push fails.
//  3. appender.stream stops at the end of a stripe once a holder has failed. review ends the extent as well if a holder
//     is stopping or was set aside and a new extent can do without it, even while the client is silent.
//  4. end notes the era for the sweep (upkeep/sweep.go), and only then lets the holders commit their shards.
//  5. finish waits for the holders. Once the extent is safe, it gives up those that stand still for as long again as
//     that took, and for Config.LateDelay at least. Their places stay empty in the record, and repair fills them. A
//     patient writer, for which no client waits, does not cut the wait short.
//  6. If the extent is readable but not safe, appender.rescue reads it back from its durable shards and writes it as
//     new extents, at most maxRescues times in a row.
//
// If this node crashes before the record is committed, the extent does not count, and the sweep deletes its shards. A
// holder's crash is a failure like any other. The leader takes no part in sending shards, so a new one matters only for
// the record, which is refused if it comes two eras late.

// maxOpenAttempts bounds how often the shards of an extent are placed again because a node did not accept its shard.
const maxOpenAttempts = 4

// extentWriter sends stripes to the holders of one extent.
type extentWriter struct {
	store   *Store
	id      []byte
	layout  layout.Layout // its size grows with every stripe
	holders []*holder
	patient bool
	// zones is set if the extent must survive the loss of any zone before it counts.
	zones *layout.Survey
	// plannedFull are the nodes that were known to be full.
	plannedFull []string
	// changed receives a value for each holder that is settled.
	changed chan struct{}
	cancel  context.CancelFunc
	// over is closed once the extent is finished or dropped.
	over     <-chan struct{}
	finished bool

	// turn is held to write a stripe or to end the extent, which review does from another goroutine. It guards what follows, and the size.
	turn  chan struct{}
	ended bool
	// era is that of the end.
	era uint64
}

// openExtent places a new extent and returns once every holder has accepted its shard. A node that does not is
// replaced, which may change the layout; if there are too few nodes, it waits for more (Store.nodeWait). It fails with
// ErrInsufficientNodes, ErrNoSpace, or the last node's error.
func (s *Store) openExtent(ctx context.Context, plan extentPlan) (*extentWriter, error) {
	plan.avoid = slices.Clone(plan.avoid)
	var refused error
	for attempt := 1; attempt <= maxOpenAttempts; attempt++ {
		placed, err := s.planExtent(ctx, plan)
		if err != nil {
			return nil, errors.Join(err, refused)
		}
		w := s.newExtentWriter(ctx, plan.newID(), placed.layout, placed.nodes)
		w.patient, w.plannedFull, w.zones = plan.patient, placed.full, placed.zones
		if err := w.waitOpen(ctx); err != nil {
			w.drop()
			return nil, err
		}
		failed := w.failedNodes()
		if len(failed) == 0 {
			s.goWork(func() { w.review(plan) })
			return w, nil
		}
		refused = w.holderErrors()
		w.drop()
		plan.avoid, plan.full = append(plan.avoid, failed...), w.fullNodes()
	}
	return nil, fmt.Errorf("open extent: all %d placements failed: %w", maxOpenAttempts, refused)
}

func (s *Store) newExtentWriter(ctx context.Context, id []byte, l layout.Layout, nodes []string) *extentWriter {
	ctx, cancel := context.WithCancel(ctx)
	w := &extentWriter{store: s, id: id, layout: l, changed: make(chan struct{}, len(nodes)), cancel: cancel}
	w.over, w.turn = ctx.Done(), make(chan struct{}, 1)
	for number, node := range nodes {
		h := &holder{
			store:   s,
			node:    node,
			header:  &proto.ShardHeader{ExtentId: w.id, ShardNumber: uint32(number), Layout: l.Message()},
			cells:   make(chan *cell, maxStripesInFlight),
			opened:  make(chan struct{}),
			settled: make(chan struct{}),
			changed: w.changed,
		}
		w.holders = append(w.holders, h)
		s.goWork(func() { h.run(ctx) })
	}
	return w
}

// waitOpen waits until every node has accepted its shard or was given up.
func (w *extentWriter) waitOpen(ctx context.Context) error {
	for _, h := range w.holders {
		select {
		case <-h.opened:
		case <-h.settled:
		case <-ctx.Done():
		}
	}
	if ctx.Err() != nil {
		return fmt.Errorf("open extent: %w", context.Cause(ctx))
	}
	return nil
}

// write passes a stripe to all working holders, and waits while the queue of one is full. Only the last stripe may be
// incomplete. The caller keeps its reference. It fails with ErrTooFewShards if too many holders have failed for the
// extent to be readable, and with errEndedEarly. Unless it fails with that, the hasher gets the stripe too.
func (w *extentWriter) write(st *stripe, hasher *hasher) error {
	w.turn <- struct{}{}
	defer func() { <-w.turn }()
	if w.ended {
		return errEndedEarly
	}
	hasher.write(st)
	data, err := st.encode(w.layout, w.store.erasure)
	if err != nil {
		return err
	}
	well := 0
	for number, c := range w.newCells(st, data) {
		h := w.holders[number]
		select {
		case <-h.settled:
			c.release()
			continue
		default:
		}
		select {
		case h.cells <- c:
			well++
		case <-h.settled:
			c.release()
		}
	}
	w.layout.Size += uint64(st.filled)
	if well < w.layout.Data {
		return fmt.Errorf("write extent: %d of %d holders are left: %w: %w", well, len(w.holders), layout.ErrTooFewShards, w.holderErrors())
	}
	return nil
}

// newCells returns the cells of the next stripe with their checksums. It computes them here, for all holders at once,
// while the processor's cache still has the encoded bytes.
func (w *extentWriter) newCells(st *stripe, data [][]byte) []*cell {
	number := uint32(w.layout.Size / uint64(w.layout.StripeBytes()))
	cells := make([]*cell, len(data))
	for shard, bytes := range data {
		cells[shard] = st.newCell(bytes)
		cells[shard].checksum = layout.CellChecksum(w.id, uint32(shard), number, bytes)
	}
	return cells
}

// isFull reports whether another stripe would exceed the size of an extent, or the space that a holder has promised. An extent that
// is stored again has its space reserved.
func (w *extentWriter) isFull() bool {
	if w.patient {
		return false
	}
	next := w.layout.Size + uint64(w.layout.StripeBytes())
	exceeds := func(h *holder) bool { return h.promised > 0 && next/uint64(w.layout.Data) > h.promised }
	return next > uint64(w.store.cfg.MaxExtentBytes) || slices.ContainsFunc(w.holders, exceeds)
}

// hasFailed reports whether a holder has failed, so that the extent should end.
func (w *extentWriter) hasFailed() bool { return len(w.failedNodes()) > 0 }

// reviewInterval is how often a running extent looks whether one of its holders is stopping or was set aside.
const reviewInterval = time.Second

// errEndedEarly means that a stripe has to go into the next extent.
var errEndedEarly = errors.New("the extent has ended early")

// review ends the extent after its last whole stripe once it should leave a holder. That does not wait for the client's next bytes,
// since a node that stops can't.
func (w *extentWriter) review(next extentPlan) {
	next.avoid = nil // Those nodes may be back by then.
	for {
		select {
		case <-w.over:
			return
		case <-time.After(reviewInterval):
		}
		if w.shouldLeaveHolder(next) {
			w.end(false)
			return
		}
	}
}

// shouldLeaveHolder reports whether a holder is stopping or was set aside, and a new extent would do without it. Repair leaves a node that
// stops in any case: it can wait for its return, or try again.
func (w *extentWriter) shouldLeaveHolder(next extentPlan) bool {
	for _, n := range w.store.cluster.Nodes() {
		if !n.Stopping && !n.SetAside || !slices.ContainsFunc(w.holders, func(h *holder) bool { return h.node == n.ID }) {
			continue
		}
		placed, err := w.store.place(next)
		if n.Stopping && w.patient || err == nil && !slices.Contains(placed.nodes, n.ID) {
			return true
		}
	}
	return false
}

// failedNodes returns the nodes of the holders that failed so far.
func (w *extentWriter) failedNodes() []string {
	var nodes []string
	for _, h := range w.holders {
		if h.isSettled() && h.err != nil {
			nodes = append(nodes, h.node)
		}
	}
	return nodes
}

// fullNodes returns the nodes that have no room, including those whose holders have just found out.
func (w *extentWriter) fullNodes() []string {
	nodes := slices.Clone(w.plannedFull)
	for _, h := range w.holders {
		if h.isSettled() && errors.Is(h.err, layout.ErrNoSpace) {
			nodes = append(nodes, h.node)
		}
	}
	return nodes
}

func (w *extentWriter) holderErrors() error {
	var errs []error
	for _, h := range w.holders {
		if h.isSettled() && h.err != nil {
			errs = append(errs, h.err)
		}
	}
	return errors.Join(errs...)
}

// finish ends the extent and returns it with the holders whose shards are durable. Once it is safe, the others may go
// without progress for as much time again, but at least Config.LateDelay; a patient writer waits for all. It fails with
// ErrTooFewShards if the extent can't be read.
func (w *extentWriter) finish(ctx context.Context) (extent *proto.Extent, err error) {
	w.end(false)
	w.finished = true
	defer w.cancel()
	began := time.Now()
	var late *flow.Watchdog
	for settled := 0; settled < len(w.holders); {
		select {
		case <-w.changed:
			settled++
		case <-ctx.Done():
			return nil, fmt.Errorf("finish extent: %w", context.Cause(ctx))
		}
		if late == nil && settled < len(w.holders) && !w.patient && w.safe() {
			late = flow.NewWatchdog(w.unsettledProgress, w.giveUpLate)
			late.Arm(max(w.store.cfg.LateDelay, time.Since(began)))
			defer late.Disarm()
		}
	}
	w.suspectFailed()
	if durable := len(w.durable()); durable < w.layout.Data {
		return nil, fmt.Errorf("finish extent: %d of %d shards are durable: %w: %w",
			durable, len(w.holders), layout.ErrTooFewShards, w.holderErrors())
	}
	extent = &proto.Extent{Id: w.id, Size: w.layout.Size, Layout: w.holders[0].header.GetLayout(), Era: w.era}
	for _, h := range w.holders {
		if h.err != nil {
			extent.Holders = append(extent.Holders, "")
			continue
		}
		extent.Holders = append(extent.Holders, h.node)
	}
	return extent, nil
}

// durable returns the nodes whose shards are durable.
func (w *extentWriter) durable() []string {
	nodes := make([]string, 0, len(w.holders))
	for _, h := range w.holders {
		if h.isSettled() && h.err == nil {
			nodes = append(nodes, h.node)
		}
	}
	return nodes
}

// safe reports whether enough shards are durable for the extent to count: it survives the loss of any node, and of any
// zone if it was placed that way.
func (w *extentWriter) safe() bool {
	durable := w.durable()
	return len(durable) >= w.layout.SafeShards() && (w.zones == nil || w.zones.SurvivesZoneLoss(w.layout.Data, durable))
}

// errLate means that a holder was given up because the others had long finished.
var errLate = errors.New("later than the others")

// unsettledProgress returns how many bytes the holders have taken that are still at work.
func (w *extentWriter) unsettledProgress() (moved uint64) {
	for _, h := range w.holders {
		if !h.isSettled() {
			moved += h.progress.Moved()
		}
	}
	return moved
}

func (w *extentWriter) giveUpLate() {
	for _, h := range w.holders {
		h.settle(errLate)
	}
}

// suspectFailed reports the nodes of failed holders, so that new work avoids them.
func (w *extentWriter) suspectFailed() {
	for _, h := range w.holders {
		if h.isSettled() && h.err != nil && !errors.Is(h.err, errLate) && link.IsNodeFault(h.err) {
			w.store.suspect(h.node, h.err)
		}
	}
}

// drop gives up the extent, unless it was finished. The holders release their cells on their own.
func (w *extentWriter) drop() {
	if w.finished {
		return
	}
	w.end(true)
	w.suspectFailed()
	w.cancel()
}

// end tells the holders that there are no more stripes. Only the first call counts.
func (w *extentWriter) end(dropped bool) {
	w.turn <- struct{}{}
	defer func() { <-w.turn }()
	if w.ended {
		return
	}
	w.ended = true
	w.era = w.store.catalog.Era() // must come before any shard is named, so that the sweep can't find one in an earlier era
	for _, h := range w.holders {
		h.size, h.dropped = w.layout.Size, dropped || w.layout.Size == 0
		close(h.cells)
	}
}
