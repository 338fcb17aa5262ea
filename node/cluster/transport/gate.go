package transport

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node/cluster/identity"
	atoll "github.com/atollregistry/atoll/proto"
)

const (
	// gatePoll is how often connections are checked against the records without a change
	// there: a removed node may have left the Raft group meanwhile.
	gatePoll = time.Second
	// formerGrace is how long calls may go on over existing connections after the authority
	// of their certificate lost its trust. All nodes have new certificates by then, and
	// connectionAge moves new calls to new connections.
	formerGrace = connectionAge + 5*time.Minute
	// LeaveTimeout bounds how long a removed node waits to leave the Raft group.
	LeaveTimeout = 15 * time.Second
	// adoptLogInterval is how often a failure to save the trusted authorities is logged.
	adoptLogInterval = 10 * time.Second
)

// standing is what a certificate entitles its node to.
type standing int

const (
	// standingMember includes nodes that are about to join.
	standingMember standing = iota + 1
	// standingLeaving is for a removed node that is still in the Raft group. It may take
	// part in Raft, since a leader has to hand over, but do nothing else.
	standingLeaving
	// standingRemoved is for a node that may only learn that it was removed.
	standingRemoved
)

// Gate decides what other nodes may do here, by their certificates and the records, and
// closes connections that are no longer allowed.
type Gate struct {
	// nodes returns all nodes in the records, removed ones included.
	nodes func() []*atoll.Node
	// InGroup reports whether a node is in the Raft group.
	InGroup func(id string) bool
	Cluster *Listener
	// Credentials are this node's own; Authority returns the cluster's, from the state.
	Credentials identity.Credentials
	Authority   func() *atoll.ClusterAuthority
	// changed receives a token when the records may have changed.
	changed chan struct{}
	log     zerolog.Logger

	nextLog time.Time // when a failure to save the trusted authorities may be logged again; used by Run alone

	mu sync.Mutex // guards both
	// removed has when this process learned that a node was removed.
	removed map[string]time.Time
	// former has when this process learned that an authority is no longer trusted.
	former map[identity.AuthorityHash]time.Time
}

// NewGate returns a gate for the nodes in the records. changed receives a token when those may have changed.
func NewGate(nodes func() []*atoll.Node, changed chan struct{}, log zerolog.Logger) *Gate {
	g := &Gate{
		nodes: nodes, changed: changed, log: log,
		removed: make(map[string]time.Time), former: make(map[identity.AuthorityHash]time.Time),
	}
	for _, node := range nodes() {
		if node.State == atoll.NodeState_NODE_STATE_REMOVED {
			g.removed[node.Id] = time.Time{} // at an unknown time: no grace
		}
	}
	return g
}

// Run applies changes of the records until ctx ends.
func (g *Gate) Run(ctx context.Context) error {
	for {
		g.look()
		select {
		case <-ctx.Done():
			return nil
		case <-g.changed:
		case <-loop.Tick(gatePoll):
		}
	}
}

// look applies the records to trust and connections.
func (g *Gate) look() {
	if err := g.Credentials.Adopt(g.Authority()); err != nil && time.Now().After(g.nextLog) {
		g.nextLog = time.Now().Add(adoptLogInterval)
		g.log.Error().Err(err).Msg("could not save the trusted CAs, trying again")
	}
	for _, node := range g.nodes() {
		if node.State == atoll.NodeState_NODE_STATE_REMOVED {
			g.removedSince(node.Id)
		}
	}
	broken := g.Cluster.cut(func(conn *nodeConn) bool {
		return !conn.told && g.standing(conn.node) == standingRemoved || g.isFormer(conn)
	})
	if broken > 0 {
		g.log.Info().Int("connections", broken).Msg("closed connections from removed or untrusted nodes")
	}
}

func (g *Gate) removedSince(id string) time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	since, known := g.removed[id]
	if !known {
		since = time.Now()
		g.removed[id] = since
	}
	return since
}

