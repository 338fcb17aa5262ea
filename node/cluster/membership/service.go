// Package membership brings nodes into a cluster: formation.go is the joining node's side, service.go the members', and twins.go keeps
// copies of a node out.
package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/cluster/peers"
	"github.com/atollregistry/atoll/node/cluster/transport"
	"github.com/atollregistry/atoll/node/cluster/upgrade"
	"github.com/atollregistry/atoll/node/recovery/lineage"
	atoll "github.com/atollregistry/atoll/proto"
)

// replaceAfter is how long a node must have been silent before a new node at another address
// may take its name.
const replaceAfter = 30 * time.Second

// recoveryLasts is how long after a recovery a silent node without a vote is taken for one that was lost then.
const recoveryLasts = 30 * 24 * time.Hour

// joinTimeout bounds a join on the leader: two commands, two changes of the Raft
// configuration, and, if another node is replaced, a scan of all its shards, some
// microseconds each.
const joinTimeout = time.Minute

// spreadTimeout bounds telling the other nodes where a node is.
const spreadTimeout = 5 * time.Second

// Service answers other nodes' calls about membership, and admits new nodes.
type Service struct {
	atoll.UnimplementedMembershipServer

	Self    *atoll.Node
	Store   *metadata.Store
	Replica *consensus.Replica
	Peers   *peers.Watcher
	Pool    *transport.Pool
	Log     zerolog.Logger
	// ClusterID returns the id of this node's cluster; "" while it has none.
	ClusterID func() string
	Gate      *transport.Gate
	// Addresses is told of nodes that have moved.
	Addresses *transport.AddressBook
	// Lifetime is that of the certificates that this node signs.
	Lifetime time.Duration
	// Began is when this process started.
	Began time.Time

	Joining *sync.Mutex // held during a join on the leader, and while the level rises
	// complained is when a node that is not at its stated address was last logged, in Unix nanoseconds.
	complained atomic.Int64
	// refusal is why a node was last kept from taking the place of its namesake.
	refusal atomic.Pointer[refusal]

	// spreading has the ids of the nodes whose requests are being passed on.
	spreading sync.Map
	nonces    nonces
}

// Identify says who this node is, and which cluster it belongs to.
func (m *Service) Identify(ctx context.Context, request *atoll.IdentifyRequest) (*atoll.IdentifyResponse, error) {
	answer := m.describe(request.GetNonce())
	answer.SuccessorAddress = successorAddress(m.Store.LocalNodes(), request.GetNodeId())
	// Below that level, a node that has given up its log could vote.
	answer.Confirmed = request.GetConfirm() && m.Store.Level() >= reclaimLevel && m.Store.CatchUp(ctx) == nil
	if !answer.Confirmed {
		return answer, nil
	}
	if err := m.checkCaller(ctx, request.NodeId); err != nil {
		return nil, err
	}
	answer.LostWrites = m.Replica.HasLost(request.NodeId, request.Committed)
	return answer, nil
}

// successorAddress returns where the member is that has the name of a removed node; empty if there is none.
func successorAddress(nodes []*atoll.Node, id string) string {
	at := slices.IndexFunc(nodes, func(node *atoll.Node) bool { return node.Id == id && node.State == atoll.NodeState_NODE_STATE_REMOVED })
	for _, node := range nodes {
		if at >= 0 && node.Name == nodes[at].Name && node.State == atoll.NodeState_NODE_STATE_ACTIVE {
			return node.ClusterAddress
		}
	}
	return ""
}

// checkCaller returns an error unless the caller has the certificate of the node with that id.
func (m *Service) checkCaller(ctx context.Context, id string) error {
	caller, err := transport.CallerOf(ctx)
	if err == nil {
		err = m.Gate.CheckNode(caller, id)
	}
	if err != nil {
		return status.Error(codes.PermissionDenied, err.Error())
	}
	return nil
}

func (m *Service) describe(nonce uint64) *atoll.IdentifyResponse {
	return &atoll.IdentifyResponse{
		NodeId: m.Self.Id, Name: m.Self.Name, ClusterId: m.ClusterID(), Recoveries: m.Store.Recoveries(),
		NonceCount: m.nonces.meet(nonce), RunningMs: time.Since(m.Began).Milliseconds(), Led: m.Replica.IsLed(),
		Apply: m.Store.ApplyReport(),
	}
}

