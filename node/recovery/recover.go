// Package recovery forms a new cluster from the data folder of one stopped node, after most voters were lost.
package recovery

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"
	"uuid"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/cluster/transport"
	"github.com/atollregistry/atoll/node/datafolder"
	"github.com/atollregistry/atoll/node/settings"
	atoll "github.com/atollregistry/atoll/proto"
)

// The way out of a lost quorum: an operator chooses one of the remaining nodes, and its data
// becomes that of the cluster. In that step the cluster gets a new id. All messages between
// nodes carry it, so the voters of the old cluster can't outvote or overwrite the new one,
// whenever they come back.
//
// Before anything is changed, the new id is written to node.json. From then on the node does
// not start until the recovery is complete, and an interrupted recovery resumes with the same
// id.

// Recovery is the data folder of a stopped node, open for a recovery.
type Recovery struct {
	// AfterCommand is metadata.MachineConfig.AfterCommand, for tests.
	AfterCommand func(*atoll.Command) error

	cfg    settings.Config
	folder *datafolder.Folder
	// machine and offline are the node's state and log; nil if they can't be read, and then
	// fault says why.
	machine *metadata.Machine
	offline *consensus.Offline
	fault   error
	pool    *transport.Pool
	dial    transport.Dialer
	// refusable are the log entries that the operator allows to be refused.
	refusable []*atoll.EntryName
}

// OpenRecovery opens the data folder of a stopped node, for Recover or, with rejoin, for
// Rejoin, which works without a readable log and state.
func OpenRecovery(cfg settings.Config, rejoin bool, log zerolog.Logger) (r *Recovery, err error) {
	return OpenWithDialer(cfg, rejoin, log, dial.Within(transport.IdentifyTimeout))
}

// OpenWithDialer is OpenRecovery with another way to connect to the other nodes, for tests.
func OpenWithDialer(cfg settings.Config, rejoin bool, log zerolog.Logger, dial transport.Dialer) (r *Recovery, err error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("configuration: %w", err)
	}
	if _, err := os.Stat(filepath.Join(cfg.Home(), datafolder.IdentityFile)); errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("data folder %s has no %s, so there is nothing to recover: name the data folder of a node of the cluster", cfg.Home(), datafolder.IdentityFile)
	}
	r = &Recovery{cfg: cfg, dial: dial}
	if r.folder, err = datafolder.Open(cfg.Home(), cfg.Name); err != nil {
		return nil, err
	}
	own, err := cfg.LoadIdentity(r.folder)
	if err != nil {
		return nil, errors.Join(err, r.folder.Close())
	}
	r.pool = transport.NewPool(own, r.dial, func() string { return "" }, func(string) identity.Certified { return identity.Certified{} })
	if begun := r.folder.Identity.Recovering; begun != nil && begun.Rejoin { // log and state may already be moved
		r.fault = r.folder.CheckRecovered()
	} else {
		r.fault = r.openState(log)
	}
	if r.fault != nil && !rejoin {
		return nil, errors.Join(r.fault, r.Close())
	}
	return r, nil
}

// openState opens the state and the log.
func (r *Recovery) openState(log zerolog.Logger) (err error) {
	r.machine, err = metadata.OpenMachine(metadata.MachineConfig{Dir: filepath.Join(r.folder.Path, datafolder.StateDir), Logger: log, AfterCommand: r.afterCommand})
	if err != nil {
		return err
	}
	// No fatal function: offline use returns errors instead.
	cfg := r.folder.Consensus(r.cfg.Cluster.Address, func(error) {})
	cfg.Logger = log
	r.offline, err = consensus.OpenOffline(cfg, r.machine)
	return err
}

// Recover makes this node the only voter of a new cluster with this node's data, and returns
// the new cluster's id. done is called after each step. After an error or a crash it has to
// be called again. It does not check whether a recovery is advisable: see Survey.
func (r *Recovery) Recover(done func(step string)) (clusterID string, err error) {
	next := r.folder.Identity
	if next.Recovering == nil {
		next.Recovering = &datafolder.Recovering{ClusterID: uuid.New().String()}
		if err := r.folder.WriteIdentity(next); err != nil {
			return "", err
		}
	}
	clusterID = next.Recovering.ClusterID
	status, err := r.offline.Status()
	if err != nil {
		return "", err
	}
	done("cluster named " + clusterID)
	last := func() ([]byte, error) {
		now := time.Now()
		return metadata.RecoverCommand(clusterID, &atoll.Recovery{
			FormerClusterId: r.formerID(clusterID), LastIndex: status.LastIndex, LastTerm: status.LastTerm,
			NodeId: next.ID, RecoveredUnixMs: now.UnixMilli(),
		}, now)
	}
	if err := r.recoverLog(last, done); err != nil {
		return "", err
	}
	if got := r.machine.ClusterID(); got != clusterID {
		return "", fmt.Errorf("the state belongs to cluster %q, not %s", got, clusterID)
	}
	return clusterID, r.folder.SetCluster(clusterID)
}

