package main

import (
	"container/list"
	"time"
)

// cacheModel is what a node's cache keeps, by the rules of blobstore/cache: a blob stays if it is
// worth it, or asked for a second time within a while; what was not used for longest goes first. It
// knows of one pull at a time, which is all that these rules need. It treats a blob as one piece,
// since the simulated clients pull whole blobs that are small beside the cache.
type cacheModel struct {
	limit, held uint64
	byDigest    map[string]*list.Element
	order       *list.List // of cachedBlob, the one used last in front
	asked       map[string]time.Duration
}

type cachedBlob struct {
	digest string
	size   uint64
}

// cacheWindow is the longest time between two requests of which the second has a blob kept.
const cacheWindow = 10 * time.Minute

func newCacheModel(limit uint64) *cacheModel {
	return &cacheModel{limit: limit, byDigest: make(map[string]*list.Element), order: list.New(), asked: make(map[string]time.Duration)}
}

// has says whether a blob is there.
func (c *cacheModel) has(digest string) bool { return c.byDigest[digest] != nil }

// pull has a blob read through the cache, and says whether it was there.
func (c *cacheModel) pull(digest string, size uint64, worthy bool, now time.Duration) (hit bool) {
	if element := c.byDigest[digest]; element != nil {
		c.order.MoveToFront(element)
		return true
	}
	last, known := c.asked[digest]
	c.asked[digest] = now
	if worthy || known && now-last < cacheWindow {
		c.keep(digest, size)
	}
	return false
}

// keep has a blob stay, and drops others for it.
func (c *cacheModel) keep(digest string, size uint64) {
	c.byDigest[digest] = c.order.PushFront(cachedBlob{digest, size})
	c.held += size
	for c.held > c.limit {
		gone := c.order.Remove(c.order.Back()).(cachedBlob)
		delete(c.byDigest, gone.digest)
		c.held -= gone.size
	}
}