// Heartbeat returns this node's state.
func (m *Service) Heartbeat(ctx context.Context, request *atoll.HeartbeatRequest) (*atoll.HeartbeatResponse, error) {
	if err := m.checkCaller(ctx, request.NodeId); err != nil {
		return nil, err
	}
	m.Peers.NoteAsked(request.NodeId)
	m.Peers.NoteLinks(request.NodeId, request.Links)
	stats := m.Peers.OwnHeartbeat()
	stats.Padding = request.Padding
	stats.Removed = transport.WasRemoved(m.Store.LocalNodes(), request.NodeId)
	stats.CallerAddress = m.recordedAddress(request.NodeId)
	return stats, nil
}

// Renew issues a new certificate to a member, for the id in its present one.
func (m *Service) Renew(ctx context.Context, request *atoll.RenewRequest) (*atoll.RenewResponse, error) {
	caller, err := transport.CallerOf(ctx)
	if err != nil {
		return nil, err
	}
	key, err := identity.RequestedKey(request.GetSigningRequest())
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	nodes, err := m.Store.Nodes(ctx)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	for _, node := range nodes {
		if node.Id != caller.ID || node.Name != caller.Name || node.State == atoll.NodeState_NODE_STATE_REMOVED {
			continue
		}
		authority, err := identity.ParseAuthority(m.Store.LocalAuthority())
		if err != nil {
			return nil, status.Error(codes.FailedPrecondition, err.Error())
		}
		issued, err := authority.Issue(caller, m.Lifetime, key)
		if err != nil {
			return nil, status.Error(codes.Internal, err.Error())
		}
		return &atoll.RenewResponse{Issued: issued}, nil
	}
	return nil, status.Errorf(codes.PermissionDenied, "node %s with the id %s is not a member of the cluster", caller.Name, caller.ID)
}

// Join makes the caller a member, or updates its record. A follower forwards the request to
// the leader.
func (m *Service) Join(ctx context.Context, request *atoll.JoinRequest) (*atoll.JoinResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	own := m.ClusterID()
	if own == "" {
		return nil, status.Error(codes.FailedPrecondition, "this node belongs to no cluster yet")
	}
	caller, err := transport.CallerOf(ctx)
	if err != nil {
		return nil, err
	}
	if err := m.checkJoining(caller, request); err != nil {
		return nil, err
	}
	if request.ClusterId != "" && request.ClusterId != own {
		advice := ""
		if (lineage.Lineage{ID: own, Recoveries: m.Store.Recoveries()}).RecoveryFrom(request.ClusterId) != nil {
			advice = ", which was recovered from that one: run 'atoll cluster recover --rejoin' with the joining node's configuration"
		}
		return nil, status.Errorf(codes.PermissionDenied, "the joining node's data belongs to cluster %s, this is cluster %s%s", request.ClusterId, own, advice)
	}
	if !m.Replica.IsLeader() {
		return m.forward(ctx, request)
	}
	if err := m.admit(ctx, request); err != nil {
		return nil, joinStatus(err)
	}
	return &atoll.JoinResponse{ClusterId: own}, nil
}

// checkJoining checks that a node asks for itself: by its own certificate, or through a
// member that has checked that.
func (m *Service) checkJoining(caller identity.Certified, request *atoll.JoinRequest) error {
	if request.GetNode().GetId() == "" || request.GetNode().GetName() == "" {
		return status.Error(codes.InvalidArgument, "the join request names no node")
	}
	if !request.Forwarded {
		if err := caller.Fault(identity.Certified{ID: request.Node.GetId(), Name: request.Node.GetName()}); err != nil {
			return status.Error(codes.PermissionDenied, err.Error())
		}
		return nil
	}
	for _, member := range m.Store.LocalNodes() {
		known := member.State != atoll.NodeState_NODE_STATE_REMOVED && member.Name == caller.Name
		if known && (caller.ID == "" || caller.ID == member.Id) {
			return nil
		}
	}
	// For the joining node this is temporary: it asks another one.
	return status.Errorf(codes.Unavailable, "node %s is not a member of the cluster, and can't forward join requests", caller)
}

