// Package upgrade raises the level of the cluster's state once all nodes know the next one.
package upgrade

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/peers"
	atoll "github.com/atollregistry/atoll/proto"
)

// QuietDay is how long all nodes must have run before the next level begins by itself. For that time the nodes can go back
// to the previous release without a hold.
const QuietDay = 24 * time.Hour

// restartTime is how long an outdated cluster waits for a member of an old release that has stopped answering.
const restartTime = time.Minute

// KnownLevels returns the levels that this program knows.
func KnownLevels() (levels []uint32) {
	for level := metadata.OldestLevel; level <= metadata.NewestLevel; level++ {
		levels = append(levels, level)
	}
	return levels
}

// ServedLevels returns the levels at which this program serves. A node that joins offers only those, so that a cluster
// of an older release refuses it.
func ServedLevels() []uint32 { return KnownLevels()[metadata.ServedLevel-metadata.OldestLevel:] }

// Member is what this node knows of a member's release and levels.
type Member struct {
	Name, Release string
	Levels        []uint32
	// Present says that it answers; running is how long its process has run.
	Present bool
	running time.Duration
	// mayRestart says that it has answered so lately that it may only be restarting.
	mayRestart bool
	// voter says that it counts for a quorum.
	voter bool
	// standbyLevel is the lowest of the standbys that ask it; 0 for none.
	standbyLevel uint32
}

// Plan has all that decides whether the level can rise.
type Plan struct {
	Level   uint32
	Held    bool
	Members []Member
}

// Next returns the next level if any member knows it, else 0.
func (p *Plan) Next() uint32 {
	next := p.Level + 1
	if slices.ContainsFunc(p.Members, func(r Member) bool { return slices.Contains(r.Levels, next) }) {
		return next
	}
	return 0
}

// IsOutdated reports whether the cluster serves nothing until its level has risen.
func (p *Plan) IsOutdated() bool { return p.Level < metadata.ServedLevel }

// Obstacles says what keeps the next level from beginning, and what to do about it.
//
// A member that is away may come back with the old release, which can't go on at a level that it does not know. It
// then stops, spoils nothing, and asks for the new release. A cluster that serves can afford to wait for that member.
// An outdated one can't, since its clients would wait too, so most voters are enough there. They keep the quorum
// whatever the others run. Only an old member that has just stopped is waited for: its operator may be going back.
func (p *Plan) Obstacles() (obstacles []string) {
	next := p.Next()
	if next == 0 {
		return nil
	}
	needed := max(next, metadata.ServedLevel)
	waitsForAll := !p.IsOutdated() || !p.areMostVotersPresent()
	for _, member := range p.Members {
		switch {
		case !member.Present && waitsForAll && p.IsOutdated(): // No quorum is left that could remove it.
			obstacles = append(obstacles, fmt.Sprintf("node %s does not answer: start it with the new release, "+
				"or run 'atoll cluster recover' if most voters are gone for good (docs/recover.md)", member.Name))
		case !member.Present && waitsForAll:
			obstacles = append(obstacles, fmt.Sprintf(
				"node %s does not answer: start it with the new release, or remove it with 'atoll node remove %[1]s'",
				member.Name))
		case (member.Present || member.mayRestart) && !slices.Contains(member.Levels, needed):
			obstacles = append(obstacles, fmt.Sprintf(
				"node %s does not know level %d: %s", member.Name, needed, p.adviseOnOldNode()))
		}
	}
	wouldLoseStandby := func(member Member) bool {
		return member.standbyLevel != 0 && member.standbyLevel < metadata.FollowedAt(next)
	}
	if slices.ContainsFunc(p.Members, wouldLoseStandby) {
		obstacles = append(obstacles, fmt.Sprintf("a standby has a lower level than %d, and would stop following: "+
			"finish its upgrade first and wait a minute, or remove that standby", next))
	}
	if p.Held {
		obstacles = append(obstacles, "an operator holds the upgrade: 'atoll upgrade resume' releases it")
	}
	return obstacles
}

func (p *Plan) adviseOnOldNode() string {
	if p.IsOutdated() {
		return "start all nodes with the new release, which can't be taken back, or all with the old one"
	}
	return "start it with the new release"
}

