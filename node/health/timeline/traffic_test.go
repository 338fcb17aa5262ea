package timeline

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

func TestLatencyIsThatOfItsMinuteForAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		traffic := newTraffic()
		options := prometheus.HistogramOpts{Name: "atoll_gateway_request_seconds", Buckets: []float64{.01, 1, 10}}
		seconds := prometheus.NewHistogramVec(options, []string{"operation"})
		traffic.counters.MustRegister(seconds)
		pass := func(d time.Duration) {
			traffic.began = traffic.began.Add(-d)
			traffic.advance()
		}
		for range 99 {
			seconds.WithLabelValues("manifest").Observe(.005)
			seconds.WithLabelValues("blob").Observe(5)
		}
		seconds.WithLabelValues("manifest").Observe(5)
		pass(time.Minute)
		seconds.WithLabelValues("manifest").Observe(.5)
		pass(58 * time.Minute)
		for _, want := range []uint64{10_000, 1_000_000, 0} {
			if minutes := traffic.report().Minutes; len(minutes) != 60 || minutes[0].LatencyUs != want {
				t.Errorf("the oldest of %d minutes has %v, want a latency of %d µs", len(minutes), minutes[0], want)
			}
			pass(time.Minute)
		}
	})
}
