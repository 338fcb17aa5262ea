package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/await"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/cluster/transport"
	"github.com/atollregistry/atoll/node/datafolder"
	"github.com/atollregistry/atoll/proto"
)

// A node whose metadata is damaged, or whose id was removed, begins anew with the shards that it has.

const (
	// vouchTimeout is how long a node with damaged metadata looks for a working cluster, and vouchInterval the pause between two rounds.
	vouchTimeout, vouchInterval = 10 * time.Second, 500 * time.Millisecond
	// noteTimeout is how long a node that dies waits for its disk.
	noteTimeout = 2 * time.Second
	// membershipInterval is the pause between two looks at the other nodes' addresses.
	membershipInterval = 2 * time.Second
)

var errNobodyVouches = errors.New("keep this data folder, which has shards: no other node has confirmed that the cluster works without this one; " +
	"once it does, start this node again, and it gets new metadata from the others (docs/recover.md#damaged-metadata)")

func isDamage(err error) bool {
	damages := []error{metadata.ErrCorrupt, metadata.ErrDiverged, consensus.ErrChecksum, consensus.ErrLogLost, consensus.ErrStateBehind}
	return slices.ContainsFunc(damages, func(damage error) bool { return errors.Is(err, damage) })
}

// noteDamage has the next start replace the metadata, if that is why the node dies.
func (n *Node) noteDamage(fatal error) error {
	if !isDamage(fatal) {
		return fatal
	}
	noted := make(chan struct{})
	go func() { // ends with the disk's answer
		defer close(noted)
		_ = datafolder.NoteDamage(n.cfg.Home(), fatal) // Without the note, the node finds the damage again.
	}()
	await.Signal(context.Background(), noted, noteTimeout)
	return fmt.Errorf("%w; start the node again with this data folder: it keeps its shards, and gets new metadata if the others work", fatal)
}

// openSound is open that replaces damaged metadata.
func (n *Node) openSound(ctx context.Context) (*parts, error) {
	if n.rescuing {
		return n.open(ctx)
	}
	if note := datafolder.TakeDamageNote(n.cfg.Home()); note != "" {
		if err := n.giveUpMetadata(ctx, note); err != nil { // The cluster may need this node, and most of its state may be sound.
			n.log.Warn().Err(err).Str("damage", note).Msg("starting with the metadata that was found to be damaged")
		}
	}
	p, damage := n.open(ctx)
	if !isDamage(damage) {
		return p, damage
	}
	if err := n.giveUpMetadata(ctx, damage.Error()); err != nil {
		n.log.Error().Err(damage).Msg("this node's metadata is damaged")
		return nil, fmt.Errorf("%w; %w", firstLine{damage}, err)
	}
	return n.open(ctx)
}

// firstLine leaves out an error's stack trace.
type firstLine struct{ error }

func (e firstLine) Error() string {
	line, _, _ := strings.Cut(e.error.Error(), "\n")
	return line
}

func (e firstLine) Unwrap() error { return e.error }

// giveUpMetadata moves log and state aside, if the cluster works without them and has all their writes. The guard against rollbacks
// then keeps the node from voting until it has caught up.
func (n *Node) giveUpMetadata(ctx context.Context, damage string) (err error) {
	folder, err := datafolder.Open(n.cfg.Home(), n.cfg.Name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, folder.Close()) }()
	cfg := folder.Consensus(n.cfg.Cluster.Address, func(error) {})
	cfg.GroupID = func() string { return folder.Identity.ClusterID }
	if lost, _ := consensus.HasLostWrites(cfg); lost { // If that can't be read, no rescue could run either.
		return consensus.ErrWritesLost
	}
	index, term := statePosition(folder)
	err = n.awaitVoucher(ctx, folder, consensus.LastCommitted(cfg, index, term))
	if errors.Is(err, consensus.ErrWritesLost) {
		return errors.Join(err, consensus.NoteLostWrites(cfg))
	}
	if err != nil {
		return err
	}
	aside, err := folder.GiveUpMetadata()
	if err != nil {
		return fmt.Errorf("move the damaged metadata aside: %w", err)
	}
	n.log.Error().Str("damage", damage).Str("moved_to", aside).
		Msg("this node's metadata was damaged: it gets new metadata from the others, and keeps its shards; check its disk and memory")
	n.notes = []string{"this node's metadata was damaged at its start, and was replaced: check its disk and memory (docs/recover.md#damaged-metadata)"}
	return nil
}

// statePosition returns how far the state has applied the log; 0 if it is too damaged to tell.
func statePosition(folder *datafolder.Folder) (index, term uint64) {
	machine, err := metadata.OpenMachine(metadata.MachineConfig{Dir: filepath.Join(folder.Path, datafolder.StateDir), Fatal: func(error) {}})
	if err != nil {
		return 0, 0
	}
	defer func() { _ = machine.Close() }() // nothing was applied
	return machine.Applied()
}

