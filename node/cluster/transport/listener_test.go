package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/nodetest/membertest"
)

// testIdentities makes one authority and a certificate for each name.
func testIdentities(t *testing.T, cluster string, names ...string) map[string]*identity.TLS {
	t.Helper()
	certificates, err := identity.MakeCertificates(identity.CertificatesConfig{Dir: t.TempDir(), Cluster: cluster, Nodes: names})
	if err != nil {
		t.Fatal(err)
	}
	identities := make(map[string]*identity.TLS)
	for _, c := range certificates {
		own, err := identity.LoadFiles(identity.Files{CA: c.CA, Cert: c.Cert, Key: c.Key}, c.Node)
		if err != nil {
			t.Fatal(err)
		}
		identities[c.Node] = own
	}
	return identities
}

func startListener(t *testing.T, own *identity.TLS, changes ...func(*Listener)) *Listener {
	t.Helper()
	sockets := nettest.SocketsOf(t, "node")
	tcp, err := sockets.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := NewListener(tcp, own, sockets.Dial, zerolog.Nop())
	for _, change := range changes {
		change(l)
	}
	done := make(chan error, 1)
	go func() { done <- l.Run(context.Background()) }() // ends with Close, below
	t.Cleanup(func() {
		l.Close()
		if err := <-done; err != nil {
			t.Errorf("listener ended with %v", err)
		}
	})
	return l
}

// startMember founds a cluster that nodes can join.
func startMember(t *testing.T) *membertest.Member {
	t.Helper()
	m := membertest.Found(t, identity.IssuedLifetime)
	m.Address = startListener(t, m.Keys.TLS(), func(l *Listener) { l.Enroll = m.Enroller().Serve }).tcp.Addr().String()
	return m
}

func TestRaftConnectionReachesRaft(t *testing.T) {
	identities := testIdentities(t, "", "n1", "n2")
	server := startListener(t, identities["n1"])
	client := startListener(t, identities["n2"])
	conn, err := client.Raft.Dial(server.tcp.Addr().String(), 5*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	accepted, err := server.Raft.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	if _, err := conn.Write([]byte("hello")); err != nil {
		t.Fatal(err)
	}
	got := make([]byte, 5)
	if _, err := io.ReadFull(accepted, got); err != nil || string(got) != "hello" {
		t.Errorf("read %q, %v", got, err)
	}
}

// A stranger on the cluster port never gets a byte of an answer, nor a place in
// front of Raft or gRPC.
func TestStrangersAreRefused(t *testing.T) {
	identities := testIdentities(t, "", "n1")
	server := startListener(t, identities["n1"])
	foreign := testIdentities(t, "", "n2")["n2"]
	otherCluster := testIdentities(t, "other", "n2")["n2"]
	trusting := func(config *tls.Config) *tls.Config {
		config.VerifyConnection = nil // the attacker believes everybody
		return config
	}
	tests := []struct {
		name   string
		config *tls.Config
	}{
		{"no certificate", &tls.Config{InsecureSkipVerify: true, NextProtos: []string{protocolRaft}}},
		{"another authority", trusting(foreign.Client(protocolRaft, identity.Certified{}))},
		{"another authority, for shards", trusting(foreign.Client(protocolShards, identity.Certified{}))},
		{"another authority and cluster", trusting(otherCluster.Client(protocolGRPC, identity.Certified{}))},
		{"TLS 1.2", func() *tls.Config {
			config := trusting(identities["n1"].Client(protocolRaft, identity.Certified{}))
			config.MinVersion, config.MaxVersion = tls.VersionTLS12, tls.VersionTLS12
			return config
		}()},
		{"unknown protocol", trusting(identities["n1"].Client("http/1.1", identity.Certified{}))},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			tcp := nettest.Dial(t, server.tcp.Addr().String())
			conn := tls.Client(tcp, test.config)
			defer conn.Close()
			conn.SetDeadline(time.Now().Add(10 * time.Second))
			if err := conn.Handshake(); err != nil {
				return // refused during the handshake
			}
			// In TLS 1.3 the client ends its handshake before the server has seen
			// its certificate: the refusal comes with the first read.
			if n, err := conn.Read(make([]byte, 1)); err == nil || n > 0 {
				t.Error("the stranger was let in")
			}
			select {
			case <-server.Raft.conns:
				t.Error("the stranger reached Raft")
			case <-server.GRPC.conns:
				t.Error("the stranger reached gRPC")
			case <-server.Shards.conns:
				t.Error("the stranger reached shards")
			default:
			}
		})
	}
}

