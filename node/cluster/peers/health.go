package peers

import (
	"cmp"
	"net"
	"sync"
	"time"

	atoll "github.com/atollregistry/atoll/proto"
)

// This file has what heartbeats contribute to finding nodes that only half work.

// Health judges the nodes. Its methods must not call the Watcher.
type Health interface {
	// Report adds its findings to this node's report.
	Report(*atoll.Links)
	// IsSetAside reports whether work should avoid a node.
	IsSetAside(id string) bool
}

func (p *Watcher) isSetAside(id string) bool { return p.Health != nil && p.Health.IsSetAside(id) }

func (p *Watcher) isUnfitForClients(id string) bool { return p.isSetAside(id) || p.Unserved(id) != "" }

// Sizes of packets: the usual one, and the largest jumbo frame.
const usualMTU, jumboMTU = 1500, 9216

// fullPacket returns the padding of heartbeats. A link that loses large packets is useless, so heartbeats must not pass it.
var fullPacket = sync.OnceValue(func() []byte {
	bytes := usualMTU
	interfaces, err := net.Interfaces()
	if err != nil { // as in a sandbox without netlink
		bytes = jumboMTU
	}
	for _, card := range interfaces {
		if card.Flags&net.FlagLoopback == 0 {
			bytes = max(bytes, min(card.MTU, jumboMTU))
		}
	}
	return make([]byte, bytes)
})

// NoteLinks records the report in a node's request for a heartbeat. So a node is heard even if it can't be called.
func (p *Watcher) NoteLinks(id string, links *atoll.Links) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if known := p.known[id]; known != nil && links != nil {
		known.links = links
		known.reported = time.Now()
	}
}

// LinksOf returns a node's report, which must not be changed; nil if it has sent none lately.
func (p *Watcher) LinksOf(id string) *atoll.Links {
	if id == p.id {
		return p.Links()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if known := p.known[id]; known != nil && time.Since(known.reported) < heartbeatTimeout {
		return known.links
	}
	return nil
}

// RoundTrip returns how long a small call to a node takes when no queue is in the way; 0 if that is not known.
func (p *Watcher) RoundTrip(id string) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if known := p.known[id]; known != nil {
		return known.roundTrip
	}
	return 0
}

// noteRoundTrip keeps the shortest round trip. Routes change, so that may rise, but only slowly, and hardly at all on a busy link.
func (k *peer) noteRoundTrip(took time.Duration, busy bool) {
	rise := time.Millisecond
	if busy {
		rise /= 100
	}
	k.roundTrip = min(took, cmp.Or(k.roundTrip, took)+rise)
}
