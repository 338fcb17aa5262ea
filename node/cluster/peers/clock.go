package peers

import (
	"fmt"
	"strings"
	"time"

	"github.com/atollregistry/atoll/metadata"
	atoll "github.com/atollregistry/atoll/proto"
)

// ClockOf returns a member's clock now; zero if the member has not answered lately, or does not report it.
func (p *Watcher) ClockOf(member *atoll.Node) time.Time {
	if member.Id == p.id {
		return time.Now()
	}
	stats, age, ok := p.LastHeartbeat(member.Id)
	if !ok || stats.ClockUnixMs == 0 || age > DownSilence {
		return time.Time{}
	}
	return time.UnixMilli(stats.ClockUnixMs).Add(age)
}

// clocks returns the known clocks with their members' names. asked counts all members.
func (p *Watcher) clocks() (asked int, names []string, clocks []time.Time) {
	members := p.Members()
	for _, member := range members {
		if clock := p.ClockOf(member); !clock.IsZero() {
			names, clocks = append(names, member.Name), append(clocks, clock)
		}
	}
	return len(members), names, clocks
}

// Now is the time for this node's timestamps: its own clock, unless most nodes say that this is ahead.
func (p *Watcher) Now() time.Time {
	own := time.Now()
	asked, _, clocks := p.clocks()
	if _, latest, ok := metadata.MostSay(asked, clocks); ok && own.Sub(latest) > metadata.ClockTolerance {
		return latest
	}
	return own
}

// Passed returns a time that most nodes' clocks have passed; ok is false if too few are known.
func (p *Watcher) Passed() (now time.Time, ok bool) {
	asked, _, clocks := p.clocks()
	earliest, _, ok := metadata.MostSay(asked, clocks)
	return earliest, ok
}

// ClockFaults says which nodes' clocks are wrong, or that they differ without a majority.
func (p *Watcher) ClockFaults() []string {
	_, names, clocks := p.clocks()
	return clockFaults(names, clocks)
}

func clockFaults(names []string, clocks []time.Time) (faults []string) {
	var reference time.Time
	agreeing, most := 0, time.Duration(0)
	for _, candidate := range clocks {
		alike := 0
		for _, clock := range clocks {
			most = max(most, clock.Sub(candidate))
			if clock.Sub(candidate).Abs() <= metadata.ClockTolerance {
				alike++
			}
		}
		if alike > agreeing {
			reference, agreeing = candidate, alike
		}
	}
	if 2*agreeing <= len(clocks) && len(clocks) > 0 {
		return []string{fmt.Sprintf("the clocks of nodes %s differ by up to %s", strings.Join(names, ", "), most.Round(time.Second))}
	}
	for i, clock := range clocks {
		switch ahead := clock.Sub(reference); {
		case ahead > metadata.ClockTolerance:
			faults = append(faults, fmt.Sprintf("the clock of node %s is %s ahead of the others", names[i], ahead.Round(time.Second)))
		case -ahead > metadata.ClockTolerance:
			faults = append(faults, fmt.Sprintf("the clock of node %s is %s behind the others", names[i], (-ahead).Round(time.Second)))
		}
	}
	return faults
}
