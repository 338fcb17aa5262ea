package health

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node/cluster/transport"
	atoll "github.com/atollregistry/atoll/proto"
)

const (
	// slowFactor is how many times as much another link must carry for a link to be slow.
	slowFactor = 4
	// fastBytesPerSecond is never slow, so that machines of different ages can share a cluster: 200 Mbit/s.
	fastBytesPerSecond = 25_000_000
	// fastBytesPerRoundTrip is never slow either, since it may be TCP's windows that hold a distant node back, and not its link.
	fastBytesPerRoundTrip = 256 << 10
	// probePause is the least time between two probes of a node, and probeTimeout the most that an operator's may take.
	probePause   = 8 * time.Second
	probeTimeout = 20 * time.Second
	// verdictTimeout is how long the probes for a verdict may take, besides verdictRoundTrips.
	verdictTimeout    = 4 * time.Second
	verdictRoundTrips = 80
	// doubtsPerProbe is how many times in a row a node must be doubtful, since reports lag behind when a load begins.
	doubtsPerProbe = 4
	// ownSpeedLife is how long the speed of this node's full link is the measure for others.
	ownSpeedLife = time.Minute
	// faultLife is how long a fault is reported that no later probe has confirmed.
	faultLife = time.Minute
)

// probeResult is the last probe of a node.
type probeResult struct {
	// at is when it ended, and found when a probe last showed the fault.
	at, found time.Time
	// repeated says that it came without a pause.
	repeated bool
	// bytesPerSecond is what its link carried in the slower direction; 0 if that is not known.
	bytesPerSecond uint64
	// distance is the round trip to the node when no queue is in the way.
	distance time.Duration
	fault    *atoll.LinkFault
}

// isDoubtful reports whether a node that answers is worth a probe: it is accused already, or work waits for it although it moves
// much less than expected. A cluster that is idle or evenly busy sends no probes.
func isDoubtful(node member, members []member, expected uint64) bool {
	holdsUp := node.links.GetBusy() || len(node.links.GetCongested()) > 0
	for _, m := range members {
		if m.links.GetFaults()[node.id] != nil {
			return true
		}
		holdsUp = holdsUp || slices.Contains(m.links.GetCongested(), node.id)
	}
	return holdsUp && isSlow(node.links.GetBytesPerSecond(), expected)
}

func isSlow(bytesPerSecond, usual uint64) bool {
	return bytesPerSecond < min(fastBytesPerSecond, usual/slowFactor)
}

// isSlowAt is isSlow for a link whose round trip takes so long.
func isSlowAt(distance time.Duration, bytesPerSecond, usual uint64) bool {
	return isSlow(bytesPerSecond, usual) && float64(bytesPerSecond)*distance.Seconds() < fastBytesPerRoundTrip
}

// probeDoubtful probes the nodes that are silent or doubtful, until ctx ends.
func (m *Monitor) probeDoubtful(ctx context.Context) {
	var probes sync.WaitGroup
	defer probes.Wait()
	var running sync.Map
	var doubts map[string]int
	for loop.Poll(ctx, judgeInterval) == nil {
		former := doubts
		doubts = map[string]int{}
		for _, id := range m.dueForProbe(m.members()) {
			doubts[id] = former[id] + 1
			if doubts[id] < doubtsPerProbe {
				continue
			}
			if _, runs := running.LoadOrStore(id, nil); runs {
				continue
			}
			probes.Go(func() {
				defer running.Delete(id)
				m.record(id, m.probe(ctx, id))
			})
		}
	}
}

func (m *Monitor) dueForProbe(members []member) (ids []string) {
	at := slices.IndexFunc(members, func(one member) bool { return one.id == m.peers.Self() })
	if at < 0 {
		return nil
	}
	self := members[at]
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, node := range members {
		last := m.probed[node.id]
		expected := cmp.Or(last.bytesPerSecond, math.MaxUint64)
		if time.Since(m.traffic.linkFull) < ownSpeedLife {
			expected = m.traffic.fullBytesPerSecond
		}
		if node.id != self.id && last.mayRepeat(m.verdictOn(node.id)) && (self.silenceOf(node) >= failedAfter || isDoubtful(node, members, expected)) {
			ids = append(ids, node.id)
		}
	}
	return ids
}

func (m *Monitor) record(id string, result probeResult) {
	m.log.Debug().Str("peer", m.verdictOn(id).name).Uint64("bytes_per_second", result.bytesPerSecond).Stringer("fault", result.fault).Msg("link probed")
	m.mu.Lock()
	defer m.mu.Unlock()
	result.at = time.Now()
	m.probed[id] = result.after(m.probed[id])
}

// mayRepeat reports whether it is time for the next probe. One that has missed what others have found is repeated at once, since a
// single loss can spoil a short measurement.
func (r probeResult) mayRepeat(v verdict) bool {
	return time.Since(r.at) >= probePause || v.fault == faultSlow && !v.setAside && r.fault == nil && !r.repeated
}

