package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	grpcpeer "google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/atollregistry/atoll/consensus/util/flow"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/cluster/transport/line"
	atoll "github.com/atollregistry/atoll/proto"
	"github.com/atollregistry/atoll/proto/traces"
)

const (
	// maxMessageBytes bounds one gRPC message. The largest command carries a manifest of 128 KiB.
	maxMessageBytes = 8 << 20
	// streamWindowBytes is the flow-control window of a stream.
	streamWindowBytes = 2 << 20
	// connWindowBytes bounds what a peer can have in flight to this node, and so the memory
	// that a slow disk here can tie up.
	connWindowBytes = 16 << 20
	// maxStreams bounds one peer's concurrent calls.
	maxStreams = 4096
	// keepaliveTime and keepaliveTimeout detect a peer that vanished: after at most 8 s its
	// streams fail.
	keepaliveTime    = 5 * time.Second
	keepaliveTimeout = 3 * time.Second
	// connectionAge is how long a connection takes new calls. Later ones use a new
	// connection, whose handshake has the certificates of that time. connectionGrace is how
	// long calls under way may go on.
	connectionAge   = 10 * time.Minute
	connectionGrace = 24 * time.Hour
	// IdentifyTimeout bounds the request that asks who is at an address.
	IdentifyTimeout = 2 * time.Second
)

// clusterHeader carries the caller's cluster id in every call, so that nodes of two
// clusters with the same authority don't mix.
const clusterHeader = "atoll-cluster"

// NewServer returns the server for all services between nodes. clusterID returns "" while
// the node belongs to no cluster; mayCall returns an error unless the node with that
// certificate may call a method.
func NewServer(clusterID func() string, mayCall func(caller identity.Certified, method string) error, more ...grpc.ServerOption) *grpc.Server {
	check := func(ctx context.Context, method string) error {
		caller, err := CallerOf(ctx)
		if err == nil {
			err = mayCall(caller, method)
		}
		if err != nil {
			return err
		}
		return checkCluster(ctx, method, clusterID())
	}
	return grpc.NewServer(append(more,
		grpc.Creds(admittedCredentials{}),
		grpc.MaxRecvMsgSize(maxMessageBytes), grpc.MaxSendMsgSize(maxMessageBytes),
		grpc.InitialWindowSize(streamWindowBytes), grpc.InitialConnWindowSize(connWindowBytes),
		grpc.MaxConcurrentStreams(maxStreams),
		grpc.KeepaliveParams(keepalive.ServerParameters{
			Time: keepaliveTime, Timeout: keepaliveTimeout, MaxConnectionAge: connectionAge, MaxConnectionAgeGrace: connectionGrace,
		}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: keepaliveTime / 2, PermitWithoutStream: true}),
		grpc.UnaryInterceptor(func(ctx context.Context, request any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
			if err := check(ctx, info.FullMethod); err != nil {
				return nil, err
			}
			return next(ctx, request)
		}),
		grpc.StreamInterceptor(func(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
			if err := check(stream.Context(), info.FullMethod); err != nil {
				return err
			}
			return next(server, stream)
		}),
	)...)
}

// checkCluster refuses calls from another cluster. Identify and Join are exempt, since a
// node that is about to join has no cluster id yet.
func checkCluster(ctx context.Context, method, own string) error {
	if method == atoll.Membership_Identify_FullMethodName || method == atoll.Membership_Join_FullMethodName {
		return nil
	}
	return sameCluster(strings.Join(metadata.ValueFromIncomingContext(ctx, clusterHeader), " "), own)
}

// sameCluster refuses callers of another cluster, unless this node has none itself.
func sameCluster(callers, own string) error {
	if own != "" && callers != own {
		return status.Errorf(codes.PermissionDenied, "the caller belongs to cluster %q, this node to %q", callers, own)
	}
	return nil
}

// admittedCredentials are for connections whose TLS handshake the listener has done.
type admittedCredentials struct{}

func (admittedCredentials) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	admitted, ok := conn.(*nodeConn)
	if !ok {
		return nil, nil, errors.New("connection did not come through the cluster port")
	}
	return conn, callerInfo{
		SecurityLevel: credentials.PrivacyAndIntegrity, node: admitted.node,
	}, nil
}

