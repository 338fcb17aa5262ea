package clientpath

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/listener/certificate"
	"github.com/atollregistry/atoll/node/cluster/peers"
	atoll "github.com/atollregistry/atoll/proto"
)

const (
	// neighbours is how many nodes each node probes, so that the cost does not grow with the cluster.
	neighbours = 3
	// reportInterval is the time between two reports, and between two looks at what to probe.
	reportInterval = 500 * time.Millisecond
	// A path is tried every probeInterval, and every retryInterval while it is at fault.
	probeInterval = 8 * time.Second
	retryInterval = 2 * time.Second
	// failedAfter is how long all probes of a path must have failed. It is more than one probe may take.
	failedAfter = 5 * time.Second
	// resultLife is how long a result stands while all later probes are excused.
	resultLife = time.Minute
	// addressMemory is how long that of a floating address stands for a node that no longer holds it.
	addressMemory = time.Hour
	// maxFaultBytes bounds a text in a heartbeat.
	maxFaultBytes = 400
)

// Peers is what a Prober needs of peers.Watcher.
type Peers interface {
	Self() string
	LastHeartbeat(nodeID string) (stats *atoll.HeartbeatResponse, age time.Duration, ok bool)
}

// Prober tries the paths of a few other nodes. Safe for concurrent use.
type Prober struct {
	Peers   Peers
	Members func() []*atoll.Node
	// Own returns nil while this node expects no clients.
	Own        func() *Own
	Dial       dial.Func
	Experience *Experience
	// Now is the time by which certificates are judged.
	Now func() time.Time

	report atomic.Pointer[atoll.ClientPaths]

	mu      sync.Mutex // guards results
	results map[target]result
}

// target is a path to another node.
type target struct {
	node      string
	kind      atoll.ClientPath_Kind
	url, name string
	// sameZone says that the node is in this one's zone.
	sameZone bool
}

// class names the paths that should work from here if one of them does.
func (t target) class() string {
	return fmt.Sprintf("%s,same-zone=%t,ipv6=%t", t.kind, t.sameZone, strings.Contains(t.url, "["))
}

// result is the last conclusion about a path.
type result struct {
	// fault is empty if the path works.
	fault string
	at    time.Time
}

// Report returns this node's part of a heartbeat, which must not be changed; nil before Run.
func (p *Prober) Report() *atoll.ClientPaths { return p.report.Load() }

// Run probes until ctx ends.
func (p *Prober) Run(ctx context.Context) error {
	p.results = map[target]result{}
	var looked loop.Signal
	var workers sync.WaitGroup
	defer workers.Wait()
	workers.Go(func() { loop.ForEach(ctx, looked.Next, p.targets, p.watch) })
	for loop.Poll(ctx, reportInterval) == nil {
		looked.Raise()
		report := &atoll.ClientPaths{Tried: p.currentResults()}
		if own := p.Own(); own != nil {
			report.Own, report.CertificateFault = own.describe(p.Experience, p.Now())
			report.CertificateFault = shorten(report.CertificateFault)
		}
		p.report.Store(report)
		p.Experience.save()
	}
	return nil
}

func shorten(fault string) string {
	return strings.ToValidUTF8(brief.Text(fault, maxFaultBytes, "..."), "")
}

// pathsOf returns nil for a node that does not answer, or stops.
func (p *Prober) pathsOf(id string) *atoll.ClientPaths {
	stats, age, ok := p.Peers.LastHeartbeat(id)
	if !ok || age >= peers.HealthyFor || stats.Closing {
		return nil
	}
	return stats.Links.GetClientPaths()
}

// targets returns the paths of the nodes that follow this one in the order of zones and names.
func (p *Prober) targets() map[target]target {
	isSelf := func(n *atoll.Node) bool { return n.Id == p.Peers.Self() }
	ring := slices.DeleteFunc(slices.Clone(p.Members()), func(n *atoll.Node) bool { return !isSelf(n) && p.pathsOf(n.Id) == nil })
	slices.SortFunc(ring, func(a, b *atoll.Node) int { return cmp.Or(cmp.Compare(a.Zone, b.Zone), cmp.Compare(a.Name, b.Name)) })
	self := slices.IndexFunc(ring, isSelf)
	if self < 0 {
		return nil
	}
	targets := map[target]target{}
	for distance := 1; distance <= min(neighbours, len(ring)-1); distance++ {
		node := ring[(self+distance)%len(ring)]
		for _, path := range p.pathsOf(node.Id).GetOwn() {
			t := target{node: node.Id, kind: path.Kind, url: path.Url, name: path.Name, sameZone: node.Zone == ring[self].Zone}
			targets[t] = t
		}
	}
	return targets
}