// after keeps a node slow until it has been measured to be faster. A probe that has failed proves nothing, and nor does a third node
// that is busy now.
func (r probeResult) after(last probeResult) probeResult {
	r.found = r.at
	r.repeated = r.at.Sub(last.at) < probePause
	stillSlow := isSlowAt(r.distance, r.bytesPerSecond, last.fault.GetUsualBytesPerSecond())
	if r.fault == nil && stillSlow && r.at.Sub(last.found) < faultLife {
		r.fault = last.fault
		r.found = last.found
	}
	return r
}

// probe finds out what is wrong with the link to a node. It is slow only if this node's link to a third one is much faster.
func (m *Monitor) probe(ctx context.Context, id string) probeResult {
	thirds := slices.DeleteFunc(m.soundPeers(), func(node *atoll.Node) bool { return node.Id == id })
	distance := m.peers.RoundTrip(id)
	farthest := distance
	if len(thirds) > 0 {
		farthest = max(distance, m.peers.RoundTrip(thirds[0].Id))
	}
	ctx, cancel := context.WithTimeout(ctx, verdictTimeout+verdictRoundTrips*farthest)
	defer cancel()
	var usualOut, usualIn transport.Throughput
	var comparing sync.WaitGroup
	if len(thirds) > 0 && m.peers.Reachable(id) {
		comparing.Go(func() { usualOut, usualIn, _ = m.measureBothWays(ctx, thirds[0].Id) }) // What is not measured is 0, and accuses nobody.
	}
	outbound, inbound, err := m.measureBothWays(ctx, id)
	_, stalled := errors.AsType[*transport.StallError](err)
	crawls := stalled || ctx.Err() != nil || os.IsTimeout(err)
	comparing.Wait()
	if err != nil && (!crawls || m.peers.Silence(id) >= failedAfter) {
		return probeResult{fault: lostPackets(err)}
	}
	if usualOut.Probe == 0 {
		return probeResult{bytesPerSecond: min(outbound.Link, inbound.Link), distance: distance}
	}
	// If a node answers heartbeats and yet a probe does not get through, its link is full, and its traffic is all that it can carry.
	traffic := m.peers.LinksOf(id).GetBytesPerSecond()
	outbound.Link = cmp.Or(outbound.Link, traffic)
	inbound.Link = cmp.Or(inbound.Link, traffic)
	result := probeResult{bytesPerSecond: min(outbound.Link, inbound.Link), distance: distance}
	fault := &atoll.LinkFault{
		Kind:                atoll.LinkFault_KIND_SLOW,
		Receiving:           isSlowAt(distance, outbound.Link, usualOut.Probe),
		Sending:             isSlowAt(distance, inbound.Link, usualIn.Probe),
		BytesPerSecond:      result.bytesPerSecond,
		UsualBytesPerSecond: max(usualOut.Probe, usualIn.Probe),
	}
	if fault.Receiving || fault.Sending {
		result.fault = fault
	}
	return result
}

// lostPackets returns the fault that the error of a probe shows, or nil.
func lostPackets(err error) *atoll.LinkFault {
	stall, ok := errors.AsType[*transport.StallError](err)
	if !ok || !stall.LostOutbound && !stall.LostInbound {
		return nil
	}
	return &atoll.LinkFault{Kind: atoll.LinkFault_KIND_LOSES_LARGE_PACKETS, Receiving: stall.LostOutbound, Sending: stall.LostInbound}
}

func (m *Monitor) measureBothWays(ctx context.Context, id string) (outbound, inbound transport.Throughput, err error) {
	probe, err := m.openProbe(ctx, id)
	if err != nil {
		return outbound, inbound, err
	}
	defer probe.Close()
	outbound, err = probe.Outbound()
	if err == nil {
		inbound, err = probe.Inbound()
	}
	return outbound, inbound, err
}

func (m *Monitor) openProbe(ctx context.Context, id string) (*transport.Probe, error) {
	for _, node := range m.peers.Members() {
		if node.Id != id {
			continue
		}
		probe, err := m.pool.OpenProbe(ctx, node.ClusterAddress)
		if err != nil {
			return nil, err
		}
		probe.Distance = m.peers.RoundTrip(id)
		return probe, nil
	}
	return nil, fmt.Errorf("node %s is not a member of the cluster", id)
}

// MeasureLink measures the way from this node to another one, for an operator.
func (m *Monitor) MeasureLink(ctx context.Context, id string) *atoll.MeasureLinkResponse {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	probe, err := m.openProbe(ctx, id)
	if err != nil {
		return &atoll.MeasureLinkResponse{LargePacketsLost: lostPackets(err).GetReceiving(), Error: err.Error()}
	}
	defer probe.Close()
	outbound, err := probe.Outbound()
	measured := &atoll.MeasureLinkResponse{RoundTripUs: probe.RoundTrip.Microseconds(), LargePacketsPass: true, BytesPerSecond: outbound.Probe}
	if err != nil {
		measured.Error = err.Error()
	}
	return measured
}
