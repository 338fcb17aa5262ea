package blobstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/flow"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxStripesInFlight bounds the stripes of one append that wait for a holder. It is enough to fill one message of
	// messageBytes while another is sent.
	maxStripesInFlight = 8
	// minStripesInFlight is how many stripes each append should find memory for, so that it can fill one while another
	// is sent.
	minStripesInFlight = 2
	// minCellBytes is the smallest cell size when many appends share the budget.
	minCellBytes = 32 << 10
	// maxEmptyReads bounds how often in a row a reader may return neither bytes nor an error.
	maxEmptyReads = 100
)

// Recorded is what Append passes on for recording: durable extents, and the upload's progress with them.
type Recorded struct {
	// ExpectedSize is the upload's size before these extents.
	ExpectedSize uint64
	// Extents are never empty.
	Extents  []*proto.Extent
	Progress Progress
}

// Append stores everything that r returns, after the first from.Size bytes of the blob.
//
// When an extent is durable and more follows, Append passes it to record, and goes on after that returns. Without
// record it keeps the extent for the tail. The tail that it returns has the durable extents that are not recorded yet;
// their first byte is at offset tailFrom. The caller records them together with to, or they become garbage.
//
// If all bytes that are left end within the first Config.InlineBlobBytes of the blob, they become an inline extent
// without shards, which is durable with its record.
//
// An extent is durable when at least k+1 of its shards are (k if there is no parity), on different nodes, after fsync.
// Where zones are protected and at least two of them answer, k shards must also be durable outside of each zone.
// A holder that fails or stalls only costs time: the extent ends there, and if it is not durable by then, it is stored
// again on healthy nodes.
//
// Append returns errors of r and record wrapped, and never reads r after it has returned. It fails with
// ErrInsufficientNodes, ErrNoSpace, ErrTooFewShards (more holders failed at once than the redundancy covers),
// ErrHashState and ErrClosed. After an error, only what was recorded counts.
func (s *Store) Append(ctx context.Context, from Progress, r io.Reader, record func(context.Context, Recorded) error) (
	to Progress, tail []*proto.Extent, tailFrom uint64, err error,
) {
	s.pushes.begin()
	defer s.pushes.end(s.opened)
	return s.append(ctx, from, r, record, uint64(s.cfg.InlineBlobBytes), extentPlan{})
}

// AppendRefill is Append for the bytes of a lost blob. They are never inline, and leave the margin below which history is evicted.
func (s *Store) AppendRefill(ctx context.Context, from Progress, r io.Reader, record func(context.Context, Recorded) error) (
	to Progress, tail []*proto.Extent, tailFrom uint64, err error,
) {
	return s.append(ctx, from, r, record, 0, extentPlan{refill: true})
}

// WriteShards stores content as shards, however small it is, and returns the durable extents for the caller to record. Errors: those
// of Append.
func (s *Store) WriteShards(ctx context.Context, r io.Reader) ([]*proto.Extent, error) {
	_, extents, _, err := s.append(ctx, Progress{}, r, nil, 0, extentPlan{})
	return extents, err
}

func (s *Store) append(ctx context.Context, from Progress, r io.Reader, record func(context.Context, Recorded) error, inlineEnd uint64, plan extentPlan) (
	to Progress, tail []*proto.Extent, tailFrom uint64, err error,
) {
	hashes, err := resumeHashes(from)
	if err != nil {
		return Progress{}, nil, 0, err
	}
	ctx, end, err := s.begin(ctx)
	if err != nil {
		return Progress{}, nil, 0, err
	}
	defer end()
	hasher := startHasher(hashes)
	defer hasher.stop()
	a := s.newAppender(from.UploadID, r, hasher)
	defer a.close()
	a.offset, a.inlineEnd, a.again = from.Size, inlineEnd, plan

	to, tailFrom = from, from.Size
	for !a.ended {
		extents, err := a.appendExtent(ctx)
		if err != nil {
			return Progress{}, nil, 0, fmt.Errorf("append at byte %d: %w", to.Size, err)
		}
		tail = append(tail, extents...)
		for _, extent := range extents {
			to.Size += extent.GetSize()
		}
		a.offset = to.Size
		if to.Hashes, err = hasher.states(); err != nil {
			return Progress{}, nil, 0, err
		}
		if a.ended || record == nil || len(tail) == 0 {
			continue
		}
		if err := record(ctx, Recorded{ExpectedSize: tailFrom, Extents: tail, Progress: to}); err != nil {
			return Progress{}, nil, 0, fmt.Errorf("record extents up to byte %d: %w", to.Size, err)
		}
		tail, tailFrom = nil, to.Size
	}
	return to, tail, tailFrom, nil
}

