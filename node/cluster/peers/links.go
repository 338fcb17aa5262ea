package peers

import (
	"time"

	atoll "github.com/atollregistry/atoll/proto"
)

// This file tells a broken link from a dead node, by what the nodes report of each other.

const (
	// brokenAfter is how long a node must have missed another before the link between them counts as broken. By then, a node that has
	// died is unreachable for all, and one that has started is known to all.
	brokenAfter = HealthyFor + heartbeatTimeout
	// startingFor is how long a node may take from its start to being ready.
	startingFor = 15 * time.Second
)

// Report is a node's last heartbeat, as this node has it.
type Report struct {
	ID string
	// Stats is nil if the node has never answered.
	Stats *atoll.HeartbeatResponse
	// Silence is how long it has been asked without an answer.
	Silence time.Duration
	// unreadyFor is how long its answers have said that it is not ready.
	unreadyFor time.Duration
}

// Links says which members this node does not reach, for its heartbeat.
func (p *Watcher) Links() *atoll.Links {
	links := &atoll.Links{SilentMs: map[string]int64{}}
	for _, member := range p.Members() {
		if member.Id == p.id {
			continue
		}
		if r := p.reportOf(member.Id); r.Stats == nil || r.Silence >= PromptFor {
			links.SilentMs[member.Id] = r.Silence.Milliseconds()
		}
	}
	if p.Health != nil {
		p.Health.Report(links)
	}
	return links
}

// Unreached returns the names of the other members that have answered this node since a time, but that the node with this id does not
// reach by its last heartbeat. That happens for a while after a member has moved to a new address, since DNS answers are cached.
func (p *Watcher) Unreached(id string, since time.Time) (names []string) {
	silent := p.reportOf(id).Stats.GetLinks().GetSilentMs()
	for _, member := range p.Members() {
		_, missed := silent[member.Id]
		if _, age, ok := p.LastHeartbeat(member.Id); missed && ok && member.Id != p.id && age <= time.Since(since) {
			names = append(names, member.Name)
		}
	}
	return names
}

// Reports returns a report for each member, this node included, by id.
func (p *Watcher) Reports() map[string]Report {
	reports := map[string]Report{}
	for _, member := range p.Members() {
		reports[member.Id] = p.reportOf(member.Id)
	}
	reports[p.id] = Report{ID: p.id, Stats: p.OwnHeartbeat()}
	return reports
}

func (p *Watcher) reportOf(id string) Report {
	r := Report{ID: id, Silence: p.Silence(id)}
	p.mu.Lock()
	defer p.mu.Unlock()
	if known := p.known[id]; known != nil {
		r.Stats = known.stats
		if !known.unreadySince.IsZero() {
			r.unreadyFor = known.answered.Sub(known.unreadySince)
		}
	}
	return r
}

// hear records an answer.
func (k *peer) hear(answer *atoll.HeartbeatResponse, now time.Time) {
	switch {
	case answer.Ready || answer.Closing:
		k.unreadySince = time.Time{}
	case k.unreadySince.IsZero() || now.Sub(k.answered) >= HealthyFor:
		k.unreadySince = now
	}
	k.answered, k.stats = now, answer
	k.links = answer.Links
	k.reported = now
}

func (r Report) answers() bool { return r.Stats != nil && r.Silence < HealthyFor }

// hasRunFor reports whether the node answers, has run for so long, and is not stopping.
func (r Report) hasRunFor(d time.Duration) bool {
	return r.answers() && !r.Stats.Closing && r.Stats.RunningMs >= d.Milliseconds()
}

// StaysUnready reports whether the node answers, but has not been ready for a while, although it is neither starting nor
// stopping. Nodes stay ready during an election.
func (r Report) StaysUnready() bool { return r.hasRunFor(startingFor) && r.unreadyFor >= HealthyFor }

// IsCutFrom reports whether both nodes answer this one, but one of them does not reach the other.
func (r Report) IsCutFrom(other Report) bool {
	silentMs := max(r.Stats.GetLinks().GetSilentMs()[other.ID], other.Stats.GetLinks().GetSilentMs()[r.ID])
	return r.hasRunFor(brokenAfter) && other.hasRunFor(brokenAfter) && silentMs >= brokenAfter.Milliseconds()
}

// Vouches reports whether the node has had an answer from another one well after that one fell silent here.
func (r Report) Vouches(silent Report) bool {
	_, missed := r.Stats.GetLinks().GetSilentMs()[silent.ID]
	return r.answers() && r.Stats.Links != nil && !missed && !silent.answers() && silent.Silence > r.Silence+2*PromptFor
}
