package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
	"uuid"

	"github.com/rs/zerolog"
	"google.golang.org/grpc/status"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/cluster/transport"
	"github.com/atollregistry/atoll/node/cluster/upgrade"
	"github.com/atollregistry/atoll/node/datafolder"
	"github.com/atollregistry/atoll/node/recovery/lineage"
	"github.com/atollregistry/atoll/node/settings"
	atoll "github.com/atollregistry/atoll/proto"
)

const (
	// formationInterval is the pause between two attempts to find or join the cluster.
	formationInterval = 250 * time.Millisecond
	// votersTimeout bounds how long a new node waits for the Raft group to have its voters.
	votersTimeout = 60 * time.Second
	// waitingLogInterval is how often a waiting node logs what it waits for.
	waitingLogInterval = 10 * time.Second
)

// Formation makes a node a member of its cluster: it forms one, joins one, or finds the
// one that it already belongs to.
type Formation struct {
	Config  *settings.Config
	Folder  *datafolder.Folder
	Self    *atoll.Node
	Store   *metadata.Store
	Replica *consensus.Replica
	Pool    *transport.Pool
	// Addresses is told of the nodes that are found.
	Addresses *transport.AddressBook
	// Credentials are this node's.
	Credentials identity.Credentials
	Log         zerolog.Logger
}

// Run returns when the node is a member, or with an error that retrying would not
// resolve.
func (f *Formation) Run(ctx context.Context) error {
	// A node that rejoins has no log, but a cluster id in its folder: it must not form a new cluster.
	if f.Replica.HasState() || f.Folder.Identity.ClusterID != "" {
		if err := f.checkCluster(ctx); err != nil {
			return err
		}
	} else if err := f.formOrFind(ctx); err != nil {
		return err
	}
	if err := f.becomeMember(ctx); err != nil {
		return err
	}
	// A recovered cluster has only the voters that its operator has brought back so far.
	if f.Folder.Identity.ClusterID == "" && len(f.Store.Recoveries()) == 0 {
		if err := f.awaitVoters(ctx); err != nil {
			return err
		}
	}
	return f.Folder.SetCluster(f.Store.ClusterID())
}

// awaitVoters holds a new node back until the Raft group has all the voters it is going to
// have. While a cluster forms, its first node is the only voter for some seconds, and
// writes acknowledged then would not survive its loss. Likewise, once the first node of a
// third zone is ready, the votes are spread and any zone may fail.
func (f *Formation) awaitVoters(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, votersTimeout)
	defer cancel()
	for {
		voters, wanted, settled := f.voters()
		if settled {
			return nil
		}
		if err := loop.Sleep(ctx, formationInterval); err != nil {
			// Without a majority of its list, most nodes may have formed a cluster without this one, by a list in another order.
			if listed := f.listedVoters(); errors.Is(err, context.DeadlineExceeded) && listed > 0 && voters <= listed/2 {
				return fmt.Errorf("only %d of %d nodes joined within %s: give all nodes the same list in join, in the same order, and start again", voters, listed, votersTimeout)
			}
			if errors.Is(err, context.DeadlineExceeded) {
				f.Log.Warn().Int("voters", voters).Int("wanted", wanted).Msg("serving with fewer voters than the cluster should have, or before the votes are spread over the zones")
				return nil
			}
			return err
		}
	}
}

// voters counts the Raft group's voters and how many it may have. settled is true once the
// nodes that are expected have joined, and the votes are where they will stay.
func (f *Formation) voters() (have, wanted int, settled bool) {
	members := f.Replica.Status().Members
	for _, member := range members {
		if member.Voter {
			have++
		}
	}
	var away []string
	for _, node := range f.Store.LocalNodes() {
		if node.Liveness != atoll.Liveness_LIVENESS_UNSPECIFIED && node.Id != f.Self.Id {
			away = append(away, node.Id)
		}
	}
	wanted = min(max(len(members), f.listedVoters()), consensus.DefaultConfig().MaxVoters)
	return have, wanted, len(members) >= wanted && InGroup(f.Replica, f.Self.Id) && f.Replica.VotesSettled(away)
}

