package addresses

import (
	"context"
	"net/netip"
	"slices"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/await"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/listener/connection"
	"github.com/atollregistry/atoll/proto"
)

// MoveTimeout bounds the wait for the leader to move an address that has no connections.
const MoveTimeout = 5 * time.Second

// Lead assigns the addresses until ctx ends. It writes only changes.
func (s *Service) Lead(ctx context.Context) {
	var unfitSince map[[2]string]time.Time
	var current *proto.FloatingAddresses
	hasAddresses := func() bool {
		current, _ = s.Store.LocalFloatingAddresses() // A damaged state ends the node.
		return len(current.GetAddresses()) > 0
	}
	for s.Store.PollIf(ctx, interval, hasAddresses) == nil {
		now := time.Now()
		nodes := s.members()
		if nodes.hearsNobody() {
			unfitSince = nil
			continue
		}
		lost := map[string]bool{}
		stillUnfit := map[[2]string]time.Time{}
		for _, record := range current.Addresses {
			if nodes.byID(record.NodeId).mayKeep(record.Address) {
				continue
			}
			key := [2]string{record.Address, record.NodeId}
			since, known := unfitSince[key]
			if !known {
				since = now
			}
			stillUnfit[key] = since
			lost[record.Address] = now.Sub(since) >= grace
		}
		unfitSince = stillUnfit
		if next := assign(current, nodes, lost); !pb.Equal(current, next) {
			s.save(ctx, current, next, nodes)
		}
	}
}

func (s *Service) save(ctx context.Context, current, next *proto.FloatingAddresses, nodes members) {
	if err := s.Store.PutFloatingAddresses(ctx, next); err != nil {
		s.Log.Info().Err(err).Msg("could not assign the floating addresses; the leader tries again")
		return
	}
	for i, record := range next.Addresses {
		if before := current.Addresses[i].NodeId; before != record.NodeId {
			s.Log.Info().Str("address", record.Address).Str("from", nodes.byID(before).name).Str("to", nodes.byID(record.NodeId).name).
				Msg("floating address assigned")
		}
	}
}

// Run vacates the addresses that are to leave this node, until ctx ends.
func (s *Service) Run(ctx context.Context, clients *connection.Farewell) error {
	loop.ForEach(ctx, s.reported.Next, s.leaving, func(ctx context.Context, address netip.Addr) {
		text := address.String()
		clients.Vacate(ctx, address, func(paused bool) bool { return s.pause(ctx, text, paused) })
		s.mark(&s.vacated, text, ctx.Err() == nil)
		<-ctx.Done()
		s.mark(&s.vacated, text, false)
		s.mark(&s.paused, text, false)
	})
	return nil
}

// pause has the helper begin or cease to hold new connections back, and reports whether it has done so.
func (s *Service) pause(ctx context.Context, address string, paused bool) bool {
	s.mark(&s.paused, address, paused)
	done := func() bool { return slices.Contains(s.Report().GetMachine().GetPaused(), address) == paused }
	await.Condition(ctx, silentAfter, interval, done)
	return done()
}

// mark puts an address on one of the service's lists, or takes it off.
func (s *Service) mark(list *[]string, address string, listed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	*list = slices.DeleteFunc(*list, func(other string) bool { return other == address })
	if listed {
		*list = append(*list, address)
	}
}

// leaving returns the addresses that this machine holds and should give to another. Without a quorum, none can move.
func (s *Service) leaving() map[string]netip.Addr {
	self := member{id: s.Peers.Self(), report: s.Report()}
	current, err := s.Store.LocalFloatingAddresses()
	if err != nil || self.report == nil || !s.Confirmed() {
		return nil
	}
	leaving := map[string]netip.Addr{}
	for _, record := range current.Addresses {
		goes := record.Leaving || record.NodeId != self.id || s.Closing()
		if goes && self.holds(record.Address) && len(s.members().eligible(record.Address, self.id)) > 0 {
			leaving[record.Address] = netip.MustParseAddr(record.Address) // Apply has checked it.
		}
	}
	return leaving
}

// HandOver waits until a node that stops holds no address that another could take.
func (s *Service) HandOver(ctx context.Context, timeout time.Duration) {
	await.Condition(ctx, timeout, interval, func() bool { return len(s.leaving()) == 0 })
}
