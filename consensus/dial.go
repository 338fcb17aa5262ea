package consensus

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/consensus/util/flow"
)

// How long an unreachable node is dialled depends on the message:
//
//   - Entries and snapshots: for dialPatience. After each failure the library waits longer, up to 10 s, and a node that
//     comes back would get no entries for that time.
//   - Votes: for twice Config.ElectionTimeout. An answer that comes too late lengthens the next election, which makes calls of its own.
//   - TimeoutNow, which hands leadership over: for Config.ElectionTimeout. Until the call returns the leader takes no
//     commands, and one that arrives late would depose a leader that has carried on.
const (
	dialPatience = 30 * time.Second
	// dialInterval is the time between two attempts.
	dialInterval = 200 * time.Millisecond
	// dialTimeout bounds each attempt, so that a lost packet costs no more than that.
	dialTimeout = 2 * time.Second
)

// Dial implements raft.StreamLayer. to comes from nodeAt.
func (s *streams) Dial(to raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	conn, err := s.dial(to, min(dialTimeout, s.cfg.NetworkTimeout), dialPatience)
	if err != nil {
		return nil, err
	}
	return &watchedConn{Conn: conn, meter: flow.NewMeter(conn), stallTimeout: s.cfg.NetworkTimeout}, nil
}

// promptStreams are streams for calls that can't wait for dialPatience. They only open connections.
type promptStreams struct {
	*streams
	patience time.Duration
}

// Dial implements raft.StreamLayer.
func (s promptStreams) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return s.dial(to, timeout, s.patience)
}

// Accept implements net.Listener. Incoming connections go to the other transport.
func (s promptStreams) Accept() (net.Conn, error) {
	<-s.closing
	return nil, net.ErrClosed
}

// dial connects to a node, and keeps trying for as long as patience. It looks up the node's address for each attempt.
func (s *streams) dial(to raft.ServerAddress, timeout, patience time.Duration) (net.Conn, error) {
	id, address, found := strings.Cut(string(to), idSeparator)
	if !found {
		return nil, fmt.Errorf("dial %s: not in the form ID@ADDRESS", to)
	}
	ticker := time.NewTicker(dialInterval)
	defer ticker.Stop()
	for deadline := time.Now().Add(patience); ; {
		if s.isClosed() {
			return nil, net.ErrClosed
		}
		conn, err := s.dialAny(id, s.addresses(id, address), min(timeout, dialTimeout, time.Until(deadline)))
		if err == nil {
			return s.track(conn, false)
		}
		if time.Until(deadline) < dialInterval {
			return nil, err
		}
		select {
		case <-ticker.C:
		case <-s.closing:
			return nil, net.ErrClosed
		}
	}
}

// addresses returns where a node may be. asked is the address that the library knew when it began to dial.
func (s *streams) addresses(id, asked string) []string {
	return s.cfg.Whereabouts(id, s.configured(id, asked))
}

// configured returns a node's address in the latest configuration, or otherwise if it is not in there.
func (s *streams) configured(id, otherwise string) string {
	if r := s.raft.Load(); r != nil {
		for _, server := range r.GetConfiguration().Configuration().Servers {
			if server.ID == raft.ServerID(id) {
				return string(server.Address)
			}
		}
	}
	return otherwise
}

// dialAny dials all addresses of a node at once and returns the first connection. Close ends its wait.
func (s *streams) dialAny(id string, addresses []string, timeout time.Duration) (net.Conn, error) {
	type attempt struct {
		conn net.Conn
		err  error
	}
	attempts := make(chan attempt, len(addresses))
	for _, address := range addresses {
		go func() { // ends with the timeout
			conn, err := s.dialOnce(id, address, timeout)
			attempts <- attempt{conn, err}
		}()
	}
	pending := len(addresses)
	defer func() {
		go func() { // ends with the other attempts
			for range pending {
				if other := <-attempts; other.err == nil {
					_ = other.conn.Close() // not needed
				}
			}
		}()
	}()
	var errs []error
	for pending > 0 {
		select {
		case <-s.closing:
			return nil, net.ErrClosed
		case next := <-attempts:
			pending--
			if next.err == nil {
				return next.conn, nil
			}
			errs = append(errs, next.err)
		}
	}
	return nil, errors.Join(errs...)
}

// dialOnce dials one address, unless another node answered there a moment ago.
func (s *streams) dialOnce(id, address string, timeout time.Duration) (net.Conn, error) {
	to := nodeAt(raft.ServerID(id), raft.ServerAddress(address))
	if !s.attempts.begin(to, time.Now()) {
		return nil, fmt.Errorf("connect to node %s at %s: %w", id, address, errOtherNode)
	}
	conn, err := s.dialNode(id, address, timeout)
	s.attempts.end(to, err, time.Now())
	return conn, err
}
