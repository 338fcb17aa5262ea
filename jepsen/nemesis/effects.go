package nemesis

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/atollregistry/atoll/jepsen/cluster"
	"github.com/atollregistry/atoll/jepsen/history"
	"github.com/atollregistry/atoll/jepsen/netlab"
)

const (
	// lookTimeout bounds a look at the effect of a fault.
	lookTimeout = 15 * time.Second
	// maxWords bounds the part of a node's last message that is recorded, in bytes.
	maxWords = 200
)

// fault is a fault in progress, and its visible effects so far.
type fault struct {
	field        *Field
	kind, target string
	close        func(effects ...string)

	mu   sync.Mutex // guards seen
	seen []string
}

// begin records the beginning of a fault. The caller reports effects by saw, and calls end.
func (f *Field) begin(kind string, nodes ...*cluster.Node) *fault {
	return f.beginOn(kind, strings.Join(cluster.NamesOf(nodes), ","))
}

// beginOn is begin for a target that need not be a node.
func (f *Field) beginOn(kind, target string) *fault {
	f.Log("%s of %s", kind, target)
	return &fault{field: f, kind: kind, target: target, close: f.History.BeginFault(kind, target)}
}

// saw records an effect.
func (t *fault) saw(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.seen = append(t.seen, fmt.Sprintf(format, args...))
}

// end records that the fault is healed, and its effects.
func (t *fault) end() {
	t.mu.Lock()
	defer t.mu.Unlock()
	effect := history.NoEffect
	if len(t.seen) > 0 {
		effect = strings.Join(t.seen, "; ")
	}
	t.close(effect)
	t.field.Log("effect of %s of %s: %s", t.kind, t.target, effect)
}

// view returns the status as a ready node sees it that is none of but. It waits for such a node, even after the end of ctx, and
// returns nil if there is none.
func (f *Field) view(ctx context.Context, but ...*cluster.Node) *cluster.Status {
	var status *cluster.Status
	ctx = context.WithoutCancel(ctx)
	err := f.Cluster.Eventually(ctx, lookTimeout, "a node tells its status", func() (err error) {
		status, err = f.Cluster.View(ctx, but...)
		return err
	})
	if err != nil {
		f.Log("%v", err)
		return nil
	}
	return status
}

// identities returns the ids of some nodes' data by name, as others see them.
func (f *Field) identities(ctx context.Context, nodes ...*cluster.Node) map[string]string {
	found := make(map[string]string)
	status := f.view(ctx, nodes...)
	if status == nil {
		return found
	}
	for _, n := range nodes {
		if told := status.Find(n.Name); told != nil {
			found[n.Name] = told.UUID
		}
	}
	return found
}

// sawNew reports nodes with a new id, which have lost their data.
func (t *fault) sawNew(before, after map[string]string) {
	for name, id := range after {
		if old := before[name]; old != "" && old != id {
			t.saw("%s was %s and is %s", name, old, id)
		}
	}
}

// pids returns the process ids of nodes, for sawGone.
func pids(nodes []*cluster.Node) []int {
	found := make([]int, len(nodes))
	for i, n := range nodes {
		found[i] = n.Pid()
	}
	return found
}

// sawGone reports processes that have ended.
func (t *fault) sawGone(before []int, nodes []*cluster.Node) {
	for i, n := range nodes {
		if before[i] != 0 && n.Pid() != before[i] {
			t.saw("process %d of %s is gone", before[i], n.Name)
		}
	}
}

// ends returns how often a node has ended by itself, for sawEnd.
func ends(n *cluster.Node) int { return len(n.Exits()) }

// sawEnd reports how a node has ended since then, and returns whether it has.
func (t *fault) sawEnd(n *cluster.Node, before int) bool {
	exits := n.Exits()
	if len(exits) <= before {
		return false
	}
	t.saw("%s ended %d times: %s", n.Name, len(exits)-before, lastWords(exits[before].Tail))
	return true
}

// awaitLog waits until a node has logged some phrases in this order, since its log had a size, and reports those messages.
func (t *fault) awaitLog(ctx context.Context, n *cluster.Node, size int64, phrases ...string) error {
	return t.field.Cluster.Eventually(ctx, recoverTimeout, fmt.Sprintf("%s logs %q", n.Name, phrases), func() error {
		found := linesWith(n.LogFrom(size), phrases)
		if len(found) < len(phrases) {
			return fmt.Errorf("%q is missing", phrases[len(found)])
		}
		for _, line := range found {
			t.saw("%s says: %s", n.Name, lastWords(line))
		}
		return nil
	})
}

// linesWith returns the first line with the first phrase, the next line after it with the second phrase, and so on.
func linesWith(log string, phrases []string) (found []string) {
	for line := range strings.Lines(log) {
		if len(found) < len(phrases) && strings.Contains(line, phrases[len(found)]) {
			found = append(found, line)
		}
	}
	return found
}

// lastWords returns the beginning of the last message in a log. A message that is not JSON may have several lines.
func lastWords(tail string) string {
	lines := strings.Split(strings.TrimSpace(tail), "\n")
	first := len(lines) - 1
	for first > 0 && !strings.HasPrefix(lines[first], "{") && !strings.HasPrefix(lines[first-1], "{") {
		first--
	}
	words := strings.TrimSpace(lines[first])
	var line struct{ Error, Message string }
	if json.Unmarshal([]byte(words), &line) == nil && line.Error+line.Message != "" {
		words = strings.TrimSuffix(strings.TrimPrefix(line.Message+": "+line.Error, ": "), ": ")
	}
	if len(words) > maxWords {
		words = strings.ToValidUTF8(words[:maxWords], "") + "..."
	}
	return words
}

// sawPackets reports packets that were dropped, delayed or duplicated since then.
func (t *fault) sawPackets(before map[netlab.Pair]netlab.Counters) {
	if words := packets(before, t.field.Network.Counters()); words != "" {
		t.saw("%s", words)
	}
}

// packets describes the packets that were dropped, delayed or duplicated between two counts.
func packets(before, after map[netlab.Pair]netlab.Counters) string {
	var dropped, delayed, duplicated int64
	for pair, now := range after {
		dropped += now.Dropped - before[pair].Dropped
		delayed += now.Delayed - before[pair].Delayed
		duplicated += now.Duplicated - before[pair].Duplicated
	}
	var words []string
	for _, one := range []struct {
		count int64
		word  string
	}{{dropped, "dropped"}, {delayed, "delayed"}, {duplicated, "doubled"}} {
		if one.count > 0 {
			words = append(words, fmt.Sprintf("%d packets %s", one.count, one.word))
		}
	}
	return strings.Join(words, ", ")
}
