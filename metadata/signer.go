package metadata

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	// SignersLevel is the level from which there are signers.
	SignersLevel = 3
	// MaxSigners bounds their number: each node has them in memory, and tries them on every signature.
	MaxSigners = 100
	// MaxSignerBytes bounds the record of one, most of which is its trusted root or its authorities.
	MaxSignerBytes = 128 << 10
	// MaxSignerRepositories bounds the patterns that one is bound to.
	MaxSignerRepositories = 100
)

func init() {
	declareCommand((*commandTx).putSigner, commandKind{
		level:            SignersLevel,
		invalidatesEdges: true,
		action:           proto.ChangeAction_CHANGE_ACTION_SIGNER_CHANGED,
		subject:          func(c *proto.Command) string { return c.GetPutSigner().GetSigner().GetName() },
	})
	declareCommand((*commandTx).deleteSigner, commandKind{
		level:            SignersLevel,
		invalidatesEdges: true,
		action:           proto.ChangeAction_CHANGE_ACTION_SIGNER_DELETED,
		subject:          func(c *proto.Command) string { return c.GetDeleteSigner().GetName() },
	})
}

func (c *commandTx) putSigner(command *proto.PutSigner) error {
	next := pb.CloneOf(command.GetSigner())
	if err := c.unchangedSigner(next.GetName(), command.GetPreviousRevision()); err != nil {
		return err
	}
	if err := checkSigner(next); err != nil {
		return err
	}
	if command.GetPreviousRevision() == 0 {
		_, full, err := c.suffixes(bucketSigners, span{}, MaxSigners-1)
		if err != nil {
			return err
		}
		if full {
			return invalid("the cluster has %d signers, its limit: remove one", MaxSigners)
		}
	}
	if next.GetChangedUnixMs() == 0 {
		next.ChangedUnixMs, next.ChangedBy = c.now, c.account
	}
	c.republish = true
	return c.put(bucketSigners, keyOf(next.GetName()), next)
}

// checkSigner bounds a signer. Whether its key or root can be read is for the proposer to say.
func checkSigner(signer *proto.Signer) error {
	switch name := signer.GetName(); {
	case signer.GetRevision() == 0:
		return invalid("signer %s has no revision", name)
	case pb.Size(signer) > MaxSignerBytes:
		return invalid("signer %s has more than %d bytes: leave out the authorities and logs that it does not use", name, MaxSignerBytes)
	case len(signer.GetRepositories()) > MaxSignerRepositories:
		return invalid("signer %s has more than %d patterns of repositories: use wider ones", name, MaxSignerRepositories)
	}
	for _, pattern := range signer.GetRepositories() {
		if _, err := policy.ParseRepositories(pattern); err != nil || pattern == "" {
			return invalid("signer %s: %q is no pattern of repositories: write one like team/app or team/**", signer.GetName(), pattern)
		}
	}
	return nil
}

func (c *commandTx) deleteSigner(command *proto.DeleteSigner) error {
	if err := c.unchangedSigner(command.GetName(), command.GetRevision()); err != nil {
		return err
	}
	c.republish = true
	return c.remove(bucketSigners, keyOf(command.GetName()))
}

// unchangedSigner refuses the command if its proposer saw another revision of a signer. One that does not exist has revision 0.
func (c *commandTx) unchangedSigner(name string, revision uint64) error {
	if !isName(name) {
		return invalid("signer name %q", name)
	}
	var signer proto.Signer
	_, err := c.record(bucketSigners, keyOf(name), &signer)
	if err == nil && signer.GetRevision() != revision {
		err = refuse(proto.Refusal_REFUSAL_CHANGED, "signer %s", name)
	}
	return err
}

// publishedSigners has the state's signers in memory.
type publishedSigners struct {
	all atomic.Pointer[[]*proto.Signer]
}

func (p *publishedSigners) publish(v view, level uint32) (err error) {
	var signers []*proto.Signer
	if level >= SignersLevel {
		err = v.scan(bucketSigners, span{}, func(key, value []byte) error {
			signers = append(signers, &proto.Signer{})
			return decode(bucketSigners, key, value, signers[len(signers)-1])
		})
	}
	if old := p.all.Load(); err != nil || old != nil && slices.EqualFunc(*old, signers, func(a, b *proto.Signer) bool { return pb.Equal(a, b) }) {
		return err
	}
	p.all.Store(&signers)
	return nil
}

// LocalSigners returns all signers by name, without asking other nodes. Callers must not change them.
func (s *Store) LocalSigners() []*proto.Signer { return *s.machine.signers.all.Load() }

// LocalSigner returns one of LocalSigners, or nil. It reads only memory, so a pull can afford to compare revisions.
func (s *Store) LocalSigner(name string) *proto.Signer {
	signers := s.LocalSigners()
	i, found := slices.BinarySearchFunc(signers, name, func(signer *proto.Signer, name string) int { return strings.Compare(signer.GetName(), name) })
	if !found {
		return nil
	}
	return signers[i]
}

// SignerRevision returns the revision that a signer with this content has.
func SignerRevision(signer *proto.Signer) uint64 {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %+q %+q %+q %+q %+q",
		signer.GetRepositories(), signer.GetKey(), signer.GetTrustedRoot(), signer.GetIssuer(), signer.GetIdentity(), signer.GetAuthorities()))
	return max(1, binary.BigEndian.Uint64(sum[:]))
}

// PutSigner adds a signer if previous is 0, and else replaces that revision of it. It sets the new revision. Errors: ErrChanged,
// ErrInvalid, ErrLevel, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) PutSigner(ctx context.Context, signer *proto.Signer, previous uint64) error {
	signer.Revision = SignerRevision(signer)
	_, err := s.propose(ctx, &proto.Command{Body: &proto.Command_PutSigner{PutSigner: &proto.PutSigner{Signer: signer, PreviousRevision: previous}}})
	return err
}

// DeleteSigner deletes a signer, unless it has changed since it was read. Errors: those of PutSigner.
func (s *Store) DeleteSigner(ctx context.Context, signer *proto.Signer) error {
	_, err := s.propose(ctx, &proto.Command{Body: &proto.Command_DeleteSigner{DeleteSigner: &proto.DeleteSigner{
		Name: signer.GetName(), Revision: signer.GetRevision(),
	}}})
	return err
}
