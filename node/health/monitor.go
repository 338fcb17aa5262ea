package health

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node/cluster/peers"
	"github.com/atollregistry/atoll/node/cluster/transport"
	"github.com/atollregistry/atoll/node/health/clientpath"
	atoll "github.com/atollregistry/atoll/proto"
)

const (
	// judgeInterval is the time between two verdicts.
	judgeInterval = 500 * time.Millisecond
	// fullFor is how long a lane counts as full after it was so for most of a judgeInterval.
	fullFor = 3 * time.Second
	// unreadyAfter is how long a node may be isolated before it is not ready: as long as its requests wait for a quorum.
	unreadyAfter = 10 * time.Second
)

// Monitor watches this node's links and disks, and judges all nodes. Safe for concurrent use.
type Monitor struct {
	peers    *peers.Watcher
	pool     *transport.Pool
	replica  *consensus.Replica
	clients  *clientpath.Prober
	log      zerolog.Logger
	began    time.Time
	verdicts atomic.Pointer[map[string]verdict]

	mu      sync.Mutex // guards what follows
	traffic traffic
	disks   []*diskWatch
	// probed has the last probe of each node, by id.
	probed map[string]probeResult
}

// traffic is the load of this node's link.
type traffic struct {
	sampled        time.Time
	sent, received uint64
	bytesPerSecond uint64
	// fullBytesPerSecond is the most traffic in the period that ended at linkFull, when this node's own link was last the limit.
	fullBytesPerSecond uint64
	linkFull           time.Time
	// clientsFull is when the lane of clients was last full, and nodesFull the same for the lanes of nodes, by id.
	clientsFull time.Time
	nodesFull   map[string]time.Time
}

// New returns a monitor that finds no fault until Run. The pool must have a Pacer.
func New(watcher *peers.Watcher, pool *transport.Pool, replica *consensus.Replica, clients *clientpath.Prober, log zerolog.Logger) *Monitor {
	m := &Monitor{peers: watcher, pool: pool, replica: replica, clients: clients, log: log, began: time.Now(), probed: map[string]probeResult{}}
	m.traffic = traffic{sampled: m.began, nodesFull: map[string]time.Time{}}
	m.verdicts.Store(&map[string]verdict{})
	return m
}

// Run watches the links and these disks until ctx ends.
func (m *Monitor) Run(ctx context.Context, disks []*disk.Disk) error {
	var others sync.WaitGroup
	defer others.Wait()
	others.Go(func() { m.pool.Pacer.Run(ctx, m.queueDelay) })
	others.Go(func() { m.probeDoubtful(ctx) })
	reasons := func() diskReasons { return reasonsIn(*m.verdicts.Load(), m.peers.Self()) }
	for _, d := range disks {
		watch := &diskWatch{disk: d, log: m.log}
		m.mu.Lock()
		m.disks = append(m.disks, watch)
		m.mu.Unlock()
		others.Go(func() { watch.run(ctx, reasons) })
	}
	for loop.Poll(ctx, judgeInterval) == nil {
		m.pool.Pacer.Yield(!m.replica.IsLed())
		m.sampleTraffic()
		m.publish(judge(m.members()))
	}
	return nil
}

func (m *Monitor) publish(verdicts map[string]verdict) {
	former := *m.verdicts.Swap(&verdicts)
	for id, v := range verdicts {
		switch {
		case v.setAside && !former[id].setAside:
			m.log.Warn().Str("peer", v.name).Str("reason", v.explain()).Msg("node is set aside")
		case !v.setAside && former[id].setAside:
			m.log.Info().Str("peer", v.name).Msg("node is no longer set aside")
		}
		switch reason, before := v.clients.unserved(), former[id].clients.unserved(); {
		case reason != "" && before == "":
			m.log.Warn().Str("peer", v.name).Str("reason", reason).Msg("clients can't connect to node")
		case reason == "" && before != "" && v.clients.reached:
			m.log.Info().Str("peer", v.name).Msg("clients can connect to node again")
		}
	}
}