// A node does not talk to a server that is not of its cluster.
func TestForeignServerIsRefused(t *testing.T) {
	server := startListener(t, testIdentities(t, "", "n1")["n1"])
	client := startListener(t, testIdentities(t, "", "n2")["n2"])
	if conn, err := client.Raft.Dial(server.tcp.Addr().String(), 5*time.Second); err == nil {
		conn.Close()
		t.Error("the node trusted a server with a foreign certificate")
	}
}

// hostConn is a connection from a host, that counts how often it is closed.
type hostConn struct {
	net.Conn
	host   string
	closed int
}

func (c *hostConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.host), Port: 1} }
func (c *hostConn) Close() error         { c.closed++; return nil }

// One host that floods the port leaves room for others: beyond its share, its own
// connections give way.
func TestHandshakesOfOneHost(t *testing.T) {
	l := NewListener(nil, nil, nil, zerolog.Nop())
	other := &hostConn{host: "10.0.0.2"}
	begun := []*newcomer{l.begin(other)}
	var flood []*hostConn
	for range 3 * maxHandshakesOfHost {
		flood = append(flood, &hostConn{host: "10.0.0.1"})
		begun = append(begun, l.begin(flood[len(flood)-1]))
	}
	broken := 0
	for _, conn := range flood {
		broken += conn.closed
	}
	if broken != 2*maxHandshakesOfHost || len(l.handshakes) != maxHandshakesOfHost+1 || flood[len(flood)-1].closed > 0 {
		t.Errorf("%d connections of the flood are broken, %d handshakes are under way", broken, len(l.handshakes))
	}
	if other.closed > 0 {
		t.Error("another host's connection is broken")
	}
	for _, h := range begun {
		l.end(h)
	}
	if len(l.handshakes) > 0 {
		t.Errorf("%d handshakes are remembered that are over", len(l.handshakes))
	}
}

// Somebody who connects and says nothing is cut off, and meanwhile keeps nobody
// else waiting.
func TestSilentStrangerBlocksNobody(t *testing.T) { nettest.Run(t, testSilentStrangerBlocksNobody) }

func testSilentStrangerBlocksNobody(t *testing.T) {
	identities := testIdentities(t, "", "n1", "n2")
	server := startListener(t, identities["n1"])
	silent, err := nettest.SocketsOf(t, "stranger").Dial(t.Context(), "tcp", server.tcp.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	client := startListener(t, identities["n2"])
	conn, err := client.Raft.Dial(server.tcp.Addr().String(), 3*time.Second)
	if err != nil {
		t.Fatalf("a silent stranger blocks a node: %v", err)
	}
	conn.Close()
	silent.SetReadDeadline(time.Now().Add(2 * handshakeTimeout))
	if _, err := silent.Read(make([]byte, 1)); err == nil {
		t.Error("the silent stranger got an answer")
	} else if netErr, ok := err.(net.Error); ok && netErr.Timeout() {
		t.Error("the silent stranger was not cut off")
	}
}

// dialFrom opens connections from another host of this machine's own network.
func dialFrom(host string) Dialer {
	return (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(host)}}).DialContext
}

