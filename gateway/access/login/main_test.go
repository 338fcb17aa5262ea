package login

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/atollregistry/atoll/gateway/limit"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func testMetrics() limit.Metrics {
	return limit.Metrics{InUse: prometheus.NewGauge(prometheus.GaugeOpts{}), Refused: prometheus.NewCounter(prometheus.CounterOpts{})}
}