// members returns all members with their reports, sorted by name.
func (m *Monitor) members() (members []member) {
	votes := map[string]bool{}
	for _, seat := range m.replica.Status().Members {
		votes[seat.ID] = seat.Voter
	}
	for _, node := range m.peers.Members() {
		one := member{id: node.Id, name: node.Name, voter: votes[node.Id], links: m.peers.LinksOf(node.Id), running: math.MaxInt64}
		if stats, age, ok := m.peers.LastHeartbeat(node.Id); ok {
			one.running = time.Duration(stats.RunningMs)*time.Millisecond + age
		}
		if node.Id == m.peers.Self() {
			one.running = time.Since(m.began)
		}
		members = append(members, one)
	}
	slices.SortFunc(members, func(a, b member) int { return strings.Compare(a.name, b.name) })
	return members
}

func (m *Monitor) sampleTraffic() {
	sent, received := m.pool.Pacer.Totals()
	clients, lanes := m.pool.Pacer.TakeFull(judgeInterval / 2)
	nodes := m.peers.Members()
	m.mu.Lock()
	defer m.mu.Unlock()
	t := &m.traffic
	elapsed := time.Since(t.sampled)
	rate := float64(max(sent-t.sent, received-t.received)) / elapsed.Seconds()
	t.bytesPerSecond = max(uint64(rate), t.bytesPerSecond/2)
	t.sampled = time.Now()
	t.sent = sent
	t.received = received
	if clients {
		t.clientsFull = t.sampled
	}
	for _, node := range nodes {
		if lanes[node.Name] {
			t.nodesFull[node.Id] = t.sampled
		}
	}
	maps.DeleteFunc(t.nodesFull, func(_ string, full time.Time) bool { return time.Since(full) > fullFor })
	if clients || len(t.nodesFull) > 1 {
		if time.Since(t.linkFull) > fullFor {
			t.fullBytesPerSecond = 0
		}
		t.linkFull = t.sampled
		t.fullBytesPerSecond = max(t.fullBytesPerSecond, t.bytesPerSecond)
	}
}

// Report adds this node's load and the results of its probes to its report.
func (m *Monitor) Report(links *atoll.Links) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, watch := range m.disks {
		watch.report(links)
	}
	links.ClientPaths = m.clients.Report()
	links.Busy = time.Since(m.traffic.clientsFull) < fullFor
	links.BytesPerSecond = m.traffic.bytesPerSecond
	links.ClientBytesPerSecond = new(m.pool.Pacer.ClientLoad())
	links.Congested = slices.Collect(maps.Keys(m.traffic.nodesFull))
	links.Faults = map[string]*atoll.LinkFault{}
	for id, result := range m.probed {
		if result.fault != nil && time.Since(result.at) < faultLife {
			links.Faults[id] = result.fault
		}
	}
}

func (m *Monitor) verdictOn(id string) verdict { return (*m.verdicts.Load())[id] }

// IsSetAside reports whether work should avoid a node.
func (m *Monitor) IsSetAside(id string) bool { return m.verdictOn(id).setAside }

// WhySetAside is empty for a node that is not.
func (m *Monitor) WhySetAside(id string) string {
	if v := m.verdictOn(id); v.setAside {
		return v.explain()
	}
	return ""
}

// IsImpaired reports whether a node should not lead.
func (m *Monitor) IsImpaired(id string) bool {
	v := m.verdictOn(id)
	return v.setAside || v.isolatedFor >= failedAfter
}

// Unready returns why a balancer should send no clients to this node, which is in that zone; nil if it may. A slow node that is the
// only one of its zone keeps its clients, since they may be behind the same slow link. One that clients seem not to reach keeps
// them unless probes do reach another.
func (m *Monitor) Unready(zone string) error {
	v := m.verdictOn(m.peers.Self())
	serves := func(node *atoll.Node) bool { return !node.Witness && m.peers.ServesClients(node) }
	takesOver := func(node *atoll.Node) bool { return node.Zone == zone && serves(node) }
	isReached := func(node *atoll.Node) bool { return m.IsReached(node.Id) && serves(node) }
	switch {
	case v.isolatedFor >= unreadyAfter:
		return fmt.Errorf("no contact with a majority of the voters for %s", v.isolatedFor.Round(time.Second))
	case v.setAside && (!v.isSlow() || slices.ContainsFunc(m.peers.Members(), takesOver)):
		return fmt.Errorf("set aside, since %s", v.explain())
	case v.clients.unserved() != "" && v.clients.isConfirmed() && slices.ContainsFunc(m.peers.Members(), isReached):
		return fmt.Errorf("clients can't connect, since %s", v.clients.unserved())
	}
	return nil
}