// listedVoters is how many voters the list in join promises. With tokens it promises none: the others join once an operator gives them one.
func (f *Formation) listedVoters() int {
	if f.Credentials.ByToken() {
		return 0
	}
	return min(len(f.Config.Join), consensus.DefaultConfig().MaxVoters)
}

// formOrFind decides whether this node, whose folder is empty, forms the cluster. It does
// so only if it was told to, or if every node of the list answers that it belongs to none:
// a wiped node must find its old cluster, not form another.
func (f *Formation) formOrFind(ctx context.Context) error {
	founded, err := f.Credentials.PendingAuthority()
	if err != nil {
		return err
	}
	if founded != nil {
		return f.form()
	}
	others := slices.ContainsFunc(f.Config.Join, func(address string) bool { return address != f.Self.ClusterAddress })
	switch {
	case f.Config.Bootstrap && !others && !f.Credentials.ByToken():
		return f.form()
	case len(f.Config.Join) == 0:
		return errors.New("the data folder is empty and no cluster to join is given: " +
			"set join to the cluster addresses of its nodes, or set bootstrap to form a new cluster of one node")
	case !others:
		return errors.New("the data folder is empty and join names only this node, which would form a second cluster if it had lost its data: " +
			"list the other nodes as well, or set bootstrap to form a new cluster of one node")
	}
	nextLog := time.Now().Add(waitingLogInterval)
	for {
		answers, unanswered := f.identifyAll(ctx)
		for _, answer := range answers {
			if answer.ClusterId != "" && answer.NodeId != f.Self.Id {
				return nil // becomeMember joins it
			}
		}
		// With a join token there is a cluster somewhere: never form another.
		if !f.Credentials.ByToken() && (f.Config.Bootstrap && len(unanswered) == 0 || f.forms(unanswered)) {
			return f.form()
		}
		if time.Now().After(nextLog) {
			nextLog = time.Now().Add(waitingLogInterval)
			f.Log.Warn().Strs("unanswered", unanswered).Str("forming", f.Config.Join[0]).
				Msg("waiting for the other nodes: the first in join forms the cluster once all have answered")
		}
		if err := loop.Sleep(ctx, formationInterval); err != nil {
			return err
		}
	}
}

// forms reports whether this node is the one to form the cluster, given that no node of the
// list belongs to one.
func (f *Formation) forms(unanswered []string) bool {
	return len(unanswered) == 0 && f.Config.Join[0] == f.Self.ClusterAddress
}

func (f *Formation) form() error {
	if f.Self.Witness {
		return errors.New("a witness can't form a cluster, and no other node in join belongs to one: " +
			"put a node that holds shards first in join, on all nodes")
	}
	f.Log.Info().Msg("forming a new cluster")
	if err := f.Replica.Bootstrap(); err != nil {
		return fmt.Errorf("form cluster: %w", err)
	}
	return nil
}

// identifyAll asks every address of the list who is there. This node counts as answered.
func (f *Formation) identifyAll(ctx context.Context) (answers []*atoll.IdentifyResponse, unanswered []string) {
	for _, address := range f.Config.Join {
		answer, err := f.Pool.Identify(ctx, address)
		if err != nil {
			f.Log.Debug().Err(err).Str("address", address).Msg("no answer")
			unanswered = append(unanswered, address)
			continue
		}
		answers = append(answers, answer)
	}
	return answers, unanswered
}

