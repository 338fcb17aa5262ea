package swarm

import (
	"context"
	"crypto/tls"
	"errors"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node/edge/chain"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

const (
	// greetTimeout bounds a connection that only shows whether a neighbour answers.
	greetTimeout = 3 * time.Second
	// unreachableFor is for how long an edge tries a neighbour again that it could not reach.
	unreachableFor = time.Hour
)

var greetPause = loop.Backoff{First: time.Second, Max: 30 * time.Second}

// greet connects to a neighbour, and hangs up.
func (s *Store) greet(ctx context.Context, neighbour chain.Parent) error {
	ctx, cancel := context.WithTimeout(ctx, greetTimeout)
	defer cancel()
	plain, err := s.neighbours.DialContext(ctx, "tcp", neighbour.Address)
	if err != nil {
		return err
	}
	conn := tls.Client(plain, s.neighbours.TLSClientConfig)
	defer conn.Close()
	if err := conn.HandshakeContext(ctx); err != nil {
		return err
	}
	if edgewire.PeerID(new(conn.ConnectionState())) != neighbour.ID {
		return errOtherEdge
	}
	return nil
}

// noteUnreachable lists a neighbour until it answers. It is called only by downloads.
func (s *Store) noteUnreachable(neighbour chain.Parent) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unreachable.Contains(neighbour) {
		return
	}
	ctx, cancel := context.WithTimeout(s.ctx, unreachableFor)
	s.unreachable.Add(neighbour, cancel)
	s.work.Go(func() {
		s.awaitAnswer(ctx, neighbour)
		s.mu.Lock()
		defer s.mu.Unlock()
		if !errors.Is(ctx.Err(), context.Canceled) { // Otherwise it was evicted, and may be listed anew.
			s.unreachable.Remove(neighbour)
		}
	})
}

func (s *Store) awaitAnswer(ctx context.Context, neighbour chain.Parent) {
	for attempt := 1; ; attempt++ {
		err := s.greet(ctx, neighbour)
		if err == nil || loop.Sleep(ctx, greetPause.After(attempt)) != nil {
			return
		}
		if attempt == 1 && !errors.Is(err, errOtherEdge) {
			s.cfg.Log.Warn().Err(err).Str("neighbour", neighbour.Address).Msg("cannot reach a neighbour: if it runs, check the firewall and its --peer-address")
		}
	}
}

// Unreachable returns the neighbours that the edge has needed, and that have not answered since. The latest is first.
func (s *Store) Unreachable() (neighbours []edgewire.Neighbour) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, neighbour := range slices.Backward(s.unreachable.Keys()) {
		neighbours = append(neighbours, edgewire.Neighbour(neighbour))
	}
	return neighbours
}