// awaitVoucher returns nil once another node of the cluster has a quorum, and that has the committed entry. Errors: ErrWritesLost,
// errNobodyVouches.
func (n *Node) awaitVoucher(ctx context.Context, folder *datafolder.Folder, committed *proto.LogPosition) error {
	own, err := n.cfg.LoadIdentity(folder)
	if err != nil {
		return err
	}
	pool := transport.NewPool(own, n.dial, func() string { return "" }, func(string) identity.Certified { return identity.Certified{} })
	defer func() { _ = pool.Close() }() // nothing is under way on it
	known, _ := folder.Membership()
	addresses := slices.DeleteFunc(slices.Concat(known.Addresses, n.cfg.Join), func(address string) bool { return address == n.cfg.Cluster.Address })
	for began := time.Now(); len(addresses) > 0 && time.Since(began) < vouchTimeout; {
		lost := false
		for _, address := range addresses {
			answer, _ := pool.AskForQuorum(ctx, address, folder.Identity.ID, committed) // Another may answer.
			if !answer.GetConfirmed() || answer.GetClusterId() != folder.Identity.ClusterID || answer.GetNodeId() == folder.Identity.ID {
				continue
			}
			lost = lost || answer.GetLostWrites() // All are asked then, so that the leader learns of it.
			if !lost {
				return nil
			}
		}
		if lost {
			return consensus.ErrWritesLost
		}
		if loop.Sleep(ctx, vouchInterval) != nil {
			break
		}
	}
	return errNobodyVouches
}

// tokenName names the configured join token; empty for none.
func (n *Node) tokenName() string {
	token, err := n.joinToken()
	if err != nil || token == nil || n.cfg.Cluster.FromFiles() {
		return ""
	}
	return token.String()
}

// giveUpID reports whether the folder of a removed node has got a new id. That takes a token with which the node has not run as a
// member, so a removed node never comes back unless an operator asks for it. Only a node that an empty folder has replaced needs none.
func (n *Node) giveUpID(token string, wasReplacedHere bool) (done bool, err error) {
	folder, err := datafolder.Open(n.cfg.Home(), n.cfg.Name)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, folder.Close()) }()
	if wasReplacedHere {
		// The other folder may have used the token up. Every member can sign certificates, so this gives nobody a new right.
		n.formerAuthority, _ = identity.ParseAuthority(n.Metadata().LocalAuthority()) // Certificates from files need none.
		n.log.Warn().Str("former", folder.Identity.ID).
			Msg("this node was replaced by a start with another data folder: it joins under a new id, and keeps its shards")
		return true, folder.GiveUpID()
	}
	known, isKnown := folder.Membership()
	if !isKnown { // It last ran with 0.5.0 or before, or never had a quorum.
		if err := folder.SaveMembership(datafolder.Membership{Tokens: []string{token}}); err != nil || token == "" {
			return false, err
		}
		return false, fmt.Errorf("the node can't tell whether its %s is new, so it needs another one", token)
	}
	if token == "" || slices.Contains(known.Tokens, token) {
		return false, nil
	}
	n.log.Warn().Str("former", folder.Identity.ID).Msg("this node was removed, and has a new join token: it joins under a new id, and keeps its shards")
	return true, folder.GiveUpID()
}

// keepMembership saves what the functions above need, until ctx ends.
func (p *parts) keepMembership(ctx context.Context) error {
	for p.store.CatchUp(ctx) != nil { // A node that was removed while it was away never gets past this.
		if loop.Sleep(ctx, membershipInterval) != nil {
			return nil
		}
	}
	saved, isSaved := p.folder.Membership()
	if !slices.Contains(saved.Tokens, p.token) {
		saved.Tokens, isSaved = append(saved.Tokens, p.token), false
	}
	for !p.isRemoved() {
		now := datafolder.Membership{Tokens: saved.Tokens}
		for _, member := range p.members() {
			if member.Id != p.self.Id {
				now.Addresses = append(now.Addresses, member.ClusterAddress)
			}
		}
		p.hostBook.Keep(append([]string{p.cfg.Registry.Listen, p.cfg.Cluster.Listen, p.cfg.Operations.Listen}, now.Addresses...))
		now.Hosts = p.hostBook.Addresses()
		if !isSaved || !slices.Equal(now.Addresses, saved.Addresses) || !maps.EqualFunc(now.Hosts, saved.Hosts, slices.Equal) {
			saved, isSaved = now, p.folder.SaveMembership(now) == nil // A disk that is full or has failed is reported elsewhere.
		}
		if loop.Poll(ctx, membershipInterval) != nil {
			break
		}
	}
	return nil
}

// askIfMounted adds a question to the error of a node that has found its folder empty.
func (p *parts) askIfMounted(err error) error {
	if p.knownID != "" || errors.Is(err, context.Canceled) {
		return err
	}
	return fmt.Errorf("%w; if this node has been a member before, is its disk mounted at %s?", err, p.folder.Path)
}

func noteCapability(notes []string) capability {
	return capability{problems: func(context.Context) ([]string, []string, error) { return nil, notes, nil }}
}