// checkCluster refuses to start a node whose data is of another cluster than the one it is
// told to join. Nodes that don't answer don't count.
func (f *Formation) checkCluster(ctx context.Context) error {
	own := f.Folder.Identity.ClusterID
	if known := f.Store.ClusterID(); known != "" {
		if own != "" && own != known {
			return fmt.Errorf("data folder %s is damaged: %s says cluster %s, the state says %s", f.path(), datafolder.IdentityFile, own, known)
		}
		own = known
	}
	answers, _ := f.identifyAll(ctx)
	lineage := lineage.Lineage{ID: own, Recoveries: f.Store.Recoveries()}
	for _, answer := range answers {
		// A node that rejoins has no state yet, so it takes the cluster's history from the answers.
		if answer.ClusterId == own && len(answer.Recoveries) > len(lineage.Recoveries) {
			lineage.Recoveries = answer.Recoveries
		}
	}
	for _, answer := range answers {
		if err := lineage.Superseded(answer); err != nil {
			return err
		}
		if lineage.IsRelated(answer) {
			continue // it gives way to this node's cluster
		}
		if own != "" && answer.ClusterId != "" && answer.ClusterId != own {
			return fmt.Errorf("data folder %s belongs to cluster %s, but node %s, which it is to join, is in cluster %s: "+
				"start with the right folder, or move this one away to join as a new node", f.path(), own, answer.Name, answer.ClusterId)
		}
	}
	return nil
}

func (f *Formation) path() string { return f.Folder.Path }

// becomeMember returns once the state has this node's record with its present
// configuration. The leader of a cluster without an id gives it one.
func (f *Formation) becomeMember(ctx context.Context) error {
	nextLog := time.Now().Add(waitingLogInterval)
	for {
		err := f.tryBecomeMember(ctx)
		if err == nil {
			return nil
		}
		if status.Code(err) == codeRemoved || errors.Is(err, metadata.ErrNodeRemoved) {
			return fmt.Errorf("join the cluster: %w", identity.ErrRemoved)
		}
		if copied := asCopy(err); copied != nil {
			return copied
		}
		if isFinal(err) {
			return fmt.Errorf("join the cluster: %w", err)
		}
		if expired := f.expired(); expired != nil {
			return fmt.Errorf("join the cluster: %w: %w", expired, err)
		}
		if time.Now().After(nextLog) {
			nextLog = time.Now().Add(waitingLogInterval)
			f.Log.Warn().Err(err).Msg("could not join the cluster yet, trying again")
		}
		if err := loop.Sleep(ctx, formationInterval); err != nil {
			return err
		}
	}
}

// expired returns an error once this node's certificate has expired: the others refuse its
// calls, and it only gets another with a join token, at the next start.
func (f *Formation) expired() error {
	expires := f.Credentials.TLS().Expires()
	if !f.Credentials.ByToken() || time.Now().Before(expires) {
		return nil
	}
	return fmt.Errorf("this node's certificate expired at %s, so the other nodes refuse it: start it again with a valid join token", expires.UTC().Format(time.RFC3339))
}

func (f *Formation) tryBecomeMember(ctx context.Context) error {
	if transport.WasRemoved(f.Store.LocalNodes(), f.Self.Id) {
		return metadata.ErrNodeRemoved
	}
	leads := f.Replica.IsLeader() // once: a founder that is elected in between would become a member of a cluster without an id
	if leads && f.Store.ClusterID() == "" {
		if err := f.nameCluster(ctx); err != nil {
			return err
		}
	}
	if err := f.handOverAuthority(ctx); err != nil {
		return err
	}
	if f.isMember() {
		return nil
	}
	if f.Folder.Identity.ClusterID != "" { // see Confirm
		if err := f.Folder.SetAnnouncing(true); err != nil {
			return err
		}
	}
	return f.announce(ctx, leads)
}

// announce has the leader put this node on record as configured.
func (f *Formation) announce(ctx context.Context, leads bool) error {
	if leads {
		if err := f.Store.PutNode(ctx, f.Self, ""); err != nil {
			return err
		}
		return f.Replica.AddNode(ctx, f.Self.Id, f.Self.ClusterAddress)
	}
	return f.askToJoin(ctx)
}

// nameCluster gives the cluster that this node leads an id, unless the log already has one that was not applied yet.
func (f *Formation) nameCluster(ctx context.Context) error {
	if err := f.Store.CatchUp(ctx); err != nil || f.Store.ClusterID() != "" {
		return err
	}
	return f.Store.InitCluster(ctx, uuid.New().String())
}

