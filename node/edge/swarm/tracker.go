package swarm

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/node/edge/chain"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

// In a roll-out, many edges want the same blob at once, and the cluster can't send a copy to each in good time. So the
// edges of one group and site that fetch or have a blob, its swarm, pass it along in chains. Each needs a parent to
// read from, while edges come, go and fail. One node, the swarm's tracker, chooses the parents from the edges' reports.
//
// The invariant is that a tracker gives each edge one parent, which may be the cluster, and at most one child, and
// makes no cycle. Its choice affects only speed: an edge verifies all bytes by the cluster's signatures, and reads from
// the cluster if its parent or the tracker lets it down.
//
//  1. An edge's guide reports its offset and rate to any node: at the start, at intervals, and when its parent fails.
//     Store.offer reports a blob that the edge has whole.
//  2. Assign names the swarm, and relay passes the report to the first node that answers, in the order of rendezvous
//     hashing. So all nodes pick the same tracker for as long as they reach the same nodes.
//  3. There Answer calls chain.Swarm.Report, which has the rules. A newcomer gets a parent that is not behind it,
//     preferring one in its own rack, then one without a child, then one that is done (place). Without any, it reads
//     from the cluster until an edge that is not behind it is free (relieveCluster).
//  4. A parent that has failed its child (blame) or is too slow (review) leaves the chain, and the gap closes. Such a
//     parent then feeds no edge in good standing, and none at all if it has sent wrong bytes.
//  5. Assign adds a signed ticket that names the blob and both edges, without which the parent sends nothing.
//
// Swarms are only in the tracker's memory, so a change of the leader means nothing to them. If the tracker crashes or
// forgets a swarm, running streams go on, and the chain is learned again from the parent that each report names
// (resume). Edges that are done are unknown until they offer the blob again, so the cluster may send another copy. Two
// trackers can contradict each other for a while; an edge that gets nothing for that reason turns to the cluster.

const (
	// maxTracked bounds the members of all swarms on one node. Beyond it, the swarm that was quiet longest is forgotten.
	maxTracked = 100_000
	// maxFieldBytes bounds each text in a report.
	maxFieldBytes = 300
	// relayTimeout is how long a node waits for a swarm's tracker before it turns to the next.
	relayTimeout = 2 * time.Second
	// ticketLife is how long a ticket is valid. Each report brings a new one.
	ticketLife = time.Minute
)

// Tracker is a node's part in choosing parents.
type Tracker struct {
	rank func(key string) []string
	ask  func(ctx context.Context, node string, question []byte) ([]byte, error)

	mu      sync.Mutex // guards what follows
	swarms  *simplelru.LRU[string, *chain.Swarm]
	members int
}

// NewTracker returns a tracker. rank lists the nodes that answer, in the order in which they are responsible for a key.
// ask calls Answer on one of them.
func NewTracker(rank func(key string) []string, ask func(ctx context.Context, node string, question []byte) ([]byte, error)) *Tracker {
	t := &Tracker{rank: rank, ask: ask}
	t.swarms, _ = simplelru.NewLRU(maxTracked, func(_ string, s *chain.Swarm) { t.members -= s.Len() }) // The size is valid.
	return t
}

// relayed is a report on its way between nodes.
type relayed struct {
	Swarm  string       `json:"swarm"`
	Edge   string       `json:"edge"`
	Report chain.Report `json:"report"`
}

// Assign answers the report of an edge that has shown a grant for the blob, and belongs to its group in that epoch.
func (t *Tracker) Assign(ctx context.Context, signer *edgewire.Authority, edge edgewire.Edge, epoch uint64, b Blob, r chain.Report) (a Assignment, err error) {
	longest := max(len(r.Zone), len(r.Address), len(r.Parent.ID), len(r.Parent.Address), len(r.Fault))
	if _, _, err := net.SplitHostPort(r.Address); err != nil || longest > maxFieldBytes {
		return a, &api.Error{Status: http.StatusBadRequest, Code: "invalid", Message: fmt.Sprintf(
			"the edge's report is not valid: set --peer-address to HOST:PORT, and keep it and --zone within %d bytes", maxFieldBytes)}
	}
	site, _, _ := strings.Cut(r.Zone, "/")
	a, err = t.relay(ctx, relayed{edge.Group + " " + b.Digest + " " + site, edge.ID, r})
	if err == nil && a.Parent.ID != "" {
		a.Ticket, err = signer.Sign(purposeTicket, ticket{b, a.Parent.ID, edge.ID, epoch}, time.Now().Add(ticketLife))
	}
	return a, err
}

func (t *Tracker) relay(ctx context.Context, r relayed) (a Assignment, err error) {
	question, err := json.Marshal(r)
	if err != nil {
		return a, err
	}
	for _, node := range t.rank(r.Swarm) {
		var answer []byte
		asking, cancel := context.WithTimeout(ctx, relayTimeout)
		answer, err = t.ask(asking, node, question)
		cancel()
		if err == nil {
			err = json.Unmarshal(answer, &a)
			break
		}
	}
	return a, err
}

// Answer records a report that a node has relayed to this one.
func (t *Tracker) Answer(_ context.Context, question []byte) ([]byte, error) {
	var r relayed
	if err := json.Unmarshal(question, &r); err != nil {
		return nil, fmt.Errorf("read an edge's report: %w", err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	s, ok := t.swarms.Get(r.Swarm)
	if !ok {
		s = &chain.Swarm{}
		t.swarms.Add(r.Swarm, s)
	}
	before := s.Len()
	parent := s.Report(r.Edge, r.Report, time.Now())
	t.members += s.Len() - before
	for t.members > maxTracked {
		t.swarms.RemoveOldest()
	}
	return json.Marshal(Assignment{Parent: parent, IntervalMS: s.Interval().Milliseconds(), Position: s.Position(r.Edge)})
}
