package timeline

import (
	"context"
	"sync"
	"time"

	"github.com/atollregistry/atoll/node/cluster/peers"
	"github.com/atollregistry/atoll/proto"
)

// leastGap is the shortest time without a quorum that counts: the pause between two linearizable reads, and a slow election.
const leastGap = 5 * time.Second

// memory is what this process has seen, for a leader that has not.
type memory struct {
	process uint64
	// stopped is when an earlier process was last known to run.
	stopped, started time.Time

	mu         sync.Mutex // guards what follows
	lastQuorum time.Time
	gap        gap
	contacts   map[string]contact
}

// gap is a time without contact with a quorum, and the term at its end.
type gap struct {
	since, until time.Time
	term         uint64
}

// contact has another node's last heartbeat, and the one after which it last fell silent or restarted.
type contact struct{ last, lost heartbeat }

type heartbeat struct {
	at      time.Time
	closing bool
}

// remember takes one look.
func (s *Service) remember() {
	m := s.memory
	m.mu.Lock()
	defer m.mu.Unlock()
	if read := s.LastQuorum(); read != nil {
		if read.Sub(m.lastQuorum) >= leastGap {
			m.gap = gap{m.lastQuorum, *read, s.Replica.Status().Term}
		}
		m.lastQuorum = *read
	}
	contacts := make(map[string]contact, len(m.contacts))
	for _, member := range s.Peers.Members() {
		if stats, age, ok := s.Peers.LastHeartbeat(member.Id); ok {
			contacts[member.Id] = m.contacts[member.Id].after(stats, age)
		}
	}
	m.contacts = contacts
}

func (c contact) after(stats *proto.HeartbeatResponse, age time.Duration) contact {
	if startOf(stats, age).After(c.last.at) {
		c.lost = c.last
	}
	c.last = heartbeat{time.Now().Add(-age), stats.Closing}
	if age >= peers.PromptFor {
		c.lost = c.last
	}
	return c
}

// startOf returns when the process began that has sent a heartbeat.
func startOf(stats *proto.HeartbeatResponse, age time.Duration) time.Time {
	return time.Now().Add(-age - time.Duration(stats.RunningMs)*time.Millisecond)
}

// Recall implements proto.TimelineServer.
func (s *Service) Recall(context.Context, *proto.TimelineRequest) (*proto.Recollection, error) {
	return s.recollection(), nil
}

func (s *Service) recollection() *proto.Recollection {
	s.remember()
	m := s.memory
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	ago := func(then time.Time) int64 { return now.Sub(then).Milliseconds() }
	told := &proto.Recollection{Process: m.process, StartedAgoMs: ago(m.started), StoppedAgoMs: ago(m.stopped), Lost: map[string]*proto.LastAnswer{}}
	last := m.gap
	if now.Sub(m.lastQuorum) >= leastGap {
		last = gap{m.lastQuorum, now, s.Replica.Status().Term}
	}
	if !last.until.IsZero() {
		told.Gap = &proto.QuorumGap{SinceAgoMs: ago(last.since), UntilAgoMs: ago(last.until), Term: last.term}
	}
	for id, c := range m.contacts {
		if !c.lost.at.IsZero() {
			told.Lost[id] = &proto.LastAnswer{AgoMs: ago(c.lost.at), Closing: c.lost.closing}
		}
	}
	return told
}
