package consensus

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/atollregistry/atoll/consensus/util/nettest"
)

// lan is the speed of a test's links. Without a delay, the clock would stand still under load.
var lan = nettest.Speed{Delay: time.Millisecond}

// testNetwork connects the nodes of a test. Its hosts are named after their ids.
type testNetwork struct {
	*nettest.Network
	cut map[[2]string]bool
	// firewall, if set, reports whether a node's new connections to a Raft address, and to its gRPC, are refused.
	firewall atomic.Pointer[func(from, address string) bool]
}

// refuses asks the firewall.
func (n *testNetwork) refuses(from, address string) bool {
	firewall := n.firewall.Load()
	return firewall != nil && (*firewall)(from, address)
}

// newTestNetwork returns a network without delay if the test runs on the real clock.
func newTestNetwork(t testing.TB) *testNetwork {
	network := nettest.Of(t)
	if network == nil {
		return &testNetwork{Network: nettest.New()}
	}
	network.SetDefaultSpeed(lan)
	return &testNetwork{Network: network}
}

// partition cuts all links between the given sides, and heals the others. A node on no side is cut off from everybody.
// Connections over a healed link break, as they would after so many losses.
func (n *testNetwork) partition(all []string, sides ...[]string) {
	side := make(map[string]int)
	for i, nodes := range sides {
		for _, node := range nodes {
			side[node] = i + 1
		}
	}
	cut := make(map[[2]string]bool)
	for _, a := range all {
		for _, b := range all {
			if a != b && (side[a] == 0 || side[a] != side[b]) {
				cut[[2]string{a, b}] = true
				n.Cut(a, b)
			}
		}
	}
	for link := range n.cut {
		if !cut[link] {
			n.Reset(link[0], link[1])
			n.Heal(link[0], link[1])
		}
	}
	n.cut = cut
}

// heal ends a partition.
func (n *testNetwork) heal() { n.partition(nil) }

// newAddress is where a node listens to get a Raft address that nobody has had.
const newAddress = "127.0.0.1:0"

// grpcAddress returns where the node with this Raft address serves gRPC.
func grpcAddress(address string) string {
	return strings.Replace(address, "127.0.0.1:", "127.0.0.2:", 1)
}

func isClosed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// redialPause is how long gRPC waits after it has failed to connect.
const redialPause = 20 * time.Millisecond

// endpoint is one node's Network.
type endpoint struct {
	// callsFail lets only Raft's own messages leave the node.
	callsFail atomic.Bool

	group    func() string
	refused  func(address string) bool
	host     nettest.Host
	listener net.Listener

	mu    sync.Mutex
	conns map[string]*grpc.ClientConn
}

func (e *endpoint) Accept() (net.Conn, error) { return e.listener.Accept() }

func (e *endpoint) Dial(address string, timeout time.Duration) (net.Conn, error) {
	if e.refused(address) {
		return nil, net.ErrClosed
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return e.host.Dial(ctx, "tcp", address)
}

func (e *endpoint) Conn(address string) (grpc.ClientConnInterface, error) {
	if e.callsFail.Load() {
		return nil, net.ErrClosed
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if conn := e.conns[address]; conn != nil {
		return conn, nil
	}
	conn, err := grpc.NewClient("passthrough:///"+address,
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			if e.refused(address) {
				return nil, net.ErrClosed
			}
			return e.host.Dial(ctx, "tcp", grpcAddress(address))
		}),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: redialPause, MaxDelay: redialPause, Multiplier: 1},
			MinConnectTimeout: time.Second,
		}),
		grpc.WithUnaryInterceptor(func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			return invoke(metadata.AppendToOutgoingContext(ctx, "group", e.group()), method, request, reply, conn, opts...)
		}),
	)
	if err == nil {
		e.conns[address] = conn
	}
	return conn, err
}

// isConnected reports whether gRPC would send a call to the address at once.
func (e *endpoint) isConnected(address string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	conn := e.conns[address]
	return conn != nil && conn.GetState() == connectivity.Ready
}

func (e *endpoint) close() {
	e.listener.Close()
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, conn := range e.conns {
		conn.Close()
	}
}
