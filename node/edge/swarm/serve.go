package swarm

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"time"

	"golang.org/x/net/netutil"

	"github.com/atollregistry/atoll/gateway/listener/connection"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

const (
	// maxChildren bounds the streams to neighbours, and maxConnections their connections.
	maxChildren    = 64
	maxConnections = 4 * maxChildren
	// connectTimeout bounds each step of setting up a stream between edges, and maxMessageBytes what they say meanwhile.
	connectTimeout  = 15 * time.Second
	maxMessageBytes = 8 << 10
)

// serve answers neighbours until the store is closed.
func (s *Store) serve() {
	routes := http.NewServeMux()
	routes.HandleFunc("POST "+edgewire.Prefix+PathFrames, s.serveFrames)
	server := connection.NewServer(http.MaxBytesHandler(routes, maxMessageBytes), nil, s.cfg.Log)
	server.ReadTimeout, server.MaxHeaderBytes = connectTimeout, maxMessageBytes
	context.AfterFunc(s.ctx, func() { server.Close() })
	err := server.Serve(tls.NewListener(netutil.LimitListener(s.cfg.Listener, maxConnections), s.cfg.Client.PeerTLS()))
	if s.ctx.Err() == nil {
		s.cfg.Log.Error().Err(err).Msg("cannot serve neighbours any more: restart the edge")
	}
}

// serveFrames answers a Want with what the edge has, or is fetching anyway.
func (s *Store) serveFrames(w http.ResponseWriter, r *http.Request) {
	var want Want
	if err := edgewire.ReadJSON(w, r, &want); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	t, err := s.checkTicket(r, want.Right)
	if err != nil {
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	select {
	case s.children <- struct{}{}:
		defer func() { <-s.children }()
	default:
		http.Error(w, "this edge feeds too many others already", http.StatusServiceUnavailable)
		return
	}
	child := childStream{store: s, w: w, request: r, want: want, ticket: t}
	child.run()
}

// checkTicket reads a ticket, if it is for this edge and the neighbour that shows it.
func (s *Store) checkTicket(r *http.Request, signed string) (ticket, error) {
	var t ticket
	err := s.cfg.Client.Verify(purposeTicket, signed, &t)
	if err == nil && (t.Parent != s.cfg.Client.Self().ID || t.Child != edgewire.PeerID(r.TLS)) {
		err = errors.New("the ticket is for other edges")
	}
	return t, err
}

// expect returns the assembly of the download that will bring a frame, and a channel that is closed when that moves on.
// Both are nil if the cache has the frame. It returns an error if the frame is neither here nor on its way.
func (s *Store) expect(b Blob, index uint64) (*assembly, <-chan struct{}, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cache.Holds(b.Digest, index*frameBytes) {
		return nil, nil, nil
	}
	if d := s.nearest(b.Digest, index); d != nil && !d.hangs() {
		d.owed = max(d.owed, index)
		d.wake()
		return d.feed.assembly, d.moved, nil
	}
	return nil, nil, errNotHeld
}