func (m *Service) forward(ctx context.Context, request *atoll.JoinRequest) (*atoll.JoinResponse, error) {
	id, address := m.Replica.Leader()
	if id == "" || id == m.Self.Id {
		if err := m.locate(ctx, request.Node); err != nil {
			return nil, status.Error(codes.Unavailable, err.Error())
		}
		m.spread(request)
		return nil, status.Error(codes.Unavailable, "the cluster has no leader at the moment")
	}
	leader := identity.Certified{ID: id}
	for _, node := range m.Store.LocalNodes() {
		if node.Id == id {
			leader.Name = node.Name
		}
	}
	conn, err := m.Pool.ConnTo(transport.Target{Address: address, Node: leader})
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return atoll.NewMembershipClient(conn).Join(ctx, forwarded(request))
}

// forwarded returns a copy of the request, marked as passed on by a member.
func forwarded(request *atoll.JoinRequest) *atoll.JoinRequest {
	onward := pb.Clone(request).(*atoll.JoinRequest)
	onward.Forwarded = true
	return onward
}

// locate checks that a node answers at its address, and that no twin answers at its former one. Then it records where the node is.
func (m *Service) locate(ctx context.Context, node *atoll.Node) error {
	nonce := newNonce()
	if _, err := m.identifyAt(ctx, node, node.ClusterAddress, nonce); err != nil {
		return fmt.Errorf("node %s can't reach node %s at its cluster.address %s: %s: set cluster.address of node %s to an address that all other nodes can reach",
			m.Self.Name, node.Name, node.ClusterAddress, status.Convert(err).Message(), node.Name)
	}
	if err := m.checkVacated(ctx, node, nonce); err != nil {
		return err
	}
	m.Addresses.NoteFound(node)
	return nil
}

// spread passes a join request on to the other nodes while there is no leader. If that is because nodes have moved, each of
// them may know only some of the new addresses. It does not wait for answers.
func (m *Service) spread(request *atoll.JoinRequest) {
	if request.Forwarded {
		return
	}
	if _, busy := m.spreading.LoadOrStore(request.Node.Id, nil); busy {
		return // the node repeats its request
	}
	ctx, cancel := context.WithTimeout(context.Background(), spreadTimeout)
	var telling sync.WaitGroup
	for _, node := range m.Store.LocalNodes() {
		if node.State == atoll.NodeState_NODE_STATE_REMOVED || node.Id == m.Self.Id || node.Id == request.Node.Id {
			continue
		}
		telling.Go(func() {
			if conn, err := m.Pool.Conn(m.Addresses.AddressesOf(node.Id, node.ClusterAddress)[0]); err == nil {
				_, _ = atoll.NewMembershipClient(conn).Join(ctx, forwarded(request)) // only the other side's knowledge matters
			}
		})
	}
	go func() { // ends with spreadTimeout
		defer m.spreading.Delete(request.Node.Id)
		defer cancel()
		telling.Wait()
	}()
}

// admit records the node, then adds it to the Raft group. Both steps can be repeated, so
// after an interruption the node simply asks again.
func (m *Service) admit(ctx context.Context, request *atoll.JoinRequest) (err error) {
	joining := request.Node
	defer func() { m.noteRefusal(joining, err) }()
	if err := addressTaken(m.Store.LocalNodes(), joining); err != nil {
		return err
	}
	// First of all, since after most nodes have moved they must find each other before anything can be read or written.
	if err := m.locate(ctx, joining); err != nil {
		now, last := time.Now().UnixNano(), m.complained.Load()
		if time.Duration(now-last) > waitingLogInterval && m.complained.CompareAndSwap(last, now) {
			m.Log.Warn().Err(err).Msg("node not admitted")
		}
		return err
	}
	if err := loop.Lock(ctx, m.Joining); err != nil {
		return fmt.Errorf("admit node %s: %w", joining.Name, err)
	}
	defer m.Joining.Unlock()
	if level := max(m.Store.Level(), metadata.ServedLevel); !slices.Contains(request.Levels, level) {
		return fmt.Errorf("%w: the release of node %s does not know level %d, which this cluster uses: start the node with release %s",
			metadata.ErrInvalid, joining.Name, level, upgrade.Release())
	}
	nodes, err := m.Store.Nodes(ctx)
	if err != nil {
		return fmt.Errorf("admit node %s: %w", joining.Name, err)
	}
	if transport.WasRemoved(nodes, joining.Id) { // checked first, since another node may have its name by now
		return fmt.Errorf("admit node %s: %w", joining.Name, metadata.ErrNodeRemoved)
	}
	if key := m.Store.LocalSealing().GetKeyId(); key != "" && request.ClusterId == "" && !slices.Contains(request.SealKeyIds, key) {
		return fmt.Errorf("%w: node %s lacks the key %s, with which this cluster seals its secrets: add it to the node's seal-key-file",
			metadata.ErrInvalid, joining.Name, key)
	}
	replaces, err := m.replaced(ctx, nodes, joining)
	if err != nil {
		return err
	}
	if err := m.freeAddress(ctx, nodes, joining); err != nil {
		return err
	}
	if replaces != "" && !m.isAwaySinceRecovery(nodes, replaces) {
		if err := m.checkReplaceable(ctx, joining.Name, replaces); err != nil {
			return err
		}
	}
	if err := m.Store.PutNode(ctx, joining, replaces); err != nil {
		return fmt.Errorf("admit node %s: %w", joining.Name, err)
	}
	if replaces != "" {
		m.Log.Warn().Str("name", joining.Name).Str("old", replaces).Str("new", joining.Id).Msg("node replaced: it came back with an empty data folder")
		if err := m.Replica.RemoveNode(ctx, replaces); err != nil {
			return fmt.Errorf("replace node %s: %w", joining.Name, err)
		}
	}
	if err := m.Replica.AddNode(ctx, joining.Id, joining.ClusterAddress); err != nil {
		return fmt.Errorf("admit node %s: %w", joining.Name, err)
	}
	m.Log.Info().Str("name", joining.Name).Str("id", joining.Id).Str("address", joining.ClusterAddress).Msg("node admitted")
	return nil
}

