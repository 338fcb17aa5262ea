// Package upkeepmetrics exports what the blob store does in the background as metrics: repair, scrub and the cache.
package upkeepmetrics

import (
	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/blobstore/upkeep"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/health/scrape"
)

// Repair returns the metrics of the cluster's repair, which the leader plans, and of this node's scrub.
func Repair(repair func() (*cluster.Repair, error), scrub func() upkeep.ScrubStatus, log zerolog.Logger) scrape.Func {
	return func(out scrape.Output) {
		exportScrub(out, scrub())
		progress, err := repair()
		if err != nil {
			log.Warn().Err(err).Msg("no metrics of repair")
			return
		}
		exportRepair(out, progress)
	}
}

func exportScrub(out scrape.Output, scrub upkeep.ScrubStatus) {
	out.Gauge("atoll_scrub_running", "1 while this node scrubs its shards.").SetBool(scrub.Running)
	out.Gauge("atoll_scrub_overdue", "1 while no pass has ended for much longer than scrub.period.").SetBool(scrub.Overdue)
	out.Gauge("atoll_scrub_pass_shards", "Shards read in the pass under way, or in the last one.").Set(float64(scrub.Current.Shards))
	out.Gauge("atoll_scrub_pass_bytes", "Bytes of these shards.").Set(float64(scrub.Current.Bytes))
	out.Gauge("atoll_scrub_pass_damaged_shards", "Damaged shards found in that pass.").Set(float64(scrub.Current.Damaged))
	out.Gauge("atoll_scrub_pass_missing_shards", "Missing shards found in that pass.").Set(float64(scrub.Current.Missing))
	out.Gauge("atoll_scrub_last_end_timestamp_seconds", "When the last pass ended, Unix time; 0 if none has.").SetTime(scrub.Last.Ended)
}

func exportRepair(out scrape.Output, repair *cluster.Repair) {
	queue := out.Gauge("atoll_repair_queue",
		"Work to do: extents that lack shards (degraded), shards on nodes that are down, and on nodes being drained (draining).", "kind")
	queue.Set(float64(repair.DegradedExtents), "degraded")
	queue.Set(float64(repair.DownShards), "down")
	queue.Set(float64(repair.DrainingShards), "draining")
	if repair.Leader == "" {
		return
	}
	// The counters start again with each leader, like those of a restarted process.
	out.Counter("atoll_repair_done_total", "Tasks of repair, drain and rebalance done since the leader took over.").Set(float64(repair.Done))
	out.Counter("atoll_repair_failed_total", "Tasks that failed since the leader took over, and will be retried.").Set(float64(repair.Failed))
	out.Counter("atoll_repair_bytes_total", "Bytes written by the tasks done.").Set(float64(repair.DoneBytes))
	out.Gauge("atoll_repair_missing_bytes", "Space that the nodes lack for the extents that wait for it.").Set(float64(repair.MissingBytes))
	out.Gauge("atoll_repair_outdated_extents", "Extents that lack the layout of new ones.").Set(float64(repair.OutdatedExtents))
	for name, extents := range repair.Running {
		out.Gauge("atoll_repair_running", "Extents that a node is working on.", "name").Set(float64(extents), name)
	}
	for reason, extents := range repair.Waiting {
		out.Gauge("atoll_repair_waiting", "Extents that can't be repaired with the present nodes.", "reason").Set(float64(extents), reason)
	}
}
