package consensus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

// clientPause is how long a client of a workload rests between two writes, and between two reads.
const clientPause = 150 * time.Millisecond

// workload writes and reads through each running node, and remembers the answers.
type workload struct {
	t testing.TB
	// stops has a function for each node that ends its client.
	stops map[string]func()
	keys  atomic.Int64
	// checkedReads counts the reads that were compared with an acknowledged write.
	checkedReads atomic.Int64

	mu           sync.Mutex // guards what follows
	writes       []clientWrite
	acknowledged string // the last key that was
}

// clientWrite is one proposal, of a key that no other has.
type clientWrite struct {
	node, key string
	began     time.Time
	err       error
}

func startWorkload(c *cluster) *workload {
	w := &workload{t: c.t, stops: make(map[string]func())}
	for _, node := range c.nodes {
		w.startClient(node)
	}
	c.t.Cleanup(w.stop)
	return w
}

func (w *workload) startClient(node *testNode) {
	ctx, cancel := context.WithCancel(w.t.Context())
	var running sync.WaitGroup
	for _, request := range []func(context.Context, *testNode){w.write, w.read} {
		running.Go(func() {
			for loop.Sleep(ctx, clientPause) == nil {
				request(ctx, node)
			}
		})
	}
	w.stops[node.id] = func() {
		cancel()
		running.Wait()
	}
}

func (w *workload) stopClient(id string) { w.stops[id]() }

func (w *workload) stop() {
	for id := range w.stops {
		w.stopClient(id)
	}
}

func (w *workload) write(ctx context.Context, node *testNode) {
	write := clientWrite{node: node.id, key: fmt.Sprint("k", w.keys.Add(1)), began: time.Now()}
	_, _, write.err = node.Propose(ctx, []byte("add "+write.key))
	w.mu.Lock()
	defer w.mu.Unlock()
	w.writes = append(w.writes, write)
	if write.err == nil {
		w.acknowledged = write.key
	}
}

// read checks that a linearizable read sees the last write that was acknowledged before it.
func (w *workload) read(ctx context.Context, node *testNode) {
	w.mu.Lock()
	key := w.acknowledged
	w.mu.Unlock()
	if key == "" || node.ReadIndex(ctx) != nil {
		return
	}
	w.checkedReads.Add(1)
	if node.machine.count(key) == 0 {
		w.t.Errorf("a read on %s misses %s, which was acknowledged before", node.id, key)
	}
}

func (w *workload) hasWrittenSince(since time.Time, nodes []string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.writes, func(write clientWrite) bool {
		return write.err == nil && !write.began.Before(since) && slices.Contains(nodes, write.node)
	})
}

// checkWrites compares the answers of a stopped workload with a node's state.
func (w *workload) checkWrites(node *testNode) {
	for _, write := range w.writes {
		applied := node.machine.count(write.key)
		switch {
		case applied > 1:
			w.t.Errorf("%s was applied %d times", write.key, applied)
		case applied == 0 && write.err == nil:
			w.t.Errorf("%s is lost, though %s has acknowledged it", write.key, write.node)
		case applied == 1 && write.err != nil && !errors.Is(write.err, ErrOutcomeUnknown):
			w.t.Errorf("%s was applied, though %s has refused it: %v", write.key, write.node, write.err)
		}
	}
}