// callerInfo identifies the certificate shown on a connection.
type callerInfo struct {
	credentials.CommonAuthInfo
	node identity.Certified
}

// AuthType implements credentials.AuthInfo.
func (callerInfo) AuthType() string { return "tls" }

// CallerOf returns the node that made a call, from its certificate.
func CallerOf(ctx context.Context) (identity.Certified, error) {
	if from, ok := grpcpeer.FromContext(ctx); ok {
		if info, ok := from.AuthInfo.(callerInfo); ok {
			return info.node, nil
		}
	}
	return identity.Certified{}, status.Error(codes.Unauthenticated, "the caller has no certificate")
}

func (admittedCredentials) ClientHandshake(context.Context, string, net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return nil, nil, errors.New("admitted credentials are for servers only")
}

func (admittedCredentials) Info() credentials.ProtocolInfo {
	return credentials.ProtocolInfo{SecurityProtocol: "tls"}
}
func (c admittedCredentials) Clone() credentials.TransportCredentials { return c }
func (admittedCredentials) OverrideServerName(string) error           { return nil }

// Pool keeps one gRPC connection for each node and address.
type Pool struct {
	tls       *identity.TLS
	dial      Dialer
	ClusterID func() string
	// Pacer paces links and probes; nil for no pacing. It is set before the pool is used.
	Pacer *flow.Pacer
	// nodeAt returns the id and name of the node expected at an address; none if the records
	// don't say.
	nodeAt func(address string) identity.Certified

	mu     sync.Mutex // guards conns and closed
	conns  map[Target]*grpc.ClientConn
	closed bool
}

// Target is an address and the node expected there. Any other node is refused; with an
// empty one, any node of the cluster will do.
type Target struct {
	Address string
	Node    identity.Certified
}

// NewPool returns a pool without connections. clusterID returns "" while the node belongs to no cluster.
func NewPool(own *identity.TLS, dial Dialer, clusterID func() string, nodeAt func(address string) identity.Certified) *Pool {
	return &Pool{tls: own, dial: dial, ClusterID: clusterID, nodeAt: nodeAt, conns: make(map[Target]*grpc.ClientConn)}
}

// Conn returns the connection to the node at an address. It connects in the background,
// so that errors come from calls.
func (p *Pool) Conn(address string) (grpc.ClientConnInterface, error) {
	to := Target{address, p.nodeAt(address)}
	conn, err := p.ConnTo(to)
	if to.Node != (identity.Certified{}) {
		p.dropFormer(to)
	}
	return conn, err
}

// dropFormer closes connections to nodes that were expected at this address before. A node that merely claims the address
// must not cause that, so ConnTo does not call it.
func (p *Pool) dropFormer(to Target) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for other, former := range p.conns {
		if other.Address == to.Address && other.Node != to.Node && other.Node != (identity.Certified{}) {
			delete(p.conns, other)
			_ = former.Close() // calls on it fail, as intended
		}
	}
}

// ConnTo returns the connection to a target. Like Conn, it connects in the background.
func (p *Pool) ConnTo(to Target) (grpc.ClientConnInterface, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, errors.New("connect: node is closing")
	}
	if conn, ok := p.conns[to]; ok {
		return conn, nil
	}
	lines := line.NewClient(func(ctx context.Context) (net.Conn, error) { return p.dialDirect(ctx, protocolLines, to) })
	conn, err := grpc.NewClient("passthrough:///"+to.Address, p.options(to.Node, lines)...)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", to.Address, err)
	}
	go lines.Follow(conn) // ends when conn is closed
	p.conns[to] = conn
	return conn, nil
}

// Identify asks who is at an address, whatever its cluster.
func (p *Pool) Identify(ctx context.Context, address string) (*atoll.IdentifyResponse, error) {
	return p.IdentifyAs(ctx, Target{Address: address})
}

// IdentifyAs asks a node who it is, and checks the answer against its certificate.
func (p *Pool) IdentifyAs(ctx context.Context, to Target) (*atoll.IdentifyResponse, error) {
	return p.IdentifyWith(ctx, to, 0)
}