// appender cuts a stream into extents.
type appender struct {
	store  *Store
	key    string
	intake *intake
	// unread was taken from the intake and put back, so it comes first.
	unread []byte
	// ended is set when the source has been read completely, and nothing is unread.
	ended bool
	// offset is where the next extent begins in the blob, and inlineEnd where an inline one must end; 0 means no inline
	// extents.
	offset, inlineEnd uint64
	// hasher is nil if the bytes were hashed before.
	hasher *hasher
	// room is a semaphore that bounds the stripes in flight.
	room chan struct{}
	// avoid are the nodes that failed in the last extent, and full those without room for one.
	avoid, full []string
	// again is the plan when an existing extent is stored again, and zero for new bytes.
	again extentPlan
	// rescues is how often extents may still be rescued.
	rescues int
}

// newAppender returns an appender, which the caller must close.
func (s *Store) newAppender(uploadID string, source io.Reader, hasher *hasher) *appender {
	key := uploadID
	if key == "" {
		key = string(layout.NewExtentID())
	}
	s.appends.Add(1)
	return &appender{
		store: s, key: key, intake: newIntake(source, s.cfg.CellBytes), hasher: hasher,
		room: make(chan struct{}, maxStripesInFlight), rescues: maxRescues,
	}
}

func (a *appender) close() {
	a.intake.close()
	a.store.appends.Add(-1)
}

// gather waits for the next bytes, without using the memory budget.
func (a *appender) gather() error {
	if len(a.unread) > 0 {
		return nil
	}
	err := a.intake.gather()
	a.ended = a.intake.exhausted()
	return err
}

// putBack shortens a stripe to so many bytes, and has the others come again.
func (a *appender) putBack(st *stripe, keep int) {
	if st.filled > keep {
		a.unread = slices.Concat(st.buf.Data[keep:st.filled], a.unread)
		a.ended = false
		st.filled = keep
	}
}

// smallBytes returns the size up to which the next extent is mirrored, if it would otherwise get this layout. The higher limit is only for
// the start of a new blob, since a large one may arrive in small chunks. So many bytes wait in memory, so it is a stripe at most.
func (a *appender) smallBytes(l layout.Layout) int {
	cfg := &a.store.cfg
	copies := cfg.CopiedBlobBytes > cfg.CellBytes && cfg.SmallBlobBytes > 0
	startsBlob := a.hasher != nil && a.offset == 0
	if !copies || !startsBlob || l.Mirrored() {
		return cfg.SmallBlobBytes
	}
	return max(cfg.SmallBlobBytes, min(cfg.CopiedBlobBytes, l.StripeBytes()))
}

// headMemory returns how many bytes the first stripe needs: just those that have arrived if there are no more.
func (a *appender) headMemory(l layout.Layout, small int) int {
	if arrived := len(a.unread) + a.intake.to - a.intake.from; a.intake.ended && arrived <= small {
		return arrived
	}
	return max(stripeMemory(l), small+1)
}

// appendExtent stores the next extent, or none if the source has ended or the extent has ended before its first stripe. If the
// extent had to be stored again, it may have become several.
func (a *appender) appendExtent(ctx context.Context) ([]*proto.Extent, error) {
	if err := a.gather(); err != nil || a.ended {
		return nil, err
	}
	if len(a.unread) == 0 && a.endsInline() {
		return a.appendInline(ctx)
	}
	placed, err := a.store.planExtent(ctx, a.plan(false))
	if err != nil {
		return nil, err
	}
	small := a.smallBytes(placed.layout)
	st, err := a.acquire(ctx, a.headMemory(placed.layout, small))
	if err != nil {
		return nil, err
	}
	// The head shows whether the extent is small, which must be known before it is placed.
	if _, err := a.fill(st, min(len(st.buf.Data), small+1)); err != nil {
		st.release()
		return nil, err
	}
	plan := a.plan(a.ended && st.filled <= small)
	if plan.small && plan.copyBytes == 0 && st.filled > a.store.cfg.SmallBlobBytes {
		plan.copyBytes = a.store.cfg.CopiedBlobBytes
	}
	w, err := a.store.openExtent(ctx, plan)
	if err != nil {
		st.release()
		return nil, err
	}
	defer w.drop()
	a.putBack(st, w.layout.StripeBytes())
	if st, err = a.recut(ctx, st, w.layout); err != nil {
		return nil, err
	}
	if err := a.stream(ctx, w, st); err != nil || w.layout.Size == 0 {
		return nil, err
	}
	extent, err := w.finish(ctx)
	if err != nil {
		return nil, err
	}
	a.avoid, a.full = w.failedNodes(), w.fullNodes()
	if !w.safe() {
		return a.rescue(ctx, extent, w.holderErrors())
	}
	return []*proto.Extent{extent}, nil
}

// plan returns the plan for the next extent.
func (a *appender) plan(small bool) extentPlan {
	plan := a.again
	plan.key, plan.small, plan.avoid, plan.full = a.key, small || plan.copyBytes > 0, a.avoid, a.full
	return plan
}

