package main

import "container/list"

// cacheModel is what a node's cache keeps, by the rules of blobstore/cache: a blob enters if it is worthy or was asked
// for before, and evicts the least recently used ones if those were asked for less often. It knows of one pull at a
// time, and treats a blob as one piece, since the simulated clients pull whole blobs that are small beside the cache.
// Requests don't fade, since no simulation lasts as long as that takes.
type cacheModel struct {
	limit, held uint64
	byDigest    map[string]*list.Element
	order       *list.List // of cachedBlob, the one used last in front
	requests    map[string]int
}

type cachedBlob struct {
	digest string
	size   uint64
}

// maxRequests is how many requests for a blob count. With so many, it evicts any other.
const maxRequests = 8

func newCacheModel(limit uint64) *cacheModel {
	return &cacheModel{limit: limit, byDigest: map[string]*list.Element{}, order: list.New(), requests: map[string]int{}}
}

// has says whether a blob is there.
func (c *cacheModel) has(digest string) bool { return c.byDigest[digest] != nil }

// pull has a blob read through the cache, and says whether it was there.
func (c *cacheModel) pull(digest string, size uint64, worthy bool) (hit bool) {
	earlier := c.requests[digest]
	c.requests[digest] = min(earlier+1, maxRequests)
	if element := c.byDigest[digest]; element != nil {
		c.order.MoveToFront(element)
		return true
	}
	if worthy || earlier > 0 {
		c.keep(digest, size, earlier)
	}
	return false
}

// keep adds a blob with a claim of so many requests, if others give way to that.
func (c *cacheModel) keep(digest string, size uint64, claim int) {
	for c.held+size > c.limit {
		oldest := c.order.Back().Value.(cachedBlob)
		if claim <= c.requests[oldest.digest] && claim < maxRequests {
			return
		}
		c.order.Remove(c.order.Back())
		delete(c.byDigest, oldest.digest)
		c.held -= oldest.size
	}
	c.byDigest[digest] = c.order.PushFront(cachedBlob{digest, size})
	c.held += size
}