// watch tries a path until ctx ends.
func (p *Prober) watch(ctx context.Context, t target) {
	var failingSince time.Time
	for {
		began := time.Now()
		pause := probeInterval
		switch err := p.try(ctx, t); {
		case err == nil:
			failingSince = time.Time{}
			p.conclude(t, "")
		case ctx.Err() != nil || p.isExcused(t, err):
			failingSince = time.Time{}
		default:
			failingSince = cmp.Or(failingSince, began)
			if time.Since(failingSince) >= failedAfter {
				p.conclude(t, shorten(explain(err)))
			}
			if p.Experience.has(t.class()) {
				pause = retryInterval
			}
		}
		if loop.Sleep(ctx, pause-time.Since(began)) != nil {
			return
		}
	}
}

// errRejected ends the text of a fault in a certificate.
var errRejected = errors.New("replace it, or use another name")

// try returns why a client would fail on a path.
func (p *Prober) try(ctx context.Context, t target) error {
	shown, err := probe(ctx, p.Dial, t)
	if err != nil {
		return err
	}
	p.Experience.add(t.class())
	if len(shown) == 0 {
		return nil
	}
	var chain [][]byte
	for _, one := range shown {
		chain = append(chain, one.Raw)
	}
	if err := certificate.Check(chain, t.name, p.Now()); err != nil {
		return fmt.Errorf("%w: %w", err, errRejected)
	}
	return nil
}

// isExcused reports whether a failure says nothing about the path. A node that is gone is judged by its heartbeats, one that has too
// many clients is evidently reached, and clients don't use the name by which nodes know each other.
func (p *Prober) isExcused(t target, err error) bool {
	if errors.Is(err, errRejected) {
		return false
	}
	stats, age, ok := p.Peers.LastHeartbeat(t.node)
	if !ok || age >= peers.PromptFor || stats.Full || stats.Links.GetBusy() {
		return true
	}
	return errors.Is(err, errOtherNode) || t.kind == atoll.ClientPath_KIND_PORT && isUnresolved(err)
}

func (p *Prober) conclude(t target, fault string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if t.kind == atoll.ClientPath_KIND_PORT && fault == "" && p.results[t].fault != "" { // What was mended may have been the fault of all.
		maps.DeleteFunc(p.results, func(other target, r result) bool { return other.node == t.node && r.fault != "" })
	}
	p.results[t] = result{fault: fault, at: time.Now()}
}

// currentResults forgets the paths that are no longer probed, and returns the others. Floating addresses are kept for a while, or one
// that has failed would return to the same node every minute.
func (p *Prober) currentResults() (tried []*atoll.PathResult) {
	targets := p.targets()
	p.mu.Lock()
	defer p.mu.Unlock()
	for t, r := range p.results {
		_, probed := targets[t]
		current := probed && time.Since(r.at) < resultLife
		remembered := !probed && t.kind == atoll.ClientPath_KIND_ADDRESS && time.Since(r.at) < addressMemory && p.hasGivenUp(t)
		if !current && !remembered {
			delete(p.results, t)
			continue
		}
		told := &atoll.PathResult{NodeId: t.node, Kind: t.kind, Url: t.url, Works: r.fault == ""}
		if p.Experience.has(t.class()) {
			told.Fault = r.fault
		}
		tried = append(tried, told)
	}
	return tried
}

// hasGivenUp reports whether a node answers, and no longer has a path. If it still has, other nodes now probe that.
func (p *Prober) hasGivenUp(t target) bool {
	paths := p.pathsOf(t.node)
	return paths != nil && !slices.ContainsFunc(paths.Own, func(path *atoll.ClientPath) bool { return path.Url == t.url })
}
