package signers

import "github.com/prometheus/client_golang/prometheus"

type metrics struct {
	examined   *prometheus.CounterVec
	incomplete prometheus.Counter
	signers    *prometheus.Desc
}

func newMetrics() metrics {
	m := metrics{
		examined: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "atoll_signatures_examined_total", Help: "Signatures and attestations that this node has checked against the signers.",
		}, []string{"format", "result"}),
		incomplete: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "atoll_signature_searches_incomplete_total", Help: "Searches for an image's signatures that ended before all was examined.",
		}),
		signers: prometheus.NewDesc("atoll_signers", "Signers of the cluster.", nil, nil),
	}
	for _, format := range []string{FormatBundle, FormatCosignTag, FormatNotation} {
		m.examined.WithLabelValues(format, "verified")
		m.examined.WithLabelValues(format, "rejected")
	}
	return m
}

func (m metrics) noteExamined(format string, result Result) {
	switch {
	case len(result.Rejections) > 0:
		m.examined.WithLabelValues(format, "rejected").Inc()
	case len(result.Signatures)+len(result.Attestations) > 0:
		m.examined.WithLabelValues(format, "verified").Inc()
	}
}

func (m metrics) noteEnd(result Result) {
	if result.Incomplete {
		m.incomplete.Inc()
	}
}

// Describe implements prometheus.Collector.
func (v *Verifier) Describe(to chan<- *prometheus.Desc) { prometheus.DescribeByCollect(v, to) }

// Collect implements prometheus.Collector.
func (v *Verifier) Collect(to chan<- prometheus.Metric) {
	v.examined.Collect(to)
	v.incomplete.Collect(to)
	to <- prometheus.MustNewConstMetric(v.signers, prometheus.GaugeValue, float64(len(v.store.LocalSigners())))
}
