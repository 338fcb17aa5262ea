package webhook

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("atoll_webhook_"+name, help, append([]string{"webhook"}, labels...), nil)
}

// reportMetrics are the cluster's: every node has the same.
var reportMetrics = []struct {
	*prometheus.Desc
	kind  prometheus.ValueType
	value func(Report) float64
}{
	{describe("waiting_events", "Events still to be sent."), prometheus.GaugeValue, func(r Report) float64 { return float64(r.Waiting) }},
	{describe("oldest_age_seconds", "Age of the oldest waiting event; 0 if none waits."), prometheus.GaugeValue, oldestAge},
	{describe("set_aside_events", "Refused events that wait for a retry."), prometheus.GaugeValue, func(r Report) float64 { return float64(r.SetAside) }},
	{describe("delivered_total", "Events delivered."), prometheus.CounterValue, func(r Report) float64 { return float64(r.GetDelivered()) }},
	{describe("failed_total", "Requests that failed."), prometheus.CounterValue, func(r Report) float64 { return float64(r.GetFailed()) }},
	{describe("dropped_total", "Changes that were lost to expiry or a failover."), prometheus.CounterValue,
		func(r Report) float64 { return float64(r.GetDropped()) }},
}

var pullsMetric = describe("pulls_total", "Pull events of this node, by whether they were delivered or lost.", "result")

func oldestAge(r Report) float64 {
	if r.Oldest.IsZero() {
		return 0
	}
	return max(0, time.Since(r.Oldest).Seconds())
}

// Describe implements prometheus.Collector.
func (w *Webhooks) Describe(descriptions chan<- *prometheus.Desc) {
	for _, m := range reportMetrics {
		descriptions <- m.Desc
	}
	descriptions <- pullsMetric
}

// Collect implements prometheus.Collector. It leaves out the webhooks of projects: there can be thousands, their names may be private,
// and they are no reason to alert an operator.
func (w *Webhooks) Collect(metrics chan<- prometheus.Metric) {
	for _, hook := range w.Store.LocalWebhooks() {
		if hook.GetProject() != "" {
			continue
		}
		report, err := w.Report(hook, 0)
		if err != nil {
			w.Log.Warn().Err(err).Msg("no metrics of webhooks")
			return
		}
		for _, m := range reportMetrics {
			metrics <- prometheus.MustNewConstMetric(m.Desc, m.kind, m.value(report), hook.GetName())
		}
	}
	for _, q := range w.pulls.list("") {
		metrics <- prometheus.MustNewConstMetric(pullsMetric, prometheus.CounterValue, float64(q.delivered.Load()), q.name, "delivered")
		metrics <- prometheus.MustNewConstMetric(pullsMetric, prometheus.CounterValue, float64(q.lost.Load()), q.name, "lost")
	}
}
