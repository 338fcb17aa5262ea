package connection

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
)

const (
	// vacateQuiet is how long the connections to an address must be silent before they are closed.
	vacateQuiet = 3 * time.Second
	// longRequest is the age from which a request is not expected to end soon.
	longRequest = 3 * time.Second
	// maxPause bounds how long new connections wait while the server goes on. Clients still retry after it.
	maxPause = 10 * time.Second
	// pauseRest is the time between two such pauses.
	pauseRest = 30 * time.Second
	// vacatePatience is how long requests other than transfers can keep an address at a server that goes on. Some never end.
	vacatePatience = 5 * time.Minute
)

// departure is the state of an address that is being vacated.
type departure struct {
	// moved is when anything has last happened on a connection to this address.
	moved time.Time
	// paused is set while new connections get no answer.
	paused bool
}

// Vacate ends the connections to one local address, so that it can move to another machine. It returns when none is left or ctx ends.
// holdBack sets whether new ones go unanswered, so that their clients retry until they reach that machine, and reports its success.
// The caller must undo that after the move.
func (f *Farewell) Vacate(ctx context.Context, address netip.Addr, holdBack func(bool) bool) {
	f.vacating.Add(1)
	defer f.vacating.Add(-1)
	defer f.setDeparture(address, nil)
	began := time.Now()
	mayCut := func() bool { return time.Since(began) > vacatePatience && f.countTransfers(address, 0) == 0 }
	for earliest := time.Now(); ; earliest = time.Now().Add(pauseRest) {
		f.setDeparture(address, &departure{})
		f.await(ctx, func() bool {
			_, running, _ := f.activityAt(address)
			return f.begun.Load() || (running < longRequest || mayCut()) && !time.Now().Before(earliest)
		})
		if holdBack(true) && f.drain(ctx, address) || mayCut() || ctx.Err() != nil {
			break
		}
		holdBack(false)
	}
	if ctx.Err() == nil {
		conns, _, _ := f.activityAt(address)
		for _, conn := range conns {
			conn.Close()
		}
	}
}

// drain reports whether the connections have fallen silent within maxPause. A server that stops waits as long as it takes.
func (f *Farewell) drain(ctx context.Context, address netip.Addr) bool {
	began := time.Now()
	f.setDeparture(address, &departure{moved: began, paused: true})
	for loop.Sleep(ctx, handshakeTime) == nil {
		sending := isSending(address, f.listener.Addr().(*net.TCPAddr).Port)
		conns, _, silent := f.activityAt(address)
		if (len(conns) == 0 && silent >= handshakeTime || silent >= vacateQuiet) && !sending {
			return true
		}
		if time.Since(began) > maxPause && !f.begun.Load() {
			break
		}
	}
	return false
}

// setDeparture changes the state of an address. With nil the address is served as usual.
func (f *Farewell) setDeparture(address netip.Addr, next *departure) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.leaving[address] = next
	if next == nil {
		delete(f.leaving, address)
	}
}

// activityAt is activity for an address that is being vacated.
func (f *Farewell) activityAt(address netip.Addr) (conns []net.Conn, running, silent time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	silent = time.Since(f.leaving[address].moved)
	for conn, state := range f.conns {
		if localIP(conn) != address {
			continue
		}
		conns = append(conns, conn)
		if state.active {
			running, silent = max(running, time.Since(state.since)), 0
		}
	}
	return conns, running, silent
}

// noteLeaving records that something has happened on a connection. The caller holds the lock.
func (f *Farewell) noteLeaving(conn net.Conn) {
	if state := f.leaving[localIP(conn)]; state != nil {
		state.moved = time.Now()
	}
}

// isLeaving reports whether a request has come to an address whose new connections are held back.
func (f *Farewell) isLeaving(r *http.Request) bool {
	if f.vacating.Load() == 0 {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	state := f.leaving[requestIP(r)]
	return state != nil && state.paused
}

// countTransfers changes the number of running requests for blobs at an address, and returns it.
func (f *Farewell) countTransfers(address netip.Addr, change int) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.transfers[address] += change; f.transfers[address] == 0 {
		delete(f.transfers, address)
	}
	return f.transfers[address]
}

func requestIP(r *http.Request) netip.Addr {
	local, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	return ipOf(local)
}

// localIP returns the socket's own address, whatever a PROXY header says.
func localIP(conn net.Conn) netip.Addr {
	if secured, ok := conn.(*tls.Conn); ok {
		conn = secured.NetConn()
	}
	if bound, ok := conn.(*boundConn); ok {
		conn = bound.TCPConn
	}
	return ipOf(conn.LocalAddr())
}

func ipOf(address net.Addr) netip.Addr {
	tcp, _ := address.(*net.TCPAddr)
	return tcp.AddrPort().Addr().Unmap()
}
