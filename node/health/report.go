package health

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/node/health/scrape"
)

// Problems returns the lines for the status. A broken network is a problem, and a busy one is a note.
func (m *Monitor) Problems(context.Context) (problems, notes []string, err error) {
	verdicts := *m.verdicts.Load()
	problems, notes = describe(verdicts)
	clientProblems, clientNotes := describeClients(verdicts)
	return append(problems, clientProblems...), append(notes, clientNotes...), nil
}

func describe(verdicts map[string]verdict) (problems, notes []string) {
	var busy []string
	for _, v := range verdicts {
		switch {
		case v.setAside:
			problems = append(problems, fmt.Sprintf("node %s is set aside, since %s", v.name, v.explain()))
		case v.isSlow():
			notes = append(notes, v.explain())
		case v.fault != "":
			problems = append(problems, v.explain())
		}
		if v.busy {
			busy = append(busy, v.name)
		}
	}
	slices.Sort(problems)
	slices.Sort(notes)
	slices.Sort(busy)
	if len(busy) > 0 {
		notes = append(notes, fmt.Sprintf("the cluster is busy: transfers fill the network link of %s, so clients take turns: "+
			"if that lasts, add nodes or edges (docs/troubleshooting.md#pulls-or-pushes-are-slow)", strings.Join(busy, ", ")))
	}
	return problems, notes
}

// explain says what is wrong, in which direction, and what to do.
func (v verdict) explain() string {
	const more = "; 'atoll status --links' measures all links (docs/troubleshooting.md#a-node-is-set-aside)"
	others := strings.Join(v.by, ", ")
	way := fmt.Sprintf("from %s to %s", others, v.name)
	switch {
	case v.receiving && v.sending:
		way += " and back"
	case v.sending:
		way = fmt.Sprintf("from %s to %s", v.name, others)
	}
	switch v.fault {
	case faultSlow:
		return fmt.Sprintf("the network %s carries %.1f Mbit/s, and other links %.0f Mbit/s: check the network card, cable and switch port of %s"+more,
			way, megabits(v.bytesPerSecond), megabits(v.usualBytesPerSecond), v.name)
	case faultSlowDisk:
		return fmt.Sprintf("disk %s of %s is %s at most %.1f MB/s, and those of other nodes %.0f MB/s: "+
			"check the drive and what else uses it, or replace it (docs/troubleshooting.md#a-node-is-set-aside)",
			v.slowDisk.Folder, v.name, v.direction(), float64(v.bytesPerSecond)/1e6, float64(v.usualBytesPerSecond)/1e6)
	case faultLargePackets:
		return fmt.Sprintf("large packets %s are lost: give the machines and all devices between them the same MTU"+more, way)
	}
	return fmt.Sprintf("connections %s fail, although they work the other way: check the firewalls on the way to its cluster port"+more, way)
}

func megabits(bytes uint64) float64 { return float64(bytes) * 8 / 1e6 }

func (v verdict) direction() string {
	switch {
	case v.fault == faultSlowDisk && v.slowDisk.Reading:
		return "reading"
	case v.fault == faultSlowDisk:
		return "writing"
	case v.receiving && v.sending:
		return "both"
	case v.sending:
		return "outbound"
	}
	return "inbound"
}

// Export sets the metrics of the network.
func (m *Monitor) Export(out scrape.Output) {
	out.Gauge("atoll_network_busy", "1 while transfers fill this node's network link, so that its clients take turns.").
		SetBool(m.verdictOn(m.peers.Self()).busy)
	aside := out.Gauge("atoll_network_set_aside",
		"1 for a node that is set aside because its network or a disk only half works, with the fault and its direction at that node; otherwise 0.", "name", "fault", "direction")
	for _, v := range *m.verdicts.Load() {
		exportClients(out, v)
		if v.setAside {
			aside.Set(1, v.name, v.fault, v.direction())
		} else {
			aside.Set(0, v.name, "none", "none")
		}
	}
}
