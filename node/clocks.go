package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/health/scrape"
)

// outageShows bounds how long the status names an outage. A shorter one shows for as long as it has lasted.
const outageShows = 7 * 24 * time.Hour

// clockCapability reports when deletion waits because of an outage or a wrong clock.
func clockCapability(c *core) capability {
	return capability{
		metrics: []prometheus.Collector{scrape.Func(c.collectClock)},
		manual:  "docs/troubleshooting.md#a-clock-is-wrong",
		problems: func(context.Context) (problems, notes []string, err error) {
			if ahead := c.recordsAhead(); ahead > 0 {
				problems = append(problems, fmt.Sprintf("the cluster's records are dated %s ahead of the nodes' clocks, so deletion by age waits "+
					"and join tokens may be refused: if the clocks are behind, set them; if they are right, the cluster follows them by itself, "+
					"usually within minutes and at the latest once most nodes have run for a day", ahead))
			}
			if now, known := c.passed(); known {
				notes = outageNotes(c.store.LocalOutages(now), now)
			}
			return problems, notes, nil
		},
	}
}

// passed returns a time that most nodes' clocks have passed.
func (c *core) passed() (now time.Time, known bool) {
	if c.peers == nil { // while the node is being opened
		return time.Time{}, false
	}
	return c.peers.Passed()
}

// recordsAhead returns how far the state's clock is ahead of most nodes' clocks; 0 if that is within the tolerance, or unknown.
func (c *core) recordsAhead() time.Duration {
	clock, err := c.store.LocalClock()
	now, known := c.passed()
	if err != nil || !known || clock.Sub(now) <= metadata.ClockTolerance {
		return 0
	}
	return clock.Sub(now).Round(time.Second)
}

// outageNotes names the latest outage that is still worth knowing.
func outageNotes(outages metadata.Outages, now time.Time) []string {
	for _, outage := range slices.Backward(outages) {
		from := time.UnixMilli(outage.GetFromUnixMs()).UTC()
		until := time.UnixMilli(outage.GetUntilUnixMs()).UTC()
		length := until.Sub(from)
		if length > metadata.ClockTolerance && now.Sub(until) < min(length, outageShows) {
			return []string{fmt.Sprintf("the cluster did not serve from %s to %s, or its clocks have jumped: "+
				"deletion by age waits for as long; if that date is wrong, set the clocks", from.Format(time.RFC3339), until.Format(time.RFC3339))}
		}
	}
	return nil
}

func (c *core) collectClock(out scrape.Output) {
	var outageMS int64
	for _, outage := range c.store.LocalOutages(c.now()) {
		outageMS += outage.GetUntilUnixMs() - outage.GetFromUnixMs()
	}
	out.Gauge("atoll_outage_seconds", "Time in which the cluster did not serve, and which counts for no deletion by age.").
		Set(float64(outageMS / 1000))
	out.Gauge("atoll_records_ahead_seconds", "How far the cluster's records are dated ahead of most nodes' clocks.").
		Set(c.recordsAhead().Seconds())
}
