package main

import (
	"context"
	"errors"
	"time"

	"github.com/atollregistry/atoll/cmd/bench"
)

// cost is what a turn has taken of a server's processors.
type cost struct {
	// Busiest and All are the CPU time of one process and of all, less what they take when idle, in the unit of the row's costMetric.
	Busiest float64 `json:"busiest"`
	All     float64 `json:"all"`
	// Throttled is the share of the periods in which a process has used up its cap.
	Throttled float64 `json:"throttled"`
}

// meter caps a server for its turns, and finds their costs.
type meter struct {
	server served
	groups cgroups
	// idlePercent is the share of a core that an average process takes at rest.
	idlePercent float64
	// These are from the turn's beginning.
	began              time.Time
	cpu                []time.Duration
	periods, throttled float64
}

// prepare is called while the server is at rest.
func (m *meter) prepare(ctx context.Context, capPercent int) error {
	if m.idlePercent == 0 {
		shares, err := coreShares(ctx, m.server.processes(), time.Second)
		if err != nil {
			return err
		}
		for _, share := range shares {
			m.idlePercent += share / float64(len(shares))
		}
	}
	if capPercent == 0 {
		return nil
	}
	return m.groups.confine(m.server.processes(), capPercent)
}

func (m *meter) begin() (err error) {
	m.began = time.Now()
	if m.cpu, err = cpuTimes(m.server.processes()); err != nil {
		return err
	}
	m.periods, m.throttled, err = m.groups.periods()
	return err
}

// end lifts the cap.
func (m *meter) end(turn bench.Turn, by bench.Metric) (spent cost, _ error) {
	work := float64(turn.Bytes) / 1e9
	if by == bench.CPUPerOperation {
		work = float64(turn.Operations) / 1e3
	}
	idle := time.Since(m.began).Seconds() * m.idlePercent / 100
	cpu, cpuErr := cpuTimes(m.server.processes())
	for i := range cpu {
		net := max(0, (cpu[i]-m.cpu[i]).Seconds()-idle) / work
		spent.Busiest = max(spent.Busiest, net)
		spent.All += net
	}
	periods, throttled, err := m.groups.periods()
	spent.Throttled = (throttled - m.throttled) / max(1, periods-m.periods)
	return spent, errors.Join(cpuErr, err, m.groups.release())
}

// costOf returns the medians of a server's turns.
func (r *result) costOf(server *bench.RegistryReport) cost {
	var busiest, all, throttled []float64
	for _, turn := range r.Costs[server.Name] {
		busiest, all, throttled = append(busiest, turn.Busiest), append(all, turn.All), append(throttled, turn.Throttled)
	}
	return cost{medianOf(busiest), medianOf(all), medianOf(throttled)}
}
