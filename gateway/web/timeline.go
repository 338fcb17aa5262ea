package web

import (
	"net/http"
	"slices"

	"github.com/atollregistry/atoll/gateway/api"
	timelineapi "github.com/atollregistry/atoll/gateway/api/cluster/timeline"
	"github.com/atollregistry/atoll/gateway/web/internal/plot"
)

// timelineShown is how many entries a page has.
const timelineShown = 15

// timeline is a page of the cluster's timeline, or the reason why there is none.
type timeline struct {
	api.List[timelineapi.TimelineEntry]
	After, Fault string
}

func (p *Pages) timelineOf(r *http.Request) timeline {
	shown := timeline{After: r.URL.Query().Get("after")}
	if err := p.call(r, timelineapi.ListTimeline, api.Page{Limit: timelineShown, After: shown.After}, &shown.List); err != nil {
		shown.Fault = err.Error()
	}
	return shown
}

// nodeTraffic has a chart for each measure, unless there is an error.
type nodeTraffic struct {
	timelineapi.NodeTraffic
	Charts []trafficChart
}

type trafficChart struct {
	plot.Plot
	Name, Class string
	Total, Peak uint64
}

// PeakMS is the peak of a latency.
func (c trafficChart) PeakMS() float64 { return float64(c.Peak) / 1000 }

var trafficMeasures = []struct {
	name, class string
	unit        plot.Unit
	of          func(timelineapi.TrafficMinute) uint64
}{
	{"Requests", "requests", plot.Number, func(m timelineapi.TrafficMinute) uint64 { return m.Requests }},
	{"Errors", "errors", plot.Number, func(m timelineapi.TrafficMinute) uint64 { return m.Errors }},
	{"Latency", "latency", plot.Microseconds, func(m timelineapi.TrafficMinute) uint64 { return m.LatencyMicroseconds }},
	{"Bytes", "sizes", plot.Bytes, func(m timelineapi.TrafficMinute) uint64 { return m.SentBytes + m.ReceivedBytes }},
}

// chartsOf returns a chart of each measure for each series that has values. All get the same scales, so that one that differs stands out.
func chartsOf(columns int, all ...[]timelineapi.TrafficMinute) [][]trafficChart {
	charts := make([][]trafficChart, len(all))
	for _, measure := range trafficMeasures {
		var highest uint64
		bySeries := map[int][]uint64{}
		for i, minutes := range all {
			for _, minute := range minutes {
				bySeries[i] = append(bySeries[i], measure.of(minute))
				highest = max(highest, measure.of(minute))
			}
		}
		for i, values := range bySeries {
			chart := trafficChart{
				Name: measure.name, Class: measure.class, Peak: slices.Max(values),
				Plot: plot.Undated(values, columns, highest, measure.unit),
			}
			for _, value := range values {
				chart.Total += value
			}
			charts[i] = append(charts[i], chart)
		}
	}
	return charts
}

func (p *Pages) trafficOf(r *http.Request) (shown []nodeTraffic) {
	var nodes []timelineapi.NodeTraffic
	if err := p.call(r, timelineapi.GetTraffic, api.None{}, &nodes); err != nil {
		return nil
	}
	var minutes [][]timelineapi.TrafficMinute
	for _, node := range nodes {
		minutes = append(minutes, node.Minutes)
	}
	for i, charts := range chartsOf(timelineapi.MinutesKept, minutes...) {
		shown = append(shown, nodeTraffic{nodes[i], charts})
	}
	return shown
}

// dayOf returns the charts of the whole cluster; none if they can't be read.
func (p *Pages) dayOf(r *http.Request) []trafficChart {
	var day []timelineapi.TrafficMinute
	if err := p.call(r, timelineapi.GetClusterTraffic, api.None{}, &day); err != nil {
		return nil
	}
	return chartsOf(timelineapi.PeriodsKept, day)[0]
}
