// Package upgrade raises the level of the cluster's state once all nodes know the next one.
package upgrade

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/peers"
	atoll "github.com/atollregistry/atoll/proto"
)

// QuietDay is how long all nodes must have run before the next level begins by itself. For that time the nodes can go back
// to the previous release without a hold.
const QuietDay = 24 * time.Hour

// KnownLevels returns the levels that this program knows.
func KnownLevels() (levels []uint32) {
	for level := metadata.OldestLevel; level <= metadata.NewestLevel; level++ {
		levels = append(levels, level)
	}
	return levels
}

// LevelsOf returns the levels that a node knows, from its report: release 0.1.0 reports none.
func LevelsOf(said []uint32) []uint32 {
	if len(said) == 0 {
		return []uint32{metadata.OldestLevel}
	}
	return said
}

// Member is what this node knows of a member's release and levels.
type Member struct {
	Name, Release string
	Levels        []uint32
	// Present says that it answers; running is how long its process has run.
	Present bool
	running time.Duration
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

// Obstacles says what keeps the next level from beginning, and what to do about it.
func (p *Plan) Obstacles() (obstacles []string) {
	next := p.Next()
	if next == 0 {
		return nil
	}
	for _, r := range p.Members {
		switch {
		case !r.Present:
			obstacles = append(obstacles, fmt.Sprintf("node %s does not answer: start it, or remove it with 'atoll node remove %s'", r.Name, r.Name))
		case !slices.Contains(r.Levels, next):
			obstacles = append(obstacles, fmt.Sprintf("node %s does not know level %d: start it with the new release", r.Name, next))
		}
	}
	if slices.ContainsFunc(p.Members, func(r Member) bool { return r.standbyLevel != 0 && r.standbyLevel < metadata.FollowedAt(next) }) {
		obstacles = append(obstacles, fmt.Sprintf("a standby has a lower level than %d, and would stop following: "+
			"finish its upgrade first and wait a minute, or remove that standby", next))
	}
	if p.Held {
		obstacles = append(obstacles, "an operator holds the upgrade: 'atoll upgrade resume' releases it")
	}
	return obstacles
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
	Hold  *Hold
	// Joining is held while a node joins through this one, and while the level rises.
	Joining sync.Mutex
	// Standbys is for this node's heartbeat.
	Standbys StandbyLevels
}

// Plan gathers what the members have reported. Those that have answered after since count as present.
func (u *Tracker) Plan(since time.Time) *Plan {
	p := &Plan{Level: u.Store.Level(), Held: u.Hold.isHeld(u.Store)}
	for _, member := range u.Peers.Members() {
		p.Members = append(p.Members, u.describe(member, since))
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
		Name: member.Name, Release: cmp.Or(stats.Release, UnknownRelease), Levels: LevelsOf(stats.Levels), standbyLevel: stats.StandbyLevel,
		Present: !stats.Closing && !time.Now().Add(-age).Before(since), running: time.Duration(stats.RunningMs) * time.Millisecond,
	}
}