// isAwaySinceRecovery reports whether a node has not been back since the cluster was recovered without it. Its operator has then
// declared it lost, and what only it had can't be refilled before other nodes have joined.
func (m *Service) isAwaySinceRecovery(nodes []*atoll.Node, id string) bool {
	recoveries := m.Store.Recoveries()
	if len(recoveries) == 0 {
		return false
	}
	recovered := recoveries[len(recoveries)-1].RecoveredUnixMs
	isOlder := slices.ContainsFunc(nodes, func(node *atoll.Node) bool { return node.Id == id && node.JoinedUnixMs < recovered })
	votes := slices.ContainsFunc(m.Replica.Status().Members, func(member consensus.Member) bool { return member.ID == id && member.Voter })
	_, _, hasAnswered := m.Peers.LastHeartbeat(id)
	return isOlder && !votes && !hasAnswered && time.Since(time.UnixMilli(recovered)) < recoveryLasts
}

// checkReplaceable refuses to replace a node that holds data which no other node has.
// Most likely its disk is just not mounted, and replacing the node would void that data.
// Nodes that don't answer count as gone, and so do those replaced earlier whose shards are
// not rebuilt yet. A blob that is lost anyway does not count, once all other nodes show what they have.
func (m *Service) checkReplaceable(ctx context.Context, name, id string) error {
	losses, err := m.Store.Losses(ctx, id, func(other string) bool { return !m.Peers.HasItsShards(other) })
	if err != nil {
		return fmt.Errorf("admit node %s: %w", name, err)
	}
	needed := losses.Blobs
	lacking := m.Peers.LackingDisks()
	mayBringShardsBack := func(other *atoll.Node) bool { // The successor takes the disks of the replaced node over.
		return other.Id != id && !other.Witness && (lacking[other.Id] || !m.Peers.HasItsShards(other.Id))
	}
	if !slices.ContainsFunc(m.Peers.Members(), mayBringShardsBack) {
		needed -= losses.AlreadyLost
	}
	if needed > 0 {
		return fmt.Errorf("admit node %s: the former node of that name has data without which %d blobs can't be read: "+
			"check that its disk is mounted and start it with its data; or wait until the other nodes are back and 'atoll status' shows no degraded blobs; "+
			"or run 'atoll node remove %s --force', which gives up the shards that are not on this node's disks", name, needed, name)
	}
	return nil
}

