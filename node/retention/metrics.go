package retention

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/health/scrape"
)

// Describe implements prometheus.Collector. It describes nothing: which metrics there are depends on the settings.
func (k *Keeper) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector. Metrics need no login, so they name only the scopes that an operator has chosen.
func (k *Keeper) Collect(metrics chan<- prometheus.Metric) {
	settings := k.store.LocalSettings()
	out := scrape.Output(metrics)
	warnings := 0
	for _, quota := range k.store.LocalPolicy().QuotasIn("") { // A project's quota is no reason to alert an operator.
		if used, err := k.store.LocalUsage(quota.String()); err == nil && quota.Warns(used) {
			warnings++
		}
	}
	out.Gauge("atoll_quota_warnings", "Quotas outside projects that are nearly used up.").Set(float64(warnings))
	out.Gauge("atoll_retention_paused", "1 while retention is paused.").SetBool(settings.GetRetentionPaused())
	out.Gauge("atoll_restore_unfinished", "1 while the restore of a backup is running, or was interrupted and not abandoned.").
		SetBool(k.store.UnfinishedRestore() != nil)
	out.Counter("atoll_retention_deleted_tags_total", "Tags that rules have deleted through this node.").Set(float64(k.tags.Load()))
	out.Counter("atoll_retention_deleted_images_total", "Manifests that rules have deleted through this node.").
		Set(float64(k.images.Load()))
	out.Counter("atoll_history_given_way_bytes_total", "History that this node has dropped early, since disks were nearly full.").
		Set(float64(k.gaveWay.Load()))
	scopes := append([]string{everything}, settings.GetUsageMetrics()...)
	slices.Sort(scopes)
	for _, scope := range slices.Compact(scopes) {
		k.collectUsage(out, scope)
	}
}

func (k *Keeper) collectUsage(out scrape.Output, name string) {
	used, err := k.store.LocalUsage(name)
	if err != nil {
		return // It is not counted yet.
	}
	out.Gauge("atoll_usage_images", "Manifests.", "scope").Set(float64(used.GetImages()), name)
	out.Gauge("atoll_usage_tags", "Tags.", "scope").Set(float64(used.GetTags()), name)
	out.Gauge("atoll_usage_bytes", "Bytes of manifests and blobs, without parity.", "scope").Set(float64(used.GetBytes()), name)
	out.Gauge("atoll_usage_own_bytes", "Bytes that no repository outside the scope has.", "scope").
		Set(float64(used.GetOwnBytes()), name)
	out.Gauge("atoll_usage_history_bytes", "Bytes that only history keeps.", "scope").Set(float64(used.GetHistoryBytes()), name)
	out.Counter("atoll_usage_pushes_total", "Pushes by tag, through all nodes.", "scope").Set(float64(used.GetPushes()), name)
	out.Counter("atoll_usage_pulls_total", "Pulls of manifests, through all nodes.", "scope").Set(float64(used.GetPulls()), name)
	out.Gauge("atoll_usage_last_push_timestamp_seconds", "Time of the last push, Unix time; 0 for none.", "scope").
		Set(float64(used.GetPushedUnixMs()/1000), name)
	out.Gauge("atoll_usage_last_pull_timestamp_seconds", "Time of the last pull, Unix time; 0 for none.", "scope").
		Set(float64(used.GetPulledUnixMs()/1000), name)
	scope, _ := policy.ParseScope(name) // What is no scope has no quota.
	if quota, found := k.store.LocalPolicy().Quota(scope); found {
		out.Gauge("atoll_quota_bytes", "The quota in bytes; 0 for none.", "scope").Set(float64(quota.Bytes), name)
		out.Gauge("atoll_quota_tags", "The quota in tags; 0 for none.", "scope").Set(float64(quota.Tags), name)
	}
}
