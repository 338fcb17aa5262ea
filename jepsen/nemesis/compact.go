package nemesis

import (
	"context"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/atollregistry/atoll/jepsen/cluster"
)

const (
	// copyPoll is the pause between two looks for a compaction's copy. A small state is compacted in a moment.
	copyPoll = time.Millisecond
	// maxKillDelay spreads kills over the copy, the swap and the first writes after it.
	maxKillDelay = 300 * time.Millisecond
)

// compact has all nodes compact their state twice, and kills one of them during the second time.
func compact(ctx context.Context, f *Field) error {
	able := f.dataNodes(len(f.Cluster.Members()))
	if len(able) == 0 {
		return nil
	}
	asked, victim := able[0], able[len(able)-1]
	t := f.begin("compact", able...)
	defer t.end()
	t.compactThrough(ctx, asked)

	var command sync.WaitGroup
	defer command.Wait()
	running, ended := context.WithCancel(ctx)
	defer ended()
	command.Go(func() {
		defer ended()
		t.compactThrough(ctx, asked)
	})
	for !hasStateCopy(victim) {
		if !f.hold(running, copyPoll, copyPoll) {
			return nil
		}
	}
	f.hold(ctx, 0, f.between(0, maxKillDelay))
	restart, err := f.takeDown(victim)
	if err != nil {
		return err
	}
	if hasStateCopy(victim) {
		t.saw("%s has left an unfinished copy", victim.Name)
	}
	f.last(ctx, time.Second, 4*time.Second)
	return restart()
}

// compactThrough runs the command, which fails if any node is away.
func (t *fault) compactThrough(ctx context.Context, n *cluster.Node) {
	out, err := n.Command(context.WithoutCancel(ctx), "gc", "--compact")
	if err != nil {
		t.field.Log("%v", err)
	}
	if count := strings.Count(out, "compacted the state"); count > 0 {
		t.saw("%d nodes have compacted their state", count)
	}
}

// hasStateCopy reports whether there is an unfinished copy beside a node's state.
func hasStateCopy(n *cluster.Node) bool {
	copies, _ := filepath.Glob(filepath.Join(n.Folders[0], statePath) + ".new*")
	return len(copies) > 0
}
