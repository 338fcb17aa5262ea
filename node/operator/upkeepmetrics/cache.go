package upkeepmetrics

import (
	"github.com/atollregistry/atoll/blobstore/cache"
	"github.com/atollregistry/atoll/node/health/scrape"
)

// Cache returns the metrics of a cache, which reports false if there is none, and of the blobs that wait for it.
func Cache(cache func() (cache.Status, bool), newBlobs func() int) scrape.Func {
	return func(out scrape.Output) {
		s, ok := cache()
		if !ok {
			return
		}
		out.Gauge("atoll_cache_blobs", "Blobs of which this node's cache has at least one piece.").Set(float64(s.Blobs))
		out.Gauge("atoll_cache_bytes", "Bytes in this node's cache.").Set(float64(s.Bytes))
		out.Gauge("atoll_cache_limit_bytes", "Bytes that the cache may hold now; shrinks as the disk fills up.").Set(float64(s.LimitBytes))
		out.Gauge("atoll_cache_writable_bytes", "Bytes that the cache may still write today.").Set(float64(s.WritableBytes))
		out.Gauge("atoll_cache_new_blobs", "Pushed blobs that this node has yet to cache, or to leave to their homes.").
			Set(float64(newBlobs()))
		out.Counter("atoll_cache_evicted_total", "Pieces evicted for others, or for shards.").Set(float64(s.Evicted))
		out.Counter("atoll_cache_rotten_total", "Pieces dropped because their file was damaged or gone.").Set(float64(s.Rotten))

		reads := out.Counter("atoll_cache_reads_total",
			"Requests for blobs or ranges that were cached (hit), shared their fills with a running request (join), or neither (miss).", "result")
		reads.Set(float64(s.Hits), "hit")
		reads.Set(float64(s.Joins), "join")
		reads.Set(float64(s.Misses), "miss")

		fills := out.Counter("atoll_cache_fills_total",
			"Pieces that were fetched and kept (done), sent without being kept (passed), "+
				"no longer wanted when they had come (abandoned), or could not be fetched or written (failed).", "result")
		fills.Set(float64(s.Fills), "done")
		fills.Set(float64(s.Passed), "passed")
		fills.Set(float64(s.Abandoned), "abandoned")
		fills.Set(float64(s.Failed), "failed")
	}
}
