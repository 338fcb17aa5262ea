package blobstore

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/blobstore/link"
	"github.com/atollregistry/atoll/proto"
)

// doubtFor is how long a reader avoids a shard that was late.
const doubtFor = 10 * time.Second

// trust is how likely a reader is to get a shard. Lower is better.
type trust int

const (
	trustLocal    trust = iota // on this node's disk
	trustNear                  // on a healthy node in this node's zone
	trustPeer                  // on another healthy node
	trustDoubtful              // on a node that is unhealthy or set aside, or recently late
	trustLast                  // has failed this reader, or is reported damaged
	trustNone                  // on no node
)

// extentSource is an extent as one reader sees it: where its shards are, and how reliable they have been. Safe for
// concurrent use.
type extentSource struct {
	id      []byte
	layout  layout.Layout
	holders []string
	// roundTrip is that to the farthest of the holders that a whole stripe would come from.
	roundTrip time.Duration
	// hasty is set if the reader does not wait for absent holders, because its caller tries again.
	hasty bool
	// repairs is set if the reader restores redundancy, and so does not queue behind clients.
	repairs bool
	// order ranks equally good shards. It is random, which spreads the load, but the same for all groups, so that each
	// disk reads on sequentially.
	order []int
	// rotated is set if order begins with this node's shard, and parity is as good as data.
	rotated bool

	mu    sync.Mutex // guards what follows
	trust []trust
	late  []time.Time // when the shard was last late, zero if never
}

// newExtentSource returns the source for an extent, whose layout the caller has checked.
func (s *Store) newExtentSource(extent *proto.Extent, l layout.Layout) *extentSource {
	source := &extentSource{
		id: extent.GetId(), layout: l, holders: extent.GetHolders(),
		trust: make([]trust, l.Shards()), late: make([]time.Time, l.Shards()), order: rand.Perm(l.Shards()),
	}
	nodes := make(map[string]layout.NodeInfo)
	for _, node := range s.cluster.Nodes() {
		nodes[node.ID] = node
	}
	zone := nodes[s.cluster.Self()].Zone
	for number, holder := range source.holders {
		switch {
		case holder == "":
			source.trust[number] = trustNone
		case slices.Contains(extent.GetDamagedShards(), uint32(number)):
			source.trust[number] = trustLast
		case holder == s.cluster.Self():
			source.trust[number] = trustLocal
		case nodes[holder].SetAside:
			source.trust[number] = trustDoubtful
		case nodes[holder].Healthy && zone != "" && nodes[holder].Zone == zone:
			source.trust[number] = trustNear
		case nodes[holder].Healthy:
			source.trust[number] = trustPeer
		default:
			source.trust[number] = trustDoubtful
		}
	}
	chosen, _ := source.choose(0, l.Data-1)
	for _, number := range chosen {
		source.roundTrip = max(source.roundTrip, nodes[source.holders[number]].RoundTrip)
	}
	return source
}

// extentSources carries an extent's source from one read to the next. The cache reads piece by piece, and would
// otherwise wait for a hanging holder at each piece. Safe for concurrent use.
type extentSources struct {
	// repairs is that of the sources, and rotates has them rotated.
	repairs, rotates bool

	mu   sync.Mutex // guards last
	last *extentSource
}

// of returns the source for a part's extent.
func (e *extentSources) of(s *Store, p part) *extentSource {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.last == nil || !e.last.isOf(p.extent) {
		e.last = s.newExtentSource(p.extent, p.layout)
		e.last.repairs = e.repairs
		if e.rotates {
			e.last.rotate(s.cluster.Self())
		}
	}
	return e.last
}

// rotate makes a holder read the shards that follow its own. When all holders read the extent, each then sends as much as the others,
// at the price of more decoding.
func (e *extentSource) rotate(self string) {
	own := slices.Index(e.holders, self)
	if own < 0 {
		return
	}
	e.rotated = true
	for i := range e.order {
		e.order[i] = (own + i) % len(e.order)
	}
}

// trusted returns the current trust in each shard, by number.
func (e *extentSource) trusted() []trust {
	e.mu.Lock()
	defer e.mu.Unlock()
	now := slices.Clone(e.trust)
	for number, late := range e.late {
		if !late.IsZero() && time.Since(late) < doubtFor {
			now[number] = max(now[number], trustDoubtful)
		}
	}
	return now
}

// distrust makes a shard that has failed the last choice.
func (e *extentSource) distrust(number int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.trust[number] = trustLast
}

// noteLate makes a late shard doubtful for a while.
func (e *extentSource) noteLate(number int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.late[number] = time.Now()
}

// choose returns the shards to fetch for the wanted data shards, and the others that could replace them, best first.
// Wanted shards that are not reliable are among the others.
func (e *extentSource) choose(firstWanted, lastWanted int) (fetch, spares []int) {
	trusted := e.trusted()
	order := slices.Clone(e.order)
	decoded := func(number int) int { // 1 for a shard that is of use only after decoding
		if e.layout.Mirrored() || e.rotated || number < e.layout.Data {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(order, func(a, b int) int {
		return cmp.Or(cmp.Compare(trusted[a], trusted[b]), cmp.Compare(decoded(a), decoded(b)))
	})
	// Any k shards will do if all data is wanted. Rebuilding from a local shard takes far less processor time than
	// having another node send its own. Parity from this zone costs the decoding, but spares the link between zones.
	anyWill := lastWanted-firstWanted+1 == e.layout.Data
	for _, number := range order {
		wanted := trusted[number] < trustDoubtful && (e.layout.Mirrored() || number >= firstWanted && number <= lastWanted)
		cheap := trusted[number] <= trustNear || e.rotated && trusted[number] == trustPeer
		switch {
		case trusted[number] == trustNone:
		case len(fetch) < e.layout.Data && (wanted || anyWill && cheap):
			fetch = append(fetch, number)
		default:
			spares = append(spares, number)
		}
	}
	return fetch, spares
}

// noteFailure handles a shard that could not be read.
func (s *Store) noteFailure(source *extentSource, number int, err error) {
	source.distrust(number)
	node := source.holders[number]
	switch {
	case errors.Is(err, disk.ErrShardUnknown) && !s.isRecorded(source, number): // Repair has replaced it.
	case errors.Is(err, layout.ErrChecksum), errors.Is(err, disk.ErrShardUnknown), errors.Is(err, disk.ErrDisk):
		// A disk error is taken to be about this one file. The node itself is well, and watches its own disks.
		s.damaged.Add(1)
		if id, err := layout.NewShardID(source.id, uint32(number)); err == nil && node == s.cluster.Self() {
			s.disks.Forget(id) // The next read opens the file anew.
		}
		s.reports.Add(source.id, number, node)
		s.log.Warn().Err(err).Hex("extent", source.id).Int("shard", number).Str("peer", node).Msg("shard is damaged")
	case link.IsNodeFault(err):
		s.suspect(node, err)
	}
}