// handOverAuthority puts the authority that this node has created into the state, where
// other nodes get it. Until then this is the only node, since join tokens need the
// authority in the state.
func (f *Formation) handOverAuthority(ctx context.Context) error {
	founded, err := f.Credentials.PendingAuthority()
	if err != nil || founded == nil {
		return err
	}
	if f.Store.LocalAuthority().GetRevision() == 0 {
		if !f.Replica.IsLeader() {
			return errors.New("the cluster's certificate authority is not in its state yet, and only the leader can add it")
		}
		if err := f.Store.PutAuthority(ctx, 0, []*atoll.AuthorityCertificate{founded}); err != nil {
			return fmt.Errorf("add the certificate authority to the cluster's state: %w", err)
		}
	}
	return f.Credentials.ForgetPendingAuthority()
}

// isMember reports whether the applied state has this node's record as configured.
func (f *Formation) isMember() bool {
	return slices.ContainsFunc(f.Store.LocalNodes(), func(node *atoll.Node) bool {
		if node.Id != f.Self.Id || node.State == atoll.NodeState_NODE_STATE_REMOVED {
			return false
		}
		expected := pb.Clone(f.Self).(*atoll.Node)
		// The cluster decides these.
		expected.State, expected.JoinedUnixMs = node.State, node.JoinedUnixMs
		expected.Liveness, expected.LivenessUnixMs, expected.LostWritesUnixMs = node.Liveness, node.LivenessUnixMs, node.LostWritesUnixMs
		expected.MaintenanceUntilUnixMs = node.MaintenanceUntilUnixMs
		return pb.Equal(node, expected)
	})
}

// askToJoin asks all known nodes until one accepts the request.
func (f *Formation) askToJoin(ctx context.Context) error {
	addresses := slices.Clone(f.Config.Join)
	for _, node := range f.Store.LocalNodes() {
		addresses = append(addresses, node.ClusterAddress)
	}
	request := &atoll.JoinRequest{
		Node: f.Self, ClusterId: f.Folder.Identity.ClusterID,
		Levels: upgrade.ServedLevels(), SealKeyIds: f.Store.SealKeys().IDs(),
	}
	var refusals []error
	for _, address := range addresses {
		if address == f.Self.ClusterAddress {
			continue
		}
		err := f.join(ctx, address, request)
		if err == nil || errors.Is(err, errNotCaughtUp) {
			return err
		}
		answer, unknown := f.Pool.Identify(ctx, address)
		if unknown == nil && request.ClusterId != "" && answer.ClusterId != request.ClusterId {
			// That node is still in the cluster from before a recovery (see checkCluster): its refusal does not count.
			refusals = append(refusals, errors.New(address+": "+err.Error()))
			continue
		}
		if isFinal(err) {
			return err
		}
		refusals = append(refusals, fmt.Errorf("%s: %w", address, err))
		// After nodes have moved there may be no leader. Whoever answers was found, which helps to elect one.
		if unknown == nil {
			f.Addresses.NoteFound(&atoll.Node{Id: answer.NodeId, Name: answer.Name, ClusterAddress: address})
		}
	}
	if len(refusals) == 0 {
		return errors.New("no other node is known: set join to the cluster address of one")
	}
	return errors.Join(refusals...)
}

func (f *Formation) join(ctx context.Context, address string, request *atoll.JoinRequest) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	conn, err := f.Pool.ConnTo(transport.Target{Address: address}) // any node: the records may predate a move
	if err != nil {
		return err
	}
	if _, err = atoll.NewMembershipClient(conn).Join(ctx, request); err != nil {
		return err
	}
	return errNotCaughtUp
}

// errNotCaughtUp: the leader has admitted the node, but the log has not brought the record
// here yet.
var errNotCaughtUp = errors.New("admitted, waiting for the cluster's state")
