package blobstore

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/blobstore/link"
	"github.com/atollregistry/atoll/consensus/util/flow"
	"github.com/atollregistry/atoll/proto"
)

const (
	// messageBytes bounds what is sent to a holder at once. Larger messages cost less processor time per byte, but more
	// memory, and more is lost with one.
	messageBytes = 1 << 20
	// commitStalls is how many times Config.StallTimeout a holder may take to make a shard durable, since an fsync
	// shows no progress.
	commitStalls = 4
)

// holder sends one shard of an extent to the node that is to hold it. It has a goroutine of its own, so that a slow
// node delays others only once its queue is full. A holder is settled once: either its shard is durable or it is given
// up.
type holder struct {
	store  *Store
	node   string
	header *proto.ShardHeader
	// cells is the queue. It is closed when the extent ends or is dropped; size is set before that.
	cells chan *cell
	size  uint64
	// dropped is set before cells is closed if the extent is no longer wanted.
	dropped bool

	// opened is closed when the node has accepted the shard, and promised it so many bytes; 0 means any number.
	opened   chan struct{}
	promised uint64
	// settled is closed when err is final; nil means that the shard is durable. changed receives one value then.
	settled chan struct{}
	changed chan<- struct{}
	once    sync.Once
	err     error

	// watch gives the holder up when progress stands still during a step. writing are the cells of the last write.
	watch    *flow.Watchdog
	progress link.Progress
	writing  atomic.Pointer[[]*cell]
}

// run sends the shard until it is settled and the queue is closed. If a disk hangs, run may return much later, since
// that can't be cancelled; the holder is settled nevertheless.
func (h *holder) run(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	h.watch = flow.NewWatchdog(h.progress.Moved, func() {
		h.settle(errStalled)
		cancel()
		h.abandon()
	})
	defer h.watch.Disarm()
	h.settle(h.feed(ctx))
	for c := range h.cells {
		c.release()
	}
}

// abandon releases all cells, including those still to come, while run may hang in a disk write.
func (h *holder) abandon() {
	if stuck := h.writing.Load(); stuck != nil {
		for _, c := range *stuck {
			c.abandon()
		}
	}
	for c := range h.cells {
		c.release()
	}
}

// settle settles the holder. Only the first call counts.
func (h *holder) settle(err error) {
	h.once.Do(func() {
		if err != nil {
			h.err = fmt.Errorf("shard %d on node %s: %w", h.header.GetShardNumber(), h.node, err)
		}
		close(h.settled)
		h.changed <- struct{}{}
	})
}

// isSettled reports whether err is final.
func (h *holder) isSettled() bool {
	select {
	case <-h.settled:
		return true
	default:
		return false
	}
}

// feed opens the shard, sends its cells and commits it.
func (h *holder) feed(ctx context.Context) error {
	stall := h.store.cfg.StallTimeout
	h.watch.Arm(stall)
	sink, err := h.store.openSink(ctx, h.node, h.header, &h.progress)
	h.watch.Disarm()
	if err != nil {
		return fmt.Errorf("open: %w", err)
	}
	defer sink.close()
	h.promised = sink.promised()
	close(h.opened)
	trailer := &proto.ShardTrailer{}
	beat := time.NewTicker(link.BeatInterval)
	defer beat.Stop()
	for {
		batch, err := h.next(sink, beat)
		if err != nil {
			return fmt.Errorf("wait for more: %w", err)
		}
		if len(batch) == 0 {
			break
		}
		for _, c := range batch {
			trailer.CellChecksums = append(trailer.CellChecksums, c.checksum)
		}
		h.writing.Store(&batch)
		h.watch.Arm(stall)
		err = sink.write(batch)
		h.watch.Disarm()
		if err != nil {
			return fmt.Errorf("write: %w", err)
		}
	}
	// Don't commit a shard that is no longer wanted. The writes above succeed on a local disk even after ctx has ended.
	if ctx.Err() != nil || h.dropped {
		return context.Canceled
	}
	trailer.ExtentSize = h.size
	h.watch.Arm(commitStalls * stall)
	err = sink.commit(trailer)
	h.watch.Disarm()
	if err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	return nil
}

// next waits for a cell and returns it with as many of those behind it as fit into one message. It returns none when
// the queue is closed.
func (h *holder) next(sink shardSink, beat *time.Ticker) ([]*cell, error) {
	for {
		select {
		case first, ok := <-h.cells:
			if !ok {
				return nil, nil
			}
			return h.gather(first), nil
		case <-beat.C:
			h.watch.Arm(h.store.cfg.StallTimeout)
			err := sink.beat()
			h.watch.Disarm()
			if err != nil {
				return nil, err
			}
		}
	}
}

// gather returns a cell with those already waiting behind it.
func (h *holder) gather(first *cell) []*cell {
	batch, size := []*cell{first}, len(first.data)
	for size+len(first.data) <= messageBytes {
		select {
		case c, ok := <-h.cells:
			if !ok {
				return batch
			}
			batch = append(batch, c)
			size += len(c.data)
		default:
			return batch
		}
	}
	return batch
}
