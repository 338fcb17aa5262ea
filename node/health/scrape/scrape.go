// Package scrape exports metrics whose values are read at each scrape. A metric is declared once, where it is set.
package scrape

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Func is a prometheus.Collector that sets its metrics at each scrape.
type Func func(Output)

// Describe implements prometheus.Collector. It describes nothing, so the registry checks the metrics when it gathers them.
func (Func) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (f Func) Collect(out chan<- prometheus.Metric) { f(out) }

// Output receives the metrics of one scrape.
type Output chan<- prometheus.Metric

// Gauge declares a gauge. It is left out of the scrape unless it is set.
func (out Output) Gauge(name, help string, labels ...string) Metric {
	return Metric{out, prometheus.NewDesc(name, help, labels, nil), prometheus.GaugeValue}
}

// Counter is Gauge for a counter.
func (out Output) Counter(name, help string, labels ...string) Metric {
	return Metric{out, prometheus.NewDesc(name, help, labels, nil), prometheus.CounterValue}
}

// Metric is set once for each combination of its labels' values.
type Metric struct {
	out         Output
	description *prometheus.Desc
	kind        prometheus.ValueType
}

// Set exports a number.
func (m Metric) Set(value float64, labels ...string) {
	m.out <- prometheus.MustNewConstMetric(m.description, m.kind, value, labels...)
}

// SetBool exports 1 or 0.
func (m Metric) SetBool(holds bool, labels ...string) {
	value := 0.0
	if holds {
		value = 1
	}
	m.Set(value, labels...)
}

// SetTime exports Unix time, or 0 for the zero time.
func (m Metric) SetTime(t time.Time, labels ...string) { m.Set(float64(max(t.Unix(), 0)), labels...) }