// formerID returns the cluster's id before this recovery, which may already have changed it.
func (r *Recovery) formerID(next string) string {
	if all := r.machine.Recoveries(); r.machine.ClusterID() == next && len(all) > 0 {
		return all[len(all)-1].FormerClusterId
	}
	return r.machine.ClusterID()
}

// supersededDir is where, in the data folder, log and state of a former cluster are kept once
// the node has given them up.
func supersededDir(clusterID string) string { return "superseded-" + clusterID }

// Rejoin prepares the node to join the recovered cluster with this id. Its log and state are
// moved aside; the cluster's replace them once the node starts. It keeps its shards, and its
// id, under which the records have them. done is called after each step. After an error or a
// crash it has to be called again.
func (r *Recovery) Rejoin(clusterID string, done func(step string)) error {
	if err := r.closeState(); err != nil {
		return err
	}
	next := r.folder.Identity
	next.Recovering = &datafolder.Recovering{ClusterID: clusterID, Rejoin: true}
	if err := r.folder.WriteIdentity(next); err != nil {
		return err
	}
	done("cluster named " + clusterID)
	aside := filepath.Join(r.folder.Path, supersededDir(next.ClusterID))
	if err := os.MkdirAll(aside, 0o700); err != nil {
		return fmt.Errorf("move log and state aside: %w", err)
	}
	for _, dir := range []string{datafolder.RaftDir, datafolder.StateDir} {
		if err := datafolder.MoveAside(filepath.Join(r.folder.Path, dir), filepath.Join(aside, dir)); err != nil {
			return err
		}
		done(fmt.Sprintf("%s moved to %s", dir, aside))
	}
	next.Recovering, next.Rejoining, next.ClusterID = nil, true, clusterID
	return r.folder.WriteIdentity(next)
}

func (r *Recovery) closeState() (err error) {
	if r.offline != nil {
		err = r.offline.Close()
	}
	if r.machine != nil {
		err = errors.Join(err, r.machine.Close())
	}
	r.offline, r.machine = nil, nil
	return err
}

// Close releases the data folder.
func (r *Recovery) Close() error {
	return errors.Join(r.closeState(), r.pool.Close(), r.folder.Close())
}

// identifyAll asks all addresses at once who is there. untrusted are the addresses, sorted,
// at which a node runs, but one of the two does not accept the other's certificate.
func (r *Recovery) identifyAll(ctx context.Context, addresses []string) (answers map[string]*atoll.IdentifyResponse, untrusted []string) {
	type reply struct {
		address string
		answer  *atoll.IdentifyResponse
		runs    bool
	}
	replies := make(chan reply, len(addresses))
	for _, address := range addresses {
		go func() { // ends within two timeouts, and sends one reply
			answer, err := r.pool.Identify(ctx, address)
			if err != nil {
				// The enrolment protocol needs no certificate, so it shows whether a node runs there.
				replies <- reply{address: address, runs: identity.Enrolls(ctx, r.dial, address)}
				return
			}
			replies <- reply{address: address, answer: answer}
		}()
	}
	answers = make(map[string]*atoll.IdentifyResponse, len(addresses))
	for range addresses {
		switch got := <-replies; {
		case got.answer != nil:
			answers[got.address] = got.answer
		case got.runs:
			untrusted = append(untrusted, got.address)
		}
	}
	slices.Sort(untrusted)
	return answers, untrusted
}

// addresses returns those at which other nodes of the cluster may answer.
func (r *Recovery) addresses() []string {
	addresses := slices.Clone(r.cfg.Join)
	for _, node := range r.members() {
		addresses = append(addresses, node.ClusterAddress)
	}
	slices.Sort(addresses)
	return slices.DeleteFunc(slices.Compact(addresses), func(address string) bool { return address == r.cfg.Cluster.Address })
}

// members returns the nodes in the state that are not removed.
func (r *Recovery) members() []*atoll.Node {
	if r.machine == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.machine.Nodes()), func(node *atoll.Node) bool {
		return node.State == atoll.NodeState_NODE_STATE_REMOVED
	})
}
