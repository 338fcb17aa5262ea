package connection

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

const (
	// farewellPoll is how often conditions are checked.
	farewellPoll = 20 * time.Millisecond
	// handshakeTime is how long clients may take to complete a TCP handshake that has begun.
	handshakeTime = 250 * time.Millisecond
)

// Farewell shuts a server down without failing a request. When a connection closes between two requests, the next one
// may already be on its way, and HTTP/1.1 cannot answer it; http.Server.Shutdown closes idle connections at once. The
// only safe moment is after a response that announces the close. So the server runs on until all active clients have
// got one, and then closes the connections that have been silent for some time.
type Farewell struct {
	listener net.Listener
	begun    atomic.Bool
	// vacating is the size of leaving, so that requests need no lock while it is empty.
	vacating atomic.Int32

	mu    sync.Mutex // guards the fields below
	conns map[net.Conn]connState
	// moved is when a connection was last closed; zero for never. One that a handler hijacks is no client's, and leaves no trace.
	moved time.Time
	// leaving has the local addresses that are being vacated.
	leaving map[netip.Addr]*departure
	// transfers counts the running requests for blobs by local address.
	transfers map[netip.Addr]int
}

// connState says since when an open connection has been idle, or busy with its current request.
type connState struct {
	active bool
	since  time.Time
}

// NewFarewell prepares the shutdown of a server that is not serving yet. The listener is the one it will serve, without
// TLS.
func NewFarewell(server *http.Server, listener net.Listener) *Farewell {
	f := &Farewell{listener: listener, conns: make(map[net.Conn]connState), leaving: make(map[netip.Addr]*departure), transfers: map[netip.Addr]int{}}
	next := server.Handler
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/blobs/") {
			f.countTransfers(requestIP(r), 1)
			defer f.countTransfers(requestIP(r), -1)
		}
		if f.begun.Load() || f.isLeaving(r) {
			w.Header().Set("Connection", "close") // net/http turns this into a GOAWAY for HTTP/2
		}
		next.ServeHTTP(w, r)
	})
	server.ConnState = f.note
	return f
}

// note records the state of a connection.
func (f *Farewell) note(conn net.Conn, state http.ConnState) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.leaving) > 0 {
		f.noteLeaving(conn)
	}
	switch state {
	case http.StateClosed:
		f.moved = time.Now()
		delete(f.conns, conn)
	case http.StateHijacked:
		delete(f.conns, conn)
	default:
		f.conns[conn] = connState{active: state == http.StateActive, since: time.Now()}
	}
}

// activity returns the number of connections, the age of the oldest current request, and how long nothing has happened; 0
// while a request runs.
func (f *Farewell) activity() (open int, running, silent time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	silent = time.Since(f.moved)
	for _, state := range f.conns {
		silent = min(silent, time.Since(state.since))
		if state.active {
			running, silent = max(running, time.Since(state.since)), 0
		}
	}
	return len(f.conns), running, silent
}

// Begin makes every response from now on the last on its connection. If clients are expected, since a balancer may send
// some until it notices, Wait counts silence from now on.
func (f *Farewell) Begin(expected bool) {
	f.begun.Store(true)
	if expected {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.moved = time.Now()
	}
}

// Wait serves until no more clients come, or ctx ends. After that, shutting the server down fails no request. New
// connections are accepted until nothing has happened for quiet, but not after last: some clients may know no other
// node. Only a long-running request extends that, since its client's next step may need a new connection.
func (f *Farewell) Wait(ctx context.Context, quiet time.Duration, last time.Time) {
	f.await(ctx, func() bool {
		_, running, silent := f.activity()
		if next := time.Now().Add(quiet); running >= quiet && next.After(last) {
			last = next
		}
		return silent >= quiet || time.Now().After(last)
	})
	f.stopAccepting(ctx)
	f.await(ctx, func() bool {
		open, _, silent := f.activity()
		return silent >= quiet || open == 0
	})
}

// stopAccepting closes the listener. That resets connections that were not accepted yet, with the requests on them. So
// the kernel first stops starting new ones, and the pending ones are served.
func (f *Farewell) stopAccepting(ctx context.Context) {
	if l, ok := f.listener.(*boundListener); ok && l.ignoreNew() == nil {
		_ = loop.Sleep(ctx, handshakeTime) // The listener is closed either way.
	}
	_ = f.listener.Close() // nobody could do more about it
}

// await polls a condition until it holds or ctx ends.
func (f *Farewell) await(ctx context.Context, holds func() bool) {
	for !holds() {
		if loop.Sleep(ctx, farewellPoll) != nil {
			return
		}
	}
}
