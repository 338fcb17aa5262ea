package inventory

import (
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// longWait is the time after which the status mentions that a layer of a new image waits.
const longWait = 15 * time.Minute

// failuresLooked is among how many layers of each queue the status looks for failures.
const failuresLooked = 100

// outcomes are the labels of the phases in which a try can end.
var outcomes = map[proto.LayerPhase]string{
	proto.LayerPhase_LAYER_PHASE_EXAMINED:     "examined",
	proto.LayerPhase_LAYER_PHASE_NOT_EXAMINED: "not_examined",
	proto.LayerPhase_LAYER_PHASE_WAITING:      "postponed",
}

var layersDescription = prometheus.NewDesc("atoll_inventory_layers", "Layers in the cluster, by how far they have been read for their packages.", []string{"state"}, nil)

// Metrics are a node's metrics about reading layers.
type Metrics struct {
	store      *metadata.Store
	reads      *prometheus.CounterVec
	bytes, cpu prometheus.Counter
}

// NewMetrics returns the metrics of a node.
func NewMetrics(store *metadata.Store) *Metrics {
	m := &Metrics{
		store: store,
		reads: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "atoll_inventory_reads_total", Help: "Tries of this node to read a layer, by outcome."}, []string{"outcome"}),
		bytes: prometheus.NewCounter(prometheus.CounterOpts{Name: "atoll_inventory_read_bytes_total", Help: "Stored size of the layers that this node has given to a reader."}),
		cpu:   prometheus.NewCounter(prometheus.CounterOpts{Name: "atoll_inventory_cpu_seconds_total", Help: "CPU time of the processes that have read layers on this node."}),
	}
	for _, outcome := range outcomes {
		m.reads.WithLabelValues(outcome)
	}
	return m
}

// Describe implements prometheus.Collector.
func (m *Metrics) Describe(to chan<- *prometheus.Desc) {
	to <- layersDescription
	for _, c := range []prometheus.Collector{m.reads, m.bytes, m.cpu} {
		c.Describe(to)
	}
}

// Collect implements prometheus.Collector.
func (m *Metrics) Collect(to chan<- prometheus.Metric) {
	for _, c := range []prometheus.Collector{m.reads, m.bytes, m.cpu} {
		c.Collect(to)
	}
	counts, err := m.store.LocalLayerCounts()
	if err != nil {
		return
	}
	for state, count := range map[string]uint64{"waiting": counts.Waiting, "reading": counts.Reading, "examined": counts.Examined, "not_examined": counts.NotExamined} {
		to <- prometheus.MustNewConstMetric(layersDescription, prometheus.GaugeValue, float64(count), state)
	}
}

// Notes returns the lines for the status. They are no problems: pushes and pulls work all the same.
func (i *Inventory) Notes(now time.Time) (notes []string, err error) {
	if !i.On() {
		return nil, nil
	}
	counts, err := i.store.LocalLayerCounts()
	if err != nil {
		return nil, err
	}
	for _, queue := range []metadata.LayerQueue{metadata.LayersNew, metadata.LayersBacklog} {
		first, err := i.store.LocalLayerQueue(queue, nil, 1)
		if err != nil {
			return nil, err
		}
		if len(first) > 0 && now.Sub(time.UnixMilli(first[0].State.GetTimeUnixMs())) > longWait {
			return []string{fmt.Sprintf("layers have waited for more than %.0f minutes to be read for their packages, and %d are left: see 'atoll security inventory status'",
				longWait.Minutes(), counts.Waiting)}, nil
		}
	}
	return i.failureNotes(now)
}

// failureNotes names a failure that is not the layer's fault. While every try fails, no layer is ever overdue.
func (i *Inventory) failureNotes(now time.Time) ([]string, error) {
	since := &metadata.QueuedLayer{State: &proto.LayerState{TimeUnixMs: now.Add(-newTriesAfter).UnixMilli()}}
	for _, queue := range []metadata.LayerQueue{metadata.LayersNotExamined, metadata.LayersNew, metadata.LayersBacklog} {
		layers, err := i.store.LocalLayerQueue(queue, since, failuresLooked)
		if err != nil {
			return nil, err
		}
		tries, remedy := uint32(1), "it will be tried again"
		if queue == metadata.LayersNotExamined {
			tries, remedy = maxTries, "remove the cause, and run 'atoll security inventory retry'"
		}
		for _, layer := range layers {
			if layer.State.GetTries() >= tries && layer.State.GetReason() != "" { // What is left of a batch has none.
				return []string{fmt.Sprintf("a layer could not be read for its packages (%s): %s", layer.State.GetReason(), remedy)}, nil
			}
		}
	}
	return nil, nil
}
