package blobstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/blobstore/link"
	"github.com/atollregistry/atoll/blobstore/upkeep"
	"github.com/atollregistry/atoll/proto"
)

// cutOffWait is how long to wait for the tasks of a cancelled batch. They end soon, unless a disk hangs.
const cutOffWait = time.Second

// Repair carries out tasks on this node, as many at once as the cluster's settings allow, and records the results. It
// returns an error for each task, nil for successful ones, or ErrClosed or ErrInvalid if it did nothing. When ctx ends
// it returns, with ErrDisk if it had to leave tasks behind that hang in a disk.
//
// A shard is durable before it is recorded. A crash in between leaves a file that no record names: the sweep deletes
// it, or a later task finds and uses it.
func (s *Store) Repair(ctx context.Context, tasks []*proto.RepairTask) ([]error, error) {
	if len(tasks) > upkeep.MaxRepairTasks {
		return nil, fmt.Errorf("%d repair tasks at once, more than %d: %w", len(tasks), upkeep.MaxRepairTasks, layout.ErrInvalid)
	}
	if !slices.ContainsFunc(s.cluster.Nodes(), func(n layout.NodeInfo) bool { return n.ID == s.cluster.Self() }) {
		return nil, fmt.Errorf("node %s holds no shards, since it is a witness or no member: %w", s.cluster.Self(), layout.ErrInvalid)
	}
	working, end, err := s.begin(ctx)
	if err != nil {
		return nil, err
	}
	batch := make(chan []error, 1)
	go func() { // ends with working, or when the disk answers; Close waits for it
		defer end()
		batch <- s.repairAll(working, tasks)
	}()
	select {
	case errs := <-batch:
		return errs, nil
	case <-working.Done():
	}
	timer := time.NewTimer(cutOffWait)
	defer timer.Stop()
	select {
	case errs := <-batch:
		return errs, nil
	case <-timer.C:
		return nil, fmt.Errorf("carry out %d repair tasks: some had not ended %s after they were cancelled: %w", len(tasks), cutOffWait, disk.ErrDisk)
	}
}

// repairAll carries out tasks and returns an error for each.
func (s *Store) repairAll(ctx context.Context, tasks []*proto.RepairTask) []error {
	errs := make([]error, len(tasks))
	moves := &moveBatch{catalog: s.catalog, recorded: time.Now()}
	settled := s.sweeps.Expect(tasks)
	var group errgroup.Group
	group.SetLimit(int(max(1, s.catalog.LocalSettings().GetRepairConcurrency())))
	for i, task := range tasks {
		group.Go(func() error {
			if errs[i] = ctx.Err(); errs[i] == nil {
				errs[i] = s.repairOne(ctx, task, moves)
			}
			return nil
		})
	}
	_ = group.Wait() // The errors are in errs.
	if err := moves.record(ctx); err != nil {
		for i, task := range tasks {
			if !task.GetReencode() && errs[i] == nil {
				errs[i] = err
			}
		}
	}
	if !moves.inDoubt.Load() {
		settled()
	}
	return errs
}

// repairOne carries out a task. The batch records moves of shards.
func (s *Store) repairOne(ctx context.Context, task *proto.RepairTask, moves *moveBatch) error {
	extent, number := task.GetExtent(), int(task.GetShardNumber())
	if task.GetReencode() {
		return s.replaceExtent(ctx, task)
	}
	era := s.catalog.Era() // must come before the sweep can see the shard's file
	if err := s.rebuildShard(ctx, extent, number); err != nil {
		return err
	}
	return moves.add(ctx, &proto.ShardMove{
		ExtentId: extent.GetId(), ShardNumber: uint32(number), From: extent.GetHolders()[number], To: s.cluster.Self(), Era: era,
	})
}

