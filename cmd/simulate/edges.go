package main

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/atollregistry/atoll/node/edge/chain"
)

const (
	// hopSeconds is what an edge needs to verify and pass on a part of a frame, apart from the time on the wire.
	hopSeconds = 0.0005
	// noticeSeconds is how long an edge takes to give up a parent that has fallen silent.
	noticeSeconds = 2
	// slowShare is the part of its link that a slow host has.
	slowShare = 0.1
	// edgeNodes is the size of the cluster.
	edgeNodes = 3
)

// fleet describes hosts with edges that all pull one blob, beginning within a second in random order.
type fleet struct {
	hosts, rack int
	// bytes is the blob's size, and link the bytes a second of each host and node.
	bytes, link float64
	// atOnce is how many layers share each link, which makes every part take so many times as long.
	atOnce float64
	// dying hosts fall silent at random times during the first half of a pull. Slow ones have slowShare of a link.
	dying, slow int
}

// edgeHost is one of them. Positions are bytes of the blob, and times are seconds.
type edgeHost struct {
	id, zone   string
	link, dies float64
	parent     *edgeHost
	children   int
	// position goes on growing beyond the blob's end, so that a child stays one hop behind.
	position, speed float64
	// moved is the time up to which position is known, and heard when the parent was last alive.
	moved, heard               float64
	due, reported, reportedPos float64
	started, done              bool
}

// fleetRun is a roll-out under way.
type fleetRun struct {
	fleet
	swarm     chain.Swarm
	byID      map[string]*edgeHost
	now, step float64
	// cluster is the parent of the hosts that have no other.
	cluster edgeHost
	// fromCluster and intoRacks count bytes.
	fromCluster, intoRacks float64
}

// roll runs until the last healthy host has the blob.
func (f fleet) roll(random *rand.Rand) *fleetRun {
	pull := f.bytes / f.link
	r := &fleetRun{fleet: f, step: min(pull/100, 0.05), cluster: edgeHost{link: edgeNodes * f.link}}
	r.byID = map[string]*edgeHost{"": &r.cluster}
	var hosts []*edgeHost
	for i, number := range random.Perm(f.hosts) {
		h := &edgeHost{id: strconv.Itoa(number), zone: strconv.Itoa(number / f.rack), link: f.link, due: random.Float64()}
		if i < f.dying {
			h.dies = h.due + random.Float64()*pull/2
		} else if i < f.dying+f.slow {
			h.link *= slowShare
		}
		hosts, r.byID[h.id] = append(hosts, h), h
	}
	for waiting := true; waiting; {
		waiting = false
		r.now += r.step
		for _, h := range hosts {
			r.move(h)
		}
		for i, h := range hosts {
			r.report(h)
			waiting = waiting || i >= f.dying+f.slow && !h.done
		}
	}
	return r
}

func (r *fleetRun) isDead(h *edgeHost) bool { return h.dies > 0 && r.now >= h.dies }

// move advances a host by one step, after its parent.
func (r *fleetRun) move(h *edgeHost) {
	if h.moved == r.now {
		return
	}
	h.moved, h.speed = r.now, 0
	switch p := h.parent; {
	case h.done:
		h.speed = h.link
	case p != nil && !r.isDead(p):
		h.heard, h.speed = r.now, min(h.link, p.link/float64(p.children))
		if p != &r.cluster {
			r.move(p)
			h.speed = min(h.speed, max(0, p.position-r.atOnce*chain.PartBytes-p.speed*hopSeconds-h.position)/r.step)
		}
		got := min(h.speed*r.step, r.bytes-h.position)
		if p == &r.cluster {
			r.fromCluster += got
		}
		if p.zone != h.zone {
			r.intoRacks += got
		}
	}
	h.position += h.speed * r.step
}

// report has a host ask the tracker if a real edge would do so now.
func (r *fleetRun) report(h *edgeHost) {
	if h.done || r.isDead(h) {
		h.readFrom(nil)
		return
	}
	h.done = h.position >= r.bytes
	said := chain.Report{Zone: h.zone, Address: h.id, Offset: uint64(min(h.position, r.bytes)), Done: h.done}
	if h.started {
		said.Parent, said.Rate = chain.Parent{ID: h.parent.id}, uint64((h.position-h.reportedPos)/(r.now-h.reported))
		if r.now-h.heard >= noticeSeconds {
			said.Fault = chain.Gone
		}
	}
	if r.now < h.due && !h.done && said.Fault == "" {
		return
	}
	parent := r.byID[r.swarm.Report(h.id, said, time.Unix(0, int64(r.now*1e9))).ID]
	if parent != h.parent {
		h.readFrom(parent)
		h.heard = r.now
	}
	h.started, h.reported, h.reportedPos, h.due = true, r.now, h.position, r.now+r.swarm.Interval().Seconds()
}

func (h *edgeHost) readFrom(parent *edgeHost) {
	if h.parent != nil {
		h.parent.children--
	}
	if h.parent = parent; parent != nil {
		parent.children++
	}
}

// measuredFleet is that of the row edges in cmd/performance. Headers take 66 of each 9,014 bytes on its links.
var measuredFleet = fleet{hosts: 50, rack: 10, bytes: 512 << 20, atOnce: rolloutParallel, link: 20e6 / 8 * 8948 / 9014}

const edgesHead = `| hosts | blob, GB | faults | one pull, s | without edges, s | with edges, s | ratio to one pull | copies from the cluster | copies into a rack |
|-|-|-|-|-|-|-|-|-|`

func edgesTable(seed uint64) string {
	fleets := []fleet{measuredFleet}
	for _, hosts := range []int{1000, 5000} {
		for _, f := range []fleet{{bytes: 1e9}, {bytes: 140e9}, {bytes: 140e9, dying: hosts / 5}, {bytes: 140e9, slow: hosts / 100}} {
			f.hosts, f.rack, f.link, f.atOnce = hosts, 40, linkBytes, 1
			fleets = append(fleets, f)
		}
	}
	rows := []string{edgesHead}
	for _, f := range fleets {
		faults := "none"
		if f.dying > 0 {
			faults = fmt.Sprint(f.dying, " hosts die")
		} else if f.slow > 0 {
			faults = fmt.Sprint(f.slow, " hosts are slow")
		}
		r, pull := f.roll(randomOf(seed, f.hosts)), f.bytes/f.link
		rows = append(rows, fmt.Sprintf("| %d | %.3g | %s | %.1f | %.0f | %.1f | %.2f | %.1f | %.1f |", f.hosts, f.bytes/1e9, faults,
			pull, pull*float64(f.hosts-f.dying)/edgeNodes, r.now, r.now/pull, r.fromCluster/f.bytes, r.intoRacks/f.bytes/float64(f.hosts/f.rack)))
	}
	return strings.Join(rows, "\n")
}