// IdentifyWith is IdentifyAs with a random number, which the node counts; 0 for none.
func (p *Pool) IdentifyWith(ctx context.Context, to Target, nonce uint64) (*atoll.IdentifyResponse, error) {
	return p.identify(ctx, to, &atoll.IdentifyRequest{Nonce: nonce})
}

// AskForQuorum is Identify with the questions whether the node has a quorum now, and whether that has what the node with the id knows
// to be committed.
func (p *Pool) AskForQuorum(ctx context.Context, address, id string, committed *atoll.LogPosition) (*atoll.IdentifyResponse, error) {
	return p.identify(ctx, Target{Address: address}, &atoll.IdentifyRequest{Confirm: true, NodeId: id, Committed: committed})
}

// AskAbout is Identify that also asks what has become of the node with an id.
func (p *Pool) AskAbout(ctx context.Context, address, id string) (*atoll.IdentifyResponse, error) {
	return p.identify(ctx, Target{Address: address}, &atoll.IdentifyRequest{NodeId: id})
}

func (p *Pool) identify(ctx context.Context, to Target, request *atoll.IdentifyRequest) (*atoll.IdentifyResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, IdentifyTimeout)
	defer cancel()
	conn, err := p.ConnTo(to)
	if err != nil {
		return nil, err
	}
	var from grpcpeer.Peer
	answer, err := atoll.NewMembershipClient(conn).Identify(ctx, request, grpc.Peer(&from))
	if err != nil {
		return nil, err
	}
	info, ok := from.AuthInfo.(credentials.TLSInfo)
	if !ok || len(info.State.PeerCertificates) == 0 {
		return nil, fmt.Errorf("identify node at %s: no certificate", to.Address)
	}
	node, err := identity.CertifiedNode(info.State.PeerCertificates[0])
	if err == nil {
		err = node.Fault(identity.Certified{ID: answer.NodeId, Name: answer.Name})
	}
	if err != nil {
		return nil, fmt.Errorf("identify node at %s: %w", to.Address, err)
	}
	return answer, nil
}

// Connected reports whether there is a connection to the node at an address now.
func (p *Pool) Connected(address string) bool {
	to := Target{address, p.nodeAt(address)}
	p.mu.Lock()
	defer p.mu.Unlock()
	conn, ok := p.conns[to]
	return ok && conn.GetState() == connectivity.Ready
}

func (p *Pool) options(expected identity.Certified, lines *line.Client) []grpc.DialOption {
	outgoing := func(ctx context.Context) context.Context {
		return metadata.AppendToOutgoingContext(ctx, clusterHeader, p.ClusterID())
	}
	return []grpc.DialOption{
		grpc.WithTransportCredentials(credentials.NewTLS(p.tls.Client(protocolGRPC, expected))),
		grpc.WithContextDialer(p.connect),
		grpc.WithDefaultCallOptions(
			grpc.MaxCallRecvMsgSize(maxMessageBytes), grpc.MaxCallSendMsgSize(maxMessageBytes),
		),
		grpc.WithInitialWindowSize(streamWindowBytes), grpc.WithInitialConnWindowSize(connWindowBytes),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: keepaliveTime, Timeout: keepaliveTimeout, PermitWithoutStream: true}),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: reconnectBackoff, MinConnectTimeout: handshakeTimeout}),
		grpc.WithUnaryInterceptor(func(ctx context.Context, method string, request, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			span := traces.Call(ctx, strings.TrimPrefix(method, "/"), expected.ID)
			if parent := span.Parent(); parent != "" {
				ctx = metadata.AppendToOutgoingContext(ctx, traces.Header, parent)
			} else if made, err := p.callOnLine(ctx, lines, method, request, reply, opts); made {
				return err
			}
			err := invoke(outgoing(ctx), method, request, reply, cc, opts...)
			span.End(err)
			return err
		}),
		grpc.WithStreamInterceptor(func(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, stream grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
			return stream(outgoing(ctx), desc, cc, method, opts...)
		}),
	}
}

// reconnectBackoff stays short, so that a node that came back is found within a second:
// an attempt costs no more than a heartbeat.
var reconnectBackoff = backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second}

// Close closes all connections.
func (p *Pool) Close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	var errs []error
	for _, conn := range p.conns {
		errs = append(errs, conn.Close())
	}
	return errors.Join(errs...)
}