// replaceExtent stores an extent again as the leader has planned and reserved space for it, and records the result. It fails with
// ErrInsufficientNodes if that gains nothing: the leader may reach nodes that this one does not, and would otherwise request it again
// and again.
func (s *Store) replaceExtent(ctx context.Context, task *proto.RepairTask) error {
	extent, holders := task.GetExtent(), task.GetHolders()
	l, err := layout.Of(extent)
	if err != nil {
		return err
	}
	v := layout.NewSurvey(s.rules(), s.nodes())
	plan := extentPlan{key: string(extent.GetId()), small: v.Rules.IsSmall(l), parity: l.Parity, patient: true}
	if plan.small && l.Cell > s.cfg.CellBytes {
		plan.copyBytes = l.Cell
	}
	plan.layout = &proto.Layout{
		DataShards:   task.GetLayout().GetDataShards(),
		ParityShards: task.GetLayout().GetParityShards(),
		CellBytes:    uint32(s.cfg.CellBytes), // The cells are those of this node's buffers.
	}
	for _, n := range v.Nodes {
		if !slices.Contains(holders, n.ID) {
			plan.full = append(plan.full, n.ID)
		}
	}
	if len(v.Condition(extent, l).Lost) == 0 {
		placed, err := s.place(plan)
		if err != nil {
			return fmt.Errorf("store extent %x again: %w", extent.GetId(), err)
		}
		fresh := &proto.Layout{DataShards: uint32(placed.layout.Data), ParityShards: uint32(placed.layout.Parity)}
		if !v.Gains(extent, l, &proto.Extent{Layout: fresh, Holders: placed.nodes}) {
			return noGain(extent, fresh)
		}
	}
	extents, err := s.reencode(ctx, extent, plan)
	if err != nil {
		return err
	}
	for _, e := range extents { // A node may have failed during the write.
		if !v.Gains(extent, l, e) {
			return noGain(extent, e.GetLayout())
		}
	}
	if err := s.catalog.ReplaceExtent(ctx, extent.GetId(), extents); err != nil {
		return fmt.Errorf("record the replacement of extent %x: %w", extent.GetId(), err)
	}
	return nil
}

func noGain(extent *proto.Extent, fresh *proto.Layout) error {
	old := extent.GetLayout()
	return fmt.Errorf("extent %x has all shards as %d+%d, and the nodes that this one reaches allow no more than %d+%d: %w", extent.GetId(),
		old.GetDataShards(), old.GetParityShards(), fresh.GetDataShards(), fresh.GetParityShards(), layout.ErrInsufficientNodes)
}

// movesAtOnce is how many moves one command records: enough to make small shards cheap, and few enough that little has
// to be repeated if the node dies.
const movesAtOnce = 100

// movesInterval is the time after which fewer moves are recorded, since a shard protects nothing without its record.
const movesInterval = 2 * time.Second

// moveBatch collects moves and records them together.
type moveBatch struct {
	catalog upkeep.Catalog
	// inDoubt says that a command has failed, and may still be recorded.
	inDoubt atomic.Bool

	mu       sync.Mutex
	moves    []*proto.ShardMove
	recorded time.Time
}

// add adds a move, and records the collected ones if that is due. An error may be about other moves; later tasks
// will then find their shards intact.
func (b *moveBatch) add(ctx context.Context, move *proto.ShardMove) error {
	b.mu.Lock()
	b.moves = append(b.moves, move)
	due := len(b.moves) >= movesAtOnce || time.Since(b.recorded) >= movesInterval
	b.mu.Unlock()
	if !due {
		return nil
	}
	return b.record(ctx)
}

// record records the collected moves.
func (b *moveBatch) record(ctx context.Context) error {
	b.mu.Lock()
	moves := b.moves
	b.moves = nil
	b.recorded = time.Now()
	b.mu.Unlock()
	if len(moves) == 0 {
		return nil
	}
	if _, err := b.catalog.MoveShards(ctx, moves); err != nil {
		b.inDoubt.Store(true)
		return fmt.Errorf("record %d shards: %w", len(moves), err)
	}
	return nil
}

// repair is Repair for requests from other nodes.
func (s *Store) repair(ctx context.Context, request *proto.RepairRequest) (*proto.RepairResponse, error) {
	errs, err := s.Repair(ctx, request.GetTasks())
	if err != nil {
		return nil, err
	}
	answer := &proto.RepairResponse{Errors: make([]string, len(errs))}
	for i, err := range errs {
		if err != nil {
			answer.Errors[i] = err.Error()
		}
	}
	return answer, nil
}

// repairOn makes a node carry out tasks. It returns an error for each.
func (s *Store) repairOn(ctx context.Context, node string, tasks []*proto.RepairTask) ([]error, error) {
	if node == s.cluster.Self() {
		return s.Repair(ctx, tasks)
	}
	conn, err := s.connTo(node)
	if err != nil {
		return nil, err
	}
	answer, err := proto.NewShardsClient(conn).Repair(ctx, &proto.RepairRequest{Tasks: tasks})
	if err != nil {
		return nil, link.FromStatus(err)
	}
	if len(answer.GetErrors()) != len(tasks) {
		return nil, fmt.Errorf("%d answers to %d tasks: %w", len(answer.GetErrors()), len(tasks), layout.ErrInvalid)
	}
	errs := make([]error, len(tasks))
	for i, text := range answer.GetErrors() {
		if text != "" {
			errs[i] = errors.New(text)
		}
	}
	return errs, nil
}
