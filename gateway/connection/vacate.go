package connection

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/atollregistry/atoll/consensus/loop"
)

const (
	// vacateQuiet is how long the connections to an address must be silent before they are closed.
	vacateQuiet = time.Second
	// longRequest is the age from which a request is not expected to end soon.
	longRequest = 3 * time.Second
	// maxPause bounds how long new connections wait while the server goes on. Clients still retry after it.
	maxPause = 10 * time.Second
	// vacatePatience is how long requests can keep an address at a server that goes on. Some never end.
	vacatePatience = 5 * time.Minute
)

// departure is the state of an address that is being vacated.
type departure struct {
	// moved is Farewell.moved for this address.
	moved time.Time
	// paused is set while new connections get no answer.
	paused bool
}

// Vacate ends the connections to one local address, so that it can move to another machine. New ones get no answer, so their clients
// retry until they reach that machine. It returns when none is left or ctx ends. The caller must then call resume, after the move.
func (f *Farewell) Vacate(ctx context.Context, address netip.Addr) (resume func()) {
	f.vacating.Add(1)
	patient, done := context.WithTimeout(ctx, vacatePatience)
	defer done()
	for vacant := false; !vacant && patient.Err() == nil; {
		f.setDeparture(address, &departure{})
		f.await(patient, func() bool {
			_, running, _ := f.activityAt(address)
			return running < longRequest || f.begun.Load()
		})
		vacant = f.pause(ctx, address)
	}
	if ctx.Err() == nil {
		conns, _, _ := f.activityAt(address)
		for _, conn := range conns {
			conn.Close()
		}
	}
	return func() {
		f.setDeparture(address, nil)
		f.vacating.Add(-1)
	}
}

// pause holds new connections back, and reports whether the others have fallen silent. A server that stops waits as long as it takes.
func (f *Farewell) pause(ctx context.Context, address netip.Addr) bool {
	began := time.Now()
	f.setDeparture(address, &departure{moved: began, paused: true})
	for loop.Sleep(ctx, handshakeTime) == nil {
		if _, _, silent := f.activityAt(address); silent >= vacateQuiet && !isSending(address) {
			return true
		}
		if time.Since(began) > maxPause && !f.begun.Load() {
			break
		}
	}
	return false
}

// setDeparture changes the state of an address, and the listener's filter with it. With nil the address is served as usual.
func (f *Farewell) setDeparture(address netip.Addr, next *departure) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.leaving[address] = next
	if next == nil {
		delete(f.leaving, address)
	}
	var paused []netip.Addr
	for other, state := range f.leaving {
		if state.paused {
			paused = append(paused, other)
		}
	}
	if l, ok := f.listener.(*boundListener); ok {
		_ = l.ignoreNewTo(paused) // Without a filter, the address moves when its clients happen to be silent.
	}
}

// activityAt is activity for an address that is being vacated.
func (f *Farewell) activityAt(address netip.Addr) (conns []net.Conn, running, silent time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	silent = time.Since(f.leaving[address].moved)
	for conn, began := range f.conns {
		if ipOf(conn.LocalAddr()) != address {
			continue
		}
		conns = append(conns, conn)
		if !began.IsZero() {
			running, silent = max(running, time.Since(began)), 0
		}
	}
	return conns, running, silent
}

// noteLeaving records that something has happened on a connection. The caller holds the lock.
func (f *Farewell) noteLeaving(conn net.Conn) {
	if state := f.leaving[ipOf(conn.LocalAddr())]; state != nil {
		state.moved = f.moved
	}
}

// isLeaving reports whether a request has come to an address whose new connections are held back.
func (f *Farewell) isLeaving(r *http.Request) bool {
	if f.vacating.Load() == 0 {
		return false
	}
	local, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	f.mu.Lock()
	defer f.mu.Unlock()
	state := f.leaving[ipOf(local)]
	return state != nil && state.paused
}

func ipOf(address net.Addr) netip.Addr {
	tcp, _ := address.(*net.TCPAddr)
	return tcp.AddrPort().Addr().Unmap()
}
