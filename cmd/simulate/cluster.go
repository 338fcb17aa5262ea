package main

import (
	"slices"
	"time"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/gateway/redirect"
)

// redirectLeast is the default of registry.redirect-min-bytes: below it, a pull is served where it arrives.
const redirectLeast = 1 << 20 // bytes

// cluster is nodes with what they have sent, received and read.
type cluster struct {
	infos []layout.NodeInfo
	nodes []*node
	// offered is the neighbour that was last offered a pull.
	offered int
}

type node struct {
	info  layout.NodeInfo
	cache *cacheModel
	// sending counts the running pulls of each layer in a roll-out.
	sending map[*layer]uint64
	// busyUntil is when the node will have sent what it was asked for from day to day.
	busyUntil time.Duration
	load      load
}

// load is what a node has done, in bytes.
type load struct {
	// toClients left for clients, toNodes for other nodes; fromNodes came from those.
	toClients, toNodes, fromNodes uint64
	// disk was read of shards, cached was read of the cache, kept was written to it.
	disk, cached, kept uint64
}

func newCluster(count int, cacheBytes uint64) *cluster {
	c := &cluster{infos: newNodes(count)}
	for _, info := range c.infos {
		c.nodes = append(c.nodes, &node{info: info, cache: newCacheModel(cacheBytes), sending: map[*layer]uint64{}})
	}
	return c
}

// redirects returns the node that serves a pull: the one that is asked, the blob's home, or one with less to send.
// copies says that it does so in the home's place. The order of the questions is the gateway's.
func (c *cluster) redirects(at int, l *layer, now time.Duration, p policy) (to int, copies bool) {
	if l.size < redirectLeast {
		return at, false
	}
	n, home := c.nodes[at], c.home(at, l)
	saves := home != at && !n.cache.has(l.digest) && !mirroredAt(l, n.info.ID)
	offer := redirect.Offer{Bytes: l.size, Backlog: c.backlogFor(at, home, l, now), Home: n.sending[l] == 0}
	if saves && (!p.spreads || offer.Suits(c.nodes[home].backlog(l.size, now))) {
		return home, false
	}
	offer.Home = false
	if p.spreads && !saves && home != at && offer.Neighbours() > 0 && offer.Suits(c.nodes[home].backlog(l.size, now)) {
		return home, false
	}
	for range offer.Neighbours() {
		c.offered = (c.offered + 1) % len(c.nodes)
		if p.spreads && offer.Suits(c.backlogFor(c.offered, home, l, now)) {
			return c.offered, true
		}
	}
	return at, saves
}

// backlog returns what a node would send beside a pull of that size. Unlike the gateway, it counts the running pulls of
// a roll-out in full.
func (n *node) backlog(size uint64, now time.Duration) (bytes uint64) {
	for l, pulls := range n.sending {
		bytes += pulls * min(l.size, size)
	}
	behind := max(0, n.busyUntil-now-redirect.NegligibleTime)
	return bytes + uint64(behind.Seconds()*diskBytes)
}

// backlogFor returns what a node's backlog counts for in the offer of a layer.
func (c *cluster) backlogFor(at, home int, l *layer, now time.Duration) uint64 {
	n := c.nodes[at]
	backlog := n.backlog(l.size, now)
	if at == home || n.cache.has(l.digest) || n.sending[l] > 0 {
		return backlog
	}
	return redirect.WithoutCopy(backlog, l.size)
}

// home returns the blob's home for clients that ask a node.
func (c *cluster) home(asked int, l *layer) int {
	if l.homes[asked] < 0 {
		l.homes[asked] = c.number(layout.Home(c.infos, l.digest, l.extents, c.infos[asked].ID))
	}
	return l.homes[asked]
}

// serve has a node send a blob to a client, from its cache or through it, where it stays at once if it is worthy or, with
// eager, this is a home.
func (c *cluster) serve(at int, l *layer, worthy, eager bool) {
	n := c.nodes[at]
	n.load.toClients += l.size
	if mirroredAt(l, n.info.ID) {
		n.load.disk += l.size
		return
	}
	if l.size <= uint64(blobstore.DefaultConfig().SmallBlobBytes) {
		c.fetch(at, l)
		return
	}
	if n.cache.pull(l.digest, l.size, worthy || eager && c.home(at, l) == at) {
		n.load.cached += l.size
		return
	}
	if n.cache.has(l.digest) {
		n.load.kept += l.size
	}
	c.fetch(at, l)
}

// fetch has a node read k shards of each extent: its own, whichever it has, and data shards of others. It returns the
// bytes that each node was asked for, by node.
func (c *cluster) fetch(at int, l *layer) map[int]uint64 {
	asked := make(map[int]uint64)
	for _, extent := range l.extents {
		k := int(extent.GetLayout().GetDataShards())
		each := extent.GetSize() / uint64(k)
		own := slices.Index(extent.GetHolders(), c.nodes[at].info.ID)
		wanted := k
		if own >= 0 {
			c.nodes[at].load.disk += each
			asked[at] += each
			wanted--
		}
		for number := 0; wanted > 0; number++ {
			if number == own {
				continue
			}
			from := c.number(extent.GetHolders()[number])
			c.nodes[from].load.disk += each
			c.nodes[from].load.toNodes += each
			c.nodes[at].load.fromNodes += each
			asked[from] += each
			wanted--
		}
	}
	return asked
}

// number returns the number of a node. Ids are in order.
func (c *cluster) number(id string) int {
	i, _ := slices.BinarySearchFunc(c.infos, id, func(n layout.NodeInfo, id string) int {
		switch {
		case n.ID < id:
			return -1
		case n.ID > id:
			return 1
		}
		return 0
	})
	return i
}

// mirroredAt says whether a node has a whole copy of all extents.
func mirroredAt(l *layer, id string) bool {
	for _, extent := range l.extents {
		if extent.GetLayout().GetDataShards() > 1 || !slices.Contains(extent.GetHolders(), id) {
			return false
		}
	}
	return true
}
