package blobstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/loop"
)

// maxFetches bounds the groups that a store fetches at once. More would not make the nodes faster, and each group is in
// memory twice: here, and on the node that sends it.
const maxFetches = 32

// maxRebuilds bounds the groups being rebuilt at once with memory outside of the budget.
const maxRebuilds = 16

// groupFetch fetches the shards of one group: first the wanted ones, and, if one of them fails, is late or is not
// reliable, as many others as it takes to rebuild it. Only one goroutine uses it.
type groupFetch struct {
	*group
	shards  []shardFetch
	results chan shardResult // has room for all shards
	spares  []int            // shards not requested yet, best first
	// rebuilding is set while it holds a place in Store.rebuilds.
	rebuilding bool
}

type fetchState int

const (
	fetchIdle    fetchState = iota // not requested
	fetchRunning                   // requested
	fetchLate                      // requested, but so slow that a spare is requested too
	fetchGood                      // here, and verified
	fetchFailed
)

// shardFetch is the fetch of one shard's run. Each shard is requested once, unless its holder could not be reached and
// there is no other.
type shardFetch struct {
	state fetchState
	err   error // the last one, after a failure
	// away means that the holder could not be reached.
	away   bool
	buf    []byte
	memory *readMemory
	read   *shardRead
	// release drops the read's own reference to the memory, once.
	release func()
	// moved is the read's progress at the last look, and still how long it has not changed.
	moved uint64
	still time.Duration
}

type shardResult struct {
	number int
	err    error
}

// fetch fills the group and closes done. It returns when the bytes are here or can't be had, or when ctx ends. Hanging
// reads are left behind with their memory.
func (g *group) fetch(ctx context.Context) {
	defer close(g.done)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	places := g.store.fetches
	if g.source.repairs {
		places = g.store.repairFetches
	}
	select {
	case places <- struct{}{}:
		defer func() { <-places }()
	case <-ctx.Done():
		g.err = context.Cause(ctx)
		return
	}
	g.err = g.fetchSpan(ctx)
	if g.stripes > 1 && errors.Is(g.err, layout.ErrTooFewShards) && errors.Is(g.err, layout.ErrChecksum) {
		g.err = g.fetchStripes(ctx)
	}
	if g.err == nil && g.overdrawn {
		g.spill(ctx)
	}
}

// fetchSpan fetches the whole group at once.
func (g *group) fetchSpan(ctx context.Context) error {
	if g.memory == nil {
		g.memory = g.store.overdrawReadMemory(g.memoryBytes(g.source.layout))
	}
	shards := g.source.layout.Shards()
	f := &groupFetch{group: g, shards: make([]shardFetch, shards), results: make(chan shardResult, shards)}
	defer f.end()
	if err := f.gather(ctx); err != nil {
		return err
	}
	return f.finish()
}

// fetchStripes fetches the group stripe by stripe: if shards have corrupt cells in different stripes, no k of them may
// be good for the whole group, but some may be for each stripe.
func (g *group) fetchStripes(ctx context.Context) error {
	left := g.bytes
	for i := range g.stripes {
		sp := g.span
		sp.first, sp.stripes = g.first+i, 1
		sp.bytes = min(left, (sp.lastShard-sp.firstShard+1)*g.source.layout.CellBytes(sp.first))
		left -= sp.bytes
		one := &group{span: sp, store: g.store, source: g.source, offset: g.offset}
		err := one.fetchSpan(ctx)
		g.pieces, g.kept = append(g.pieces, one.pieces...), append(append(g.kept, one.memory), one.kept...)
		if err != nil {
			return err
		}
	}
	return nil
}