// isFormer reports whether a connection's certificate would be refused now and its grace
// has passed. Raft's connections get none: they are reopened at once and lose nothing.
func (g *Gate) isFormer(conn *nodeConn) bool {
	if g.Credentials.Trusts(conn.issuer) {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	since, known := g.former[conn.issuer]
	if !known {
		since = time.Now()
		g.former[conn.issuer] = since
	}
	return conn.protocol == protocolRaft || time.Since(since) > formerGrace
}

// standing returns what a node's certificate entitles it to. Certificates from files don't
// name the node's id, and another node may have its name by now, so they always count as
// a member's.
func (g *Gate) standing(node identity.Certified) standing {
	if node.ID == "" || !WasRemoved(g.nodes(), node.ID) {
		return standingMember
	}
	if time.Since(g.removedSince(node.ID)) < LeaveTimeout && g.InGroup(node.ID) {
		return standingLeaving
	}
	return standingRemoved
}

// MayCall returns an error unless a node may call a method. Removed nodes may still make
// the calls whose answers tell them that they were removed.
func (g *Gate) MayCall(caller identity.Certified, method string) error {
	switch method {
	case atoll.Membership_Identify_FullMethodName, atoll.Membership_Join_FullMethodName, atoll.Membership_Heartbeat_FullMethodName:
		return nil
	}
	switch g.standing(caller) {
	case standingRemoved:
	case standingLeaving:
		if strings.HasPrefix(method, "/"+atoll.Consensus_ServiceDesc.ServiceName+"/") || method == atoll.History_CompareHistory_FullMethodName {
			return nil
		}
	default:
		operates := strings.HasPrefix(method, "/"+atoll.Operations_ServiceDesc.ServiceName+"/")
		if (method == atoll.Consensus_Propose_FullMethodName || operates) && !g.hasJoined(caller) {
			// This code tells the caller that nothing was appended and it can retry.
			return status.Errorf(codes.FailedPrecondition, "node %s is not a member of the cluster in this node's records", caller)
		}
		return nil
	}
	return status.Errorf(codes.PermissionDenied, "node %s was removed from the cluster", caller)
}

// hasJoined reports whether a node is in the records. A certificate alone must not allow
// changes to the state, or what operators may do: whoever gets one by a stolen join token and never joins is on no
// list, and could extend its own access. Certificates from files name no id to look up.
func (g *Gate) hasJoined(node identity.Certified) bool {
	return node.ID == "" || slices.ContainsFunc(g.nodes(), func(n *atoll.Node) bool { return n.Id == node.ID })
}

// CheckNode returns an error unless the certificate is that of the node with this id.
func (g *Gate) CheckNode(node identity.Certified, id string) error {
	expected := identity.Certified{ID: id}
	if node.ID == "" { // from a file: compare names
		nodes := g.nodes()
		if at := slices.IndexFunc(nodes, func(n *atoll.Node) bool { return n.Id == id }); at >= 0 {
			expected.Name = nodes[at].Name
		}
	}
	return node.Fault(expected)
}

// CheckConn is CheckNode for the other end of a Raft connection.
func (g *Gate) CheckConn(conn net.Conn, id string) error {
	switch conn := conn.(type) {
	case *nodeConn:
		return g.CheckNode(conn.node, id)
	case *tls.Conn:
		node, err := identity.CertifiedNode(conn.ConnectionState().PeerCertificates[0]) // verified in the handshake
		if err != nil {
			return err
		}
		return g.CheckNode(node, id)
	}
	return fmt.Errorf("connection of type %T has no certificate", conn)
}

// nodeAt returns the node that the records have at an address; none if several have it because some have moved.
func nodeAt(nodes []*atoll.Node, address string) (at identity.Certified) {
	for _, node := range nodes {
		if node.ClusterAddress != address || node.State == atoll.NodeState_NODE_STATE_REMOVED {
			continue
		}
		if at != (identity.Certified{}) {
			return identity.Certified{}
		}
		at = identity.Certified{ID: node.Id, Name: node.Name}
	}
	return at
}

// WasRemoved reports whether the records have a node as removed.
func WasRemoved(nodes []*atoll.Node, id string) bool {
	return slices.ContainsFunc(nodes, func(node *atoll.Node) bool {
		return node.Id == id && node.State == atoll.NodeState_NODE_STATE_REMOVED
	})
}
