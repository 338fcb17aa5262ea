package swarm

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/nettest"
)

// packetBytes is how much a connection gets in its turn on a link.
const packetBytes = 9000

// links is a network in memory in which all connections of a host share its link. Hosts are known by their addresses.
type links struct {
	*nettest.Network
	t *testing.T

	mu    sync.Mutex // guards what follows
	hosts map[string]*hostLink
	// pairRates limits each connection from a sender to a receiver.
	pairRates map[[2]string]int
}

type hostLink struct {
	up, down lane
	// connectionRate limits each connection that the host accepts, unless it is 0.
	connectionRate int
	// sent counts the bytes of its answers that have arrived.
	sent int
}

// lane is one direction of a link. Its rate is in bytes a second, and 0 for no limit.
type lane struct {
	rate      int
	busyUntil time.Time
}

// queue returns how long it takes until so many more bytes have passed.
func (l *lane) queue(bytes int) time.Duration {
	if l.rate == 0 {
		return 0
	}
	wait := max(0, time.Until(l.busyUntil))
	wait += time.Duration(bytes) * time.Second / time.Duration(l.rate)
	l.busyUntil = time.Now().Add(wait)
	return wait
}

func newLinks(t *testing.T) *links {
	return &links{Network: cmp.Or(nettest.Of(t), nettest.New()), t: t, hosts: map[string]*hostLink{}, pairRates: map[[2]string]int{}}
}

// listen adds a host.
func (l *links) listen() net.Listener {
	l.mu.Lock()
	defer l.mu.Unlock()
	address := fmt.Sprint("127.0.0.1:", len(l.hosts)+1)
	l.hosts[address] = &hostLink{}
	listener, err := l.Host(address).Listen(address)
	if err != nil {
		l.t.Fatal(err)
	}
	return listener
}

// limit sets how many bytes a second a host sends and receives.
func (l *links) limit(host string, up, down int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hosts[host].up.rate = up
	l.hosts[host].down.rate = down
}

func (l *links) limitConnections(host string, rate int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hosts[host].connectionRate = rate
}

// limitPair limits each connection from one host to another. A rate of 0 lifts that.
func (l *links) limitPair(sender, receiver string, rate int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pairRates[[2]string{sender, receiver}] = rate
}

func (l *links) queue(sender, receiver string, bytes int) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hosts[sender].sent += bytes
	connection := lane{rate: cmp.Or(l.pairRates[[2]string{sender, receiver}], l.hosts[sender].connectionRate)}
	return max(connection.queue(bytes), l.hosts[sender].up.queue(bytes), l.hosts[receiver].down.queue(bytes))
}

func (l *links) sentBy(host string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.hosts[host].sent
}

func (l *links) dialer(client string) dial.Func {
	return func(ctx context.Context, network, server string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, connectTimeout)
		defer cancel()
		conn, err := l.Host(client).Dial(ctx, network, server)
		if err != nil {
			return nil, err
		}
		return &limitedConn{Conn: conn, links: l, client: client, server: server}, nil
	}
}

// limitedConn is a client's connection, on which answers take their time.
type limitedConn struct {
	net.Conn
	links          *links
	client, server string
}

func (c *limitedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p[:min(len(p), packetBytes)])
	if wait := c.links.queue(c.server, c.client, n); wait > 0 {
		_ = loop.Sleep(c.links.t.Context(), wait) // The time does not matter once the test has ended.
	}
	return n, err
}
