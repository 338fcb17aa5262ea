package metadata

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"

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

var signerTable = declareTable(&table[*proto.Signer]{
	bucket:  "signers",
	level:   SignersLevel,
	noun:    "signer",
	plural:  "signers",
	limit:   MaxSigners,
	check:   checkSigner,
	backup:  restored(),
	dump:    "signers",
	defines: DefinesSigner,
})

func init() {
	declareCommand((*commandTx).putSigner, commandKind{
		level:            SignersLevel,
		invalidatesEdges: true,
		action:           proto.ChangeAction_CHANGE_ACTION_SIGNER_CHANGED,
		writes:           string(signerTable.bucket),
		precheck:         func(c *proto.Command) error { return checkSigner(c.GetPutSigner().GetSigner()) },
		subject:          func(c *proto.Command) string { return c.GetPutSigner().GetSigner().GetName() },
	})
	declareCommand((*commandTx).deleteSigner, commandKind{
		level:            SignersLevel,
		invalidatesEdges: true,
		action:           proto.ChangeAction_CHANGE_ACTION_SIGNER_DELETED,
		removes:          string(signerTable.bucket),
		subject:          func(c *proto.Command) string { return c.GetDeleteSigner().GetName() },
	})
}

func (c *commandTx) putSigner(command *proto.PutSigner) error {
	next := pb.CloneOf(command.GetSigner())
	if _, err := signerTable.checkPut(c, next, command.GetPreviousRevision()); err != nil {
		return err
	}
	if next.GetChangedUnixMs() == 0 {
		next.ChangedUnixMs = c.now
		next.ChangedBy = c.account
	}
	return signerTable.put(c, next)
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
	return signerTable.removeUnchanged(c, command.GetName(), command.GetRevision())
}

// LocalSigners returns all signers by name, without asking other nodes. Callers must not change them.
func (s *Store) LocalSigners() []*proto.Signer { return signerTable.local(s.machine) }

// LocalSigner returns one of LocalSigners, or nil. It reads only memory, so a pull can afford to compare revisions.
func (s *Store) LocalSigner(name string) *proto.Signer {
	return signerTable.localNamed(s.machine, name)
}

// SignerRevision returns the revision that a signer with this content has.
func SignerRevision(signer *proto.Signer) uint64 {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %+q %+q %+q %+q %+q",
		signer.GetRepositories(), signer.GetKey(), signer.GetTrustedRoot(), signer.GetIssuer(), signer.GetIdentity(), signer.GetAuthorities()))
	return max(1, binary.BigEndian.Uint64(sum[:]))
}

// PutSigner adds a signer if previous is 0, and else replaces that revision of it. It sets the new revision. Errors: ErrChanged,
// ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) PutSigner(ctx context.Context, signer *proto.Signer, previous uint64) error {
	signer.Revision = SignerRevision(signer)
	return s.submit(ctx, &proto.PutSigner{Signer: s.LocalNextSigner(signer), PreviousRevision: previous})
}

// DeleteSigner deletes a signer, unless it has changed since it was read. Errors: those of PutSigner.
func (s *Store) DeleteSigner(ctx context.Context, signer *proto.Signer) error {
	return s.submit(ctx, &proto.DeleteSigner{Name: signer.GetName(), Revision: signer.GetRevision()})
}