// Silent strangers of several hosts, as many as there may be and more, keep no node out.
func TestSilentFloodKeepsNoNodeOut(t *testing.T) {
	identities := testIdentities(t, "", "n1", "n2")
	server := startListener(t, identities["n1"])
	address := server.tcp.Addr().String()
	for i := range 3 * maxHandshakesOfHost {
		conn, err := dialFrom([]string{"127.0.0.2", "127.0.0.3", "127.0.0.4"}[i%3])(t.Context(), "tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}
	client := startListener(t, identities["n2"])
	for i := range 5 {
		conn, err := client.Raft.Dial(address, 3*time.Second)
		if err == nil {
			_, err = conn.Write([]byte{0})
		}
		if err != nil {
			t.Fatalf("node is kept out by strangers who say nothing, at attempt %d: %v", i, err)
		}
		accepted, err := server.Raft.Accept()
		if err != nil {
			t.Fatal(err)
		}
		accepted.Close()
		conn.Close()
	}
	server.mu.Lock()
	defer server.mu.Unlock()
	if held := len(server.handshakes); held > maxHandshakes {
		t.Errorf("%d strangers are held, more than %d", held, maxHandshakes)
	}
}

// Many that could enrol, and say nothing, keep no node out that has a token.
func TestSilentStrangersKeepNobodyFromEnrolling(t *testing.T) {
	nettest.Run(t, testSilentStrangersKeepNobodyFromEnrolling)
}

func testSilentStrangersKeepNobodyFromEnrolling(t *testing.T) {
	m := startMember(t)
	var silent []*tls.Conn
	for range 3 * maxEnrollments {
		tcp, err := nettest.SocketsOf(t, "stranger").Dial(t.Context(), "tcp", m.Address)
		if err != nil {
			t.Fatal(err)
		}
		conn := tls.Client(tcp, &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, NextProtos: []string{identity.ProtocolEnroll}})
		if conn.Handshake() == nil {
			silent = append(silent, conn)
		}
	}
	if len(silent) <= maxEnrollments {
		t.Fatalf("only %d connections", len(silent))
	}
	m.Enrol("n5")
	for _, conn := range silent {
		conn.SetReadDeadline(time.Now().Add(2 * handshakeTimeout))
		if _, err := conn.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Error("somebody who says nothing is not cut off")
			break
		}
		conn.NetConn().Close()
	}
}

// Who enrols gets no further than that, and who has no certificate may do nothing else.
func TestEnrollingOpensNoOtherDoor(t *testing.T) {
	m := startMember(t)
	for _, protocols := range [][]string{{identity.ProtocolEnroll, protocolGRPC}, {identity.ProtocolEnroll, protocolRaft}, {protocolGRPC}, nil} {
		conn := nettest.Dial(t, m.Address)
		secured := tls.Client(conn, &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, NextProtos: protocols})
		secured.SetDeadline(time.Now().Add(10 * time.Second))
		err := secured.Handshake()
		if err == nil {
			_, err = secured.Read(make([]byte, 1))
		}
		if err == nil {
			t.Errorf("protocols %v: somebody without a certificate is let in", protocols)
		}
		conn.Close()
	}
	// A cluster with certificates from files lets nobody enrol.
	files := startListener(t, testIdentities(t, "", "n1")["n1"])
	if identity.Enrolls(t.Context(), (&net.Dialer{}).DialContext, files.tcp.Addr().String()) {
		t.Error("a cluster with certificates from files offers to enrol nodes")
	}
	if !identity.Enrolls(t.Context(), (&net.Dialer{}).DialContext, m.Address) {
		t.Error("a node that enrols others is not seen to")
	}
}

// gRPC's server does not stop while it waits for a connection, so a node whose port has failed would never end.
func TestFailedPortEndsItsProtocols(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		tcp, err := nettest.SocketsOf(t, "node").Listen("127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		l := NewListener(tcp, testIdentities(t, "cluster", "n1")["n1"], nil, zerolog.Nop())
		tcp.Close()
		if err := l.Run(t.Context()); !errors.Is(err, net.ErrClosed) {
			t.Fatalf("the listener ends with %v, want the port's error", err)
		}
		if _, err := l.GRPC.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Fatalf("a protocol's Accept returns %v, want that it is closed", err)
		}
	})
}
