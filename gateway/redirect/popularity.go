package redirect

import (
	"fmt"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2/simplelru"
)

const (
	// A node redirects the first requests for a blob within hotWindow to its home. Later ones are served here, and the blob is
	// kept, so that all nodes share the load of a popular image. That copy costs as much processor time as several pulls, so
	// a home is left the first homeBytes of pulls: from each node between one and mostAsks of them, or hotAsks if sizes are
	// unknown. More would make the home the bottleneck of a roll-out (docs/contributing/scale.md).
	hotAsks, mostAsks = 2, 8
	homeBytes         = 1 << 30
	hotWindow         = 10 * time.Minute
	// maxHot limits the blobs that are counted.
	maxHot = 4096
)

// Popularity counts requests for blobs at a node. Safe for concurrent use.
type Popularity struct {
	mu   sync.Mutex // guards asks
	asks *lru.LRU[string, *asking]
}

// asking counts the pulls of a blob since a time. A range counts as its part of one.
type asking struct {
	since time.Time
	pulls float64
}

// NewPopularity returns an empty count.
func NewPopularity() *Popularity {
	asks, err := lru.NewLRU[string, *asking](maxHot, nil)
	if err != nil {
		panic(fmt.Errorf("popularity: %w", err)) // unreachable: the size is positive
	}
	return &Popularity{asks: asks}
}

// Note is NoteAmong for a blob or a cluster of unknown size.
func (p *Popularity) Note(digest string, now time.Time) (hot bool) {
	return p.NoteAmong(digest, 0, 0, now)
}

// NoteAmong counts a request for a blob at one of so many nodes, and reports whether the blob is hot: served here instead
// of redirected.
func (p *Popularity) NoteAmong(digest string, size uint64, nodes int, now time.Time) (hot bool) {
	return p.notePart(digest, 1, size, nodes, now)
}

// notePart is NoteAmong for a request that reads a part of the blob. So a blob gets hot after the same number of pulls,
// into however many ranges they are cut.
func (p *Popularity) notePart(digest string, part float64, size uint64, nodes int, now time.Time) (hot bool) {
	redirects := hotAsks
	if size > 0 && nodes > 0 {
		redirects = min(max(int(homeBytes/size)/nodes, 1), mostAsks)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	a, ok := p.asks.Get(digest)
	if !ok || now.Sub(a.since) > hotWindow {
		a = &asking{since: now}
		p.asks.Add(digest, a)
	}
	hot = a.pulls >= float64(redirects)
	a.pulls += part
	return hot
}