// gather requests shards until enough are here. Error: ErrTooFewShards.
func (f *groupFetch) gather(ctx context.Context) error {
	first, spares := f.source.choose(f.firstShard, f.lastShard)
	f.spares = spares
	for _, number := range first {
		if err := f.startRead(ctx, number); err != nil {
			return err
		}
	}
	var stranded time.Time // when no read was left for the first time
	hedge := time.NewTicker(f.store.cfg.HedgeDelay)
	defer hedge.Stop()
	for !f.complete() {
		if err := f.startSpares(ctx); err != nil {
			return err
		}
		if f.count(fetchRunning)+f.count(fetchLate) == 0 {
			stranded = cmp.Or(stranded, time.Now())
			if err := f.retryUnreachable(ctx, stranded); err != nil {
				return err
			}
		}
		select {
		case result := <-f.results:
			f.settle(ctx, result)
		case <-hedge.C:
			f.noteLate()
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// Limits of the wait for unreachable holders when there are no others.
const (
	reconnectWait  = 3 * time.Second
	reconnectPause = 100 * time.Millisecond
)

var errNoHolder = errors.New("the others are on no node")

// retryUnreachable requests shards again from holders that could not be reached: a node that has just restarted may not
// be connected yet, and the read fails without it. It fails with ErrTooFewShards if that can't help, or has not for
// long enough.
func (f *groupFetch) retryUnreachable(ctx context.Context, began time.Time) error {
	var away []int
	var errs []error
	for number := range f.shards {
		if shard := &f.shards[number]; shard.state == fetchFailed {
			errs = append(errs, shard.err)
			if shard.away {
				away = append(away, number)
			}
		}
	}
	wait := f.store.reconnectWait
	if f.source.hasty {
		wait = 0
	}
	if f.count(fetchGood)+len(away) < f.source.layout.Data || time.Since(began) > wait {
		reason := cmp.Or(errors.Join(errs...), errNoHolder)
		return fmt.Errorf("%d of %d shards: %w: %w", f.count(fetchGood), f.source.layout.Data, layout.ErrTooFewShards, reason)
	}
	if err := loop.Sleep(ctx, reconnectPause); err != nil {
		return err
	}
	for _, number := range away {
		f.shards[number].memory.release()
		f.shards[number].memory = nil
		if err := f.startRead(ctx, number); err != nil {
			return err
		}
	}
	return nil
}

// complete reports whether the wanted shards are here, or enough to rebuild them.
func (f *groupFetch) complete() bool {
	return f.count(fetchGood) >= f.source.layout.Data || !f.source.layout.Mirrored() && f.allWantedIn(fetchGood)
}

// allWantedIn reports whether all wanted shards are in one of these states.
func (f *groupFetch) allWantedIn(states ...fetchState) bool {
	for number := f.firstShard; number <= f.lastShard; number++ {
		in := false
		for _, state := range states {
			in = in || f.shards[number].state == state
		}
		if !in {
			return false
		}
	}
	return true
}

func (f *groupFetch) count(state fetchState) int {
	n := 0
	for i := range f.shards {
		if f.shards[i].state == state {
			n++
		}
	}
	return n
}

// startSpares requests more shards if the ones requested so far may not be enough.
func (f *groupFetch) startSpares(ctx context.Context) error {
	if !f.source.layout.Mirrored() && f.allWantedIn(fetchGood, fetchRunning) {
		return nil
	}
	for f.count(fetchGood)+f.count(fetchRunning) < f.source.layout.Data && len(f.spares) > 0 {
		next := f.spares[0]
		f.spares = f.spares[1:]
		if err := f.startRead(ctx, next); err != nil {
			return err
		}
	}
	return nil
}

// startRead starts to read a shard. It fails only when ctx ends.
func (f *groupFetch) startRead(ctx context.Context, number int) error {
	run, shard := f.run(number), &f.shards[number]
	if number >= f.firstShard && number <= f.lastShard {
		shard.buf, shard.memory = f.room(number), f.memory
		shard.memory.retain()
	} else {
		memory, err := f.spareMemory(ctx, run.Bytes())
		if err != nil {
			return err
		}
		shard.buf, shard.memory = memory.buf.Data, memory
	}
	read := f.store.hedges.begin(f.source.holders[number], run.Bytes())
	shard.state = fetchRunning
	shard.read = read
	shard.still = 0
	shard.memory.retain()
	shard.release = sync.OnceFunc(shard.memory.release)
	buf, release := shard.buf, shard.release
	f.store.goWork(func() { // ends with ctx, or when the disk answers
		paced := f.source.repairs && read.node != f.store.cluster.Self()
		if paced {
			f.store.pace.beginRead()
		}
		err := f.store.readRun(ctx, read.node, run, buf, &read.progress)
		if paced {
			f.store.pace.endRead(len(buf), err)
		}
		f.store.hedges.end(read, err == nil)
		release()
		f.results <- shardResult{number: number, err: err}
	})
	return nil
}

// spareMemory returns memory for a shard that helps to rebuild another. Outside of the budget, maxRebuilds bounds it;
// whoever waits for a place waits for reads, never for a client.
func (f *groupFetch) spareMemory(ctx context.Context, bytes int) (*readMemory, error) {
	if memory := f.store.tryReadMemory(bytes); memory != nil {
		return memory, nil
	}
	if !f.rebuilding {
		select {
		case f.store.rebuilds <- struct{}{}:
			f.rebuilding = true
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	return f.store.overdrawReadMemory(bytes), nil
}

func (f *groupFetch) settle(ctx context.Context, result shardResult) {
	shard := &f.shards[result.number]
	switch {
	case result.err == nil:
		shard.state = fetchGood
	case ctx.Err() == nil && shard.state != fetchFailed:
		f.fail(result.number, result.err)
	}
}

func (f *groupFetch) fail(number int, err error) {
	shard := &f.shards[number]
	err = fmt.Errorf("shard %d on node %s: %w", number, f.source.holders[number], err)
	if !shard.away { // otherwise this was done before
		f.store.noteFailure(f.source, number, err)
	}
	shard.state, shard.err, shard.away = fetchFailed, err, status.Code(err) == codes.Unavailable
}

// finish rebuilds missing shards and arranges the wanted bytes.
func (f *groupFetch) finish() error {
	l := f.source.layout
	runs, wanted := make([][]byte, l.Shards()), make([]bool, l.Shards())
	var whole *shardFetch
	for number := range f.shards {
		if shard := &f.shards[number]; shard.state == fetchGood {
			runs[number], whole = shard.buf, shard
		}
	}
	if l.Mirrored() {
		whole.memory.retain()
		f.kept = append(f.kept, whole.memory)
		runs[f.firstShard] = whole.buf
		f.arrange(runs)
		return nil
	}
	for number := f.firstShard; number <= f.lastShard; number++ {
		if runs[number] == nil {
			wanted[number] = true
			runs[number] = f.rebuildRoom(number)
		}
	}
	for i := range f.stripes {
		if err := f.rebuild(i, runs, wanted); err != nil {
			return err
		}
	}
	f.arrange(runs)
	return nil
}

// rebuildRoom returns memory for a shard to rebuild: its own, unless a late read may still write there.
func (f *groupFetch) rebuildRoom(number int) []byte {
	if f.shards[number].state == fetchIdle {
		return f.room(number)
	}
	size := f.run(number).Bytes()
	memory := f.store.tryReadMemory(size)
	if memory == nil {
		memory = f.store.overdrawReadMemory(size)
	}
	f.kept = append(f.kept, memory)
	return memory.buf.Data
}

// rebuild rebuilds the wanted cells of the group's i-th stripe.
func (f *groupFetch) rebuild(i int, runs [][]byte, wanted []bool) error {
	cells, missing := make([][]byte, len(runs)), false
	for number, run := range runs {
		if run == nil {
			continue
		}
		cells[number] = f.run(number).Cell(run, i)
		if wanted[number] {
			missing = true
			cells[number] = cells[number][:0]
		}
	}
	if !missing {
		return nil
	}
	return f.store.erasure.Reconstruct(f.source.layout, cells, wanted)
}

// end releases what only the fetch needed. A read of this node's disks can't be cancelled, so it gives its share of the budget back.
func (f *groupFetch) end() {
	for i := range f.shards {
		shard := &f.shards[i]
		if shard.memory == nil {
			continue
		}
		if shard.state != fetchGood && shard.read.node == f.store.cluster.Self() {
			shard.memory.tainted.Store(true)
			shard.release()
		}
		shard.memory.release()
	}
	if f.rebuilding {
		<-f.store.rebuilds
	}
}
