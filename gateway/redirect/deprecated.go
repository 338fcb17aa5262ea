package redirect

import (
	"slices"
	"sync"
)

// Neighbourhood is implemented by Homes that know which nodes can share a crowd.
//
// Deprecated: implement LoadSharer, which follows the load.
type Neighbourhood interface {
	// Neighbours returns the URLs of the nodes that serve clients beside this one.
	Neighbours() []string
}

const (
	// crowdFrom is how many clients a node sends a blob before it deals out further ones.
	crowdFrom = 8
	// crowdBytes is the smallest blob for which that is worth another request.
	crowdBytes = 16 << 20
)

// Crowds counts the clients to whom a node is sending each blob. Safe for concurrent use; the zero value is empty.
//
// Deprecated: use a Backlog.
type Crowds struct {
	mu    sync.Mutex // guards blobs
	blobs map[string]*crowd
}

// crowd is those of one blob.
type crowd struct {
	clients int
	// turn counts those who were dealt out.
	turn int
}

// Join counts a client until leave is called.
func (c *Crowds) Join(digest string, size uint64) (leave func()) {
	if size < crowdBytes {
		return func() {}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.blobs == nil {
		c.blobs = map[string]*crowd{}
	}
	its := c.blobs[digest]
	if its == nil {
		its = &crowd{}
		c.blobs[digest] = its
	}
	its.clients++
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if its.clients--; its.clients == 0 {
			delete(c.blobs, digest)
		}
	}
}

// Next returns how many of a blob's clients were dealt out before the next one, or false if there is no crowd.
func (c *Crowds) Next(digest string) (turn int, crowded bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	its := c.blobs[digest]
	if its == nil || its.clients < crowdFrom {
		return 0, false
	}
	its.turn++
	return its.turn - 1, true
}

// Deal returns which of so many nodes has a turn. The first round leaves out the home, which has had clients before; it is -1 if
// it is not among the others.
//
// Deprecated: use a Backlog.
func Deal(turn, nodes, home int) int {
	if home >= 0 && turn >= home {
		turn++
	}
	return turn % nodes
}

// deal serves Homes that are a Neighbourhood but no LoadSharer. It reports whether a pull is one of a crowd, and returns the URL of
// the node whose turn it is; empty for this one.
func (r *Redirects) deal(p Pull, home Home) (to string, crowded bool) {
	around, known := r.Homes.(Neighbourhood)
	if !known || !home.Keeps {
		return "", false
	}
	turn, crowded := r.Crowds.Next(p.Digest)
	if !crowded {
		return "", false
	}
	urls := slices.DeleteFunc(around.Neighbours(), func(to string) bool { return whyNotFollowed(to, p.Origin) != "" })
	node := Deal(turn, len(urls)+1, slices.Index(urls, home.URL))
	return append(urls, "")[node], len(urls) > 0
}