func (p *Plan) areMostVotersPresent() bool {
	voters, present := 0, 0
	for _, member := range p.Members {
		if member.voter {
			voters++
		}
		if member.voter && member.Present {
			present++
		}
	}
	return 2*present > voters
}

// Waits says all that the next level waits for, and what to do about it.
func (p *Plan) Waits() []string {
	obstacles := p.Obstacles()
	switch {
	case len(obstacles) > 0 || p.Next() == 0:
		return obstacles
	case p.IsOutdated():
		return []string{fmt.Sprintf("level %d begins as soon as the leader runs this release, "+
			"and can't be taken back", metadata.ServedLevel)}
	case p.Rest() > 0:
		return []string{fmt.Sprintf("level %d begins in %s, when all nodes have run for %s: "+
			"'atoll upgrade finish' begins it now", p.Next(), p.Rest().Round(time.Minute), QuietDay)}
	default:
		return nil
	}
}

// isDue reports whether the next level begins by itself now.
func (p *Plan) isDue() bool {
	return p.Next() != 0 && len(p.Obstacles()) == 0 && (p.IsOutdated() || p.Rest() == 0)
}

// Rest returns how much of the quiet day is left.
func (p *Plan) Rest() time.Duration {
	if len(p.Members) == 0 { // not a member yet
		return QuietDay
	}
	youngest := slices.MinFunc(p.Members, func(a, b Member) int { return cmp.Compare(a.running, b.running) })
	return max(0, QuietDay-youngest.running)
}

// Releases lists which nodes run which release; "" if all run the same.
func (p *Plan) Releases() string {
	nodes := map[string][]string{}
	var order []string
	for _, r := range p.Members {
		if r.Release == "" {
			continue // never heard from
		}
		if nodes[r.Release] == nil {
			order = append(order, r.Release)
		}
		nodes[r.Release] = append(nodes[r.Release], r.Name)
	}
	if len(order) < 2 {
		return ""
	}
	var parts []string
	for _, release := range order {
		parts = append(parts, strings.Join(nodes[release], ", ")+" "+release)
	}
	return strings.Join(parts, "; ")
}

// Tracker knows the progress of the cluster's upgrade, and moves it on.
type Tracker struct {
	Store *metadata.Store
	Peers *peers.Watcher
	// Replica tells who votes.
	Replica *consensus.Replica
	// Joining is held while a node joins through this one, and while the level rises.
	Joining sync.Mutex
	// Standbys is for this node's heartbeat.
	Standbys StandbyLevels
}

// Plan gathers what the members have reported. Those that have answered after since count as present.
func (u *Tracker) Plan(since time.Time) *Plan {
	p := &Plan{Level: u.Store.Level(), Held: u.Store.LocalSettings().GetUpgradeHeld()}
	voters := map[string]bool{}
	for _, inGroup := range u.Replica.Status().Members {
		voters[inGroup.ID] = inGroup.Voter
	}
	for _, node := range u.Peers.Members() {
		member := u.describe(node, since)
		member.voter = voters[node.Id]
		p.Members = append(p.Members, member)
	}
	slices.SortFunc(p.Members, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	return p
}

func (u *Tracker) describe(member *atoll.Node, since time.Time) Member {
	if member.Id == u.Peers.Self() {
		own := u.Peers.OwnHeartbeat()
		return Member{
			Name: member.Name, Release: own.Release, Levels: own.Levels, Present: true,
			running: time.Duration(own.RunningMs) * time.Millisecond, standbyLevel: own.StandbyLevel,
		}
	}
	stats, age, ok := u.Peers.LastHeartbeat(member.Id)
	if !ok {
		return Member{Name: member.Name}
	}
	return Member{
		Name: member.Name, Release: cmp.Or(stats.Release, UnknownRelease), Levels: stats.Levels, standbyLevel: stats.StandbyLevel,
		Present: !stats.Closing && !time.Now().Add(-age).Before(since), running: time.Duration(stats.RunningMs) * time.Millisecond,
		mayRestart: age < restartTime,
	}
}