// replaced returns the id of the node whose name the joining one takes over. That node must
// certainly be gone: the joining one answers at its address, or it has been silent for long.
func (m *Service) replaced(ctx context.Context, nodes []*atoll.Node, joining *atoll.Node) (string, error) {
	for _, node := range nodes {
		if node.Name != joining.Name || node.Id == joining.Id || node.State == atoll.NodeState_NODE_STATE_REMOVED {
			continue
		}
		silence, atItsAddress := m.Peers.Silence(node.Id), node.ClusterAddress == joining.ClusterAddress
		switch {
		case atItsAddress && m.isThere(ctx, joining), node.Id != m.Self.Id && silence > replaceAfter:
			return node.Id, nil
		case node.Id == m.Self.Id, m.isThere(ctx, node): // Asked now, since the last heartbeat may be from just before it died.
			return "", fmt.Errorf("admit node %s: %w: the node of that name at %s is alive", joining.Name, metadata.ErrNodeNameTaken, node.ClusterAddress)
		default: // temporary: the joining node asks again
			return "", fmt.Errorf("admit node %s: the node of that name at %s has been silent for only %s; it can be replaced after %s",
				joining.Name, node.ClusterAddress, silence.Round(time.Second), replaceAfter)
		}
	}
	return "", nil
}

// isThere asks a node itself whether it is at its address. No answer is weak evidence: the
// node may be restarting.
func (m *Service) isThere(ctx context.Context, node *atoll.Node) bool {
	_, err := m.identifyAt(ctx, node, node.ClusterAddress, 0)
	return err == nil
}

// freeAddress makes sure that no other node has the address of a joining one that answers there, since the Raft group can't
// have both. A new node is refused. If both are members, the other one must have moved as well: it gets an address that
// leads nowhere until it reports its new one, so that nodes may even swap addresses.
func (m *Service) freeAddress(ctx context.Context, nodes []*atoll.Node, joining *atoll.Node) error {
	if err := addressTaken(nodes, joining); err != nil {
		return err
	}
	for _, node := range nodes {
		if node.ClusterAddress != joining.ClusterAddress || node.Name == joining.Name || node.State == atoll.NodeState_NODE_STATE_REMOVED {
			continue
		}
		if !hasAddress(m.Replica, node.Id, joining.ClusterAddress) {
			continue
		}
		if err := m.Replica.AddNode(ctx, node.Id, node.Id+".invalid:0"); err != nil {
			return fmt.Errorf("admit node %s: take its address from node %s, which has moved: %w", joining.Name, node.Name, err)
		}
	}
	return nil
}

// addressTaken refuses a new node at another node's address.
func addressTaken(nodes []*atoll.Node, joining *atoll.Node) error {
	if slices.ContainsFunc(nodes, func(node *atoll.Node) bool { return node.Id == joining.Id }) {
		return nil
	}
	for _, node := range nodes {
		if node.ClusterAddress == joining.ClusterAddress && node.Name != joining.Name && node.State != atoll.NodeState_NODE_STATE_REMOVED {
			return fmt.Errorf("admit node %s: %w: node %s has the address %s: give this one another address, or the name %s to replace that node",
				joining.Name, metadata.ErrNodeNameTaken, node.Name, node.ClusterAddress, node.Name)
		}
	}
	return nil
}

// hasAddress reports whether the Raft group has a node at an address.
func hasAddress(replica *consensus.Replica, id, address string) bool {
	return slices.ContainsFunc(replica.Status().Members, func(member consensus.Member) bool {
		return member.ID == id && member.Address == address
	})
}

// codeRemoved says that the joining node was removed. Its id can't join again.
const codeRemoved = codes.NotFound

// joinStatus returns the gRPC status of a refusal, by which isFinal tells whether it is permanent.
func joinStatus(err error) error {
	var twin *twinError
	switch {
	case errors.As(err, &twin):
		return twin.refusal()
	case errors.Is(err, metadata.ErrNodeNameTaken):
		return status.Error(codes.AlreadyExists, err.Error())
	case errors.Is(err, metadata.ErrNodeRemoved):
		return status.Error(codeRemoved, err.Error())
	case errors.Is(err, metadata.ErrInvalid):
		return status.Error(codes.InvalidArgument, err.Error())
	default:
		return status.Error(codes.Unavailable, err.Error())
	}
}

// isFinal reports whether retrying a join is pointless.
func isFinal(err error) bool {
	switch status.Code(err) {
	case codes.AlreadyExists, codes.PermissionDenied, codes.InvalidArgument, codeRemoved:
		return true
	default:
		return false
	}
}

// InGroup reports whether a node is in the Raft group, as far as this node knows.
func InGroup(replica *consensus.Replica, id string) bool {
	return slices.ContainsFunc(replica.Status().Members, func(m consensus.Member) bool { return m.ID == id })
}