// recut returns the first stripe with enough memory for the extent's layout, which may differ from the planned one. It
// never holds one stripe while it waits for another.
func (a *appender) recut(ctx context.Context, st *stripe, l layout.Layout) (*stripe, error) {
	fits := stripeMemory(l) <= len(st.buf.Data)
	needsNoMore := a.ended && l.Mirrored() && st.filled <= l.Cell // All shards are copies of the bytes that it has.
	if fits || needsNoMore {
		return st, nil
	}
	head := slices.Clone(st.buf.Data[:st.filled])
	st.release()
	st, err := a.acquire(ctx, stripeMemory(l))
	if err != nil {
		return nil, err
	}
	st.filled = copy(st.buf.Data, head)
	return st, nil
}

// stream writes stripes to the extent until it is full, the source has ended or is too slow, or a holder has failed or is
// to be left. It takes over the reference to the first stripe.
func (a *appender) stream(ctx context.Context, w *extentWriter, st *stripe) error {
	for {
		slow, err := a.fill(st, w.layout.StripeBytes())
		if err == nil && st.filled > 0 {
			err = w.write(st, a.hasher)
		}
		if errors.Is(err, errEndedEarly) {
			a.putBack(st, 0)
			st.release()
			return nil
		}
		st.release()
		if err != nil || a.ended || slow || w.isFull() || w.hasFailed() {
			return err
		}
		if err := a.gather(); err != nil || a.ended {
			return err
		}
		if st, err = a.acquire(ctx, stripeMemory(w.layout)); err != nil {
			return err
		}
	}
}

// shareCell halves the cell size until that many appends fit into the memory budget together. It stops at minCellBytes,
// and before a stripe would hold no more than a small blob.
func shareCell(l layout.Layout, cfg Config, appends int64) int {
	l.Cell = cfg.CellBytes
	for {
		need := appends * minStripesInFlight * int64(stripeMemory(l))
		half := l
		half.Cell /= 2
		if need <= cfg.BufferBytes || half.Cell < minCellBytes || half.StripeBytes() <= cfg.SmallBlobBytes {
			return l.Cell
		}
		l = half
	}
}

// acquire returns an empty stripe. It waits while too many are in flight, in this append or in all of them. The wait
// ends, since others don't need a new stripe to finish theirs, and hanging holders and slow clients are given up. It fails
// with ErrBusy if no append has got memory for Store.memoryWait.
func (a *appender) acquire(ctx context.Context, bytes int) (*stripe, error) {
	select {
	case a.room <- struct{}{}:
	case <-ctx.Done():
		return nil, fmt.Errorf("wait for stripe: %w", context.Cause(ctx))
	}
	if buf := a.store.buffers.TryAcquireFor(ctx, bytes); buf != nil {
		return newStripe(buf, a.room), nil
	}
	waiting, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watch := flow.NewWatchdog(a.store.memoryGrants.Load, func() { cancel(disk.ErrBusy) })
	watch.Arm(a.store.memoryWait)
	defer watch.Disarm()
	buf, err := a.store.buffers.Acquire(waiting, bytes)
	if err != nil {
		<-a.room
		return nil, fmt.Errorf("%w: %w", context.Cause(waiting), err)
	}
	a.store.memoryGrants.Add(1)
	return newStripe(buf, a.room), nil
}

// fill reads until the stripe has so many bytes or the source has ended. If that takes long while others wait for
// memory, it ends early and returns slow: then the stripe has to be written as it is.
func (a *appender) fill(st *stripe, bytes int) (slow bool, err error) {
	if len(a.unread) > 0 {
		taken := copy(st.buf.Data[st.filled:bytes], a.unread)
		st.filled += taken
		if a.unread = a.unread[taken:]; len(a.unread) > 0 {
			return false, nil
		}
		a.unread = nil
		a.ended = a.intake.exhausted()
	}
	for st.filled < bytes && !a.ended && !slow {
		if a.intake.from == a.intake.to {
			slow, err = a.readMore(st, bytes)
		}
		if err != nil {
			return false, err
		}
		st.filled += a.intake.take(st.buf.Data[st.filled:bytes])
		a.ended = a.intake.exhausted()
	}
	return slow, nil
}

// readMore reads once. Reading straight into the stripe saves a copy but can't be interrupted, so directReads bounds the
// memory that such reads hold. Other reads go into the intake, and return slow if they keep others waiting for memory.
func (a *appender) readMore(st *stripe, bytes int) (slow bool, err error) {
	direct := a.store.directReads
	if !a.intake.reading && direct.TryAcquire(st.buf.Charge) {
		defer direct.Release(st.buf.Charge)
		n, err := a.intake.source.Read(st.buf.Data[st.filled:bytes])
		st.filled += n
		return false, a.intake.handleRead(intakeResult{n, err})
	}
	a.intake.begin()
	select {
	case read := <-a.intake.results:
		return false, a.intake.finishRead(read)
	default:
	}
	timer := time.NewTimer(time.Until(st.acquired.Add(a.store.patience)))
	defer timer.Stop()
	for {
		select {
		case read := <-a.intake.results:
			return false, a.intake.finishRead(read)
		case <-timer.C:
			if a.store.buffers.Awaited() {
				return true, nil
			}
			timer.Reset(patiencePoll)
		}
	}
}
