package timeline

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	timelineapi "github.com/atollregistry/atoll/gateway/api/cluster/timeline"
	"github.com/atollregistry/atoll/proto"
)

// latencyPercent is the percentile that stands for a minute's latency.
const latencyPercent = 95

// traffic reads the gateway's counters once a minute, so requests pay nothing for it.
type traffic struct {
	// counters has only the gateway's metrics, since others take work to read.
	counters *prometheus.Registry

	mu   sync.Mutex // guards what follows
	past []*proto.TrafficCounts
	// began is when the current minute did, and base has the counters then.
	began time.Time
	base  totals
}

// totals count from the start of the process.
type totals struct {
	requests, errors, manifests uint64
	// bytes are by direction.
	bytes map[string]uint64
	// within counts the requests for manifests that took at most so many seconds.
	within map[float64]uint64
}

func newTraffic() *traffic {
	now := time.Now()
	intoMinute := now.Sub(now.Truncate(time.Minute))
	return &traffic{counters: prometheus.NewRegistry(), began: now.Add(-intoMinute)} // Unlike Truncate, Add keeps the monotonic reading.
}

// Tap returns a registerer for the gateway that passes its metrics on to next, and lets the service read them.
func (s *Service) Tap(next prometheus.Registerer) prometheus.Registerer {
	return tap{next, s.traffic.counters}
}

type tap struct {
	prometheus.Registerer
	counters *prometheus.Registry
}

func (t tap) Register(collector prometheus.Collector) error {
	return errors.Join(t.Registerer.Register(collector), t.counters.Register(collector))
}

// Traffic implements proto.TimelineServer.
func (s *Service) Traffic(context.Context, *proto.TimelineRequest) (*proto.TrafficReport, error) {
	return s.traffic.report(), nil
}

// advance closes the minutes that are over.
func (t *traffic) advance() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for time.Since(t.began) >= time.Minute {
		now := t.read()
		t.past = append(t.past, now.minus(t.base))
		t.base = now
		t.began = t.began.Add(time.Minute)
		if len(t.past) == timelineapi.MinutesKept {
			t.past = t.past[1:]
		}
	}
}

func (t *traffic) report() *proto.TrafficReport {
	t.advance()
	t.mu.Lock()
	defer t.mu.Unlock()
	current := t.read().minus(t.base)
	return &proto.TrafficReport{Minutes: append(slices.Clone(t.past), current)}
}

func (t *traffic) read() totals {
	sum := totals{bytes: map[string]uint64{}, within: map[float64]uint64{}}
	families, _ := t.counters.Gather() // Plain counters and histograms can't fail.
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			labels := map[string]string{}
			for _, label := range metric.GetLabel() {
				labels[label.GetName()] = label.GetValue()
			}
			count := uint64(metric.GetCounter().GetValue())
			switch name, operation := family.GetName(), labels["operation"]; {
			case name == "atoll_gateway_body_bytes_total":
				sum.bytes[labels["direction"]] += count
			case name == "atoll_gateway_requests_total" && operation != "api" && operation != "pages": // An open page keeps asking.
				sum.requests += count
				if strings.HasPrefix(labels["status"], "5") {
					sum.errors += count
				}
			case name == "atoll_gateway_request_seconds" && operation == "manifest": // The time of a blob tells only its size.
				sum.manifests += metric.GetHistogram().GetSampleCount()
				for _, bucket := range metric.GetHistogram().GetBucket() {
					sum.within[bucket.GetUpperBound()] += bucket.GetCumulativeCount()
				}
			}
		}
	}
	return sum
}

func (t totals) minus(base totals) *proto.TrafficCounts {
	counts := &proto.TrafficCounts{
		Requests: t.requests - base.requests, Errors: t.errors - base.errors,
		SentBytes: t.bytes["sent"] - base.bytes["sent"], ReceivedBytes: t.bytes["received"] - base.bytes["received"],
	}
	manifests := t.manifests - base.manifests
	if manifests == 0 {
		return counts
	}
	for _, seconds := range slices.Sorted(maps.Keys(t.within)) {
		counts.LatencyUs = uint64(seconds * 1e6)
		if 100*(t.within[seconds]-base.within[seconds]) >= latencyPercent*manifests {
			break
		}
	}
	return counts
}
