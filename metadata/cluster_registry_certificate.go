package metadata

import (
	"bytes"
	"context"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// The certificate that clients see, if an ACME authority signs it. It is in the state so that one node can order it for
// all, and any node can answer the authority's challenges. Its content is up to gateway/listener/certificate/acme.go.
// The record also has the CA of node/keys/registryca.

// maxRegistryCertificateBytes bounds the record. A chain has a few KiB, a challenge less than 300 bytes.
const maxRegistryCertificateBytes = 128 << 10

// accountKeyAgeLevel is the level from which the record says when the ACME account's key was stored.
const accountKeyAgeLevel = 4

func init() { declareCommand((*commandTx).putRegistryCertificate, commandKind{atStandby: true}) }

// putRegistryCertificate replaces the record, unless it has changed since the proposer read it.
func (c *commandTx) putRegistryCertificate(command *proto.PutRegistryCertificate) error {
	if size := pb.Size(command.GetCertificate()); size > maxRegistryCertificateBytes {
		return invalid("registry's certificate has %d bytes, more than %d", size, maxRegistryCertificateBytes)
	}
	if next := command.GetCertificate(); len(next.GetChain()) > 0 && len(next.GetKey()) == 0 && next.GetSealed() == nil {
		return invalid("registry's certificate has no key")
	}
	current, err := c.registryCertificate()
	if err != nil {
		return err
	}
	if current.GetRevision() != command.GetPreviousRevision() {
		return refuse(proto.Refusal_REFUSAL_CHANGED, "the registry's certificate is at revision %d, not %d", current.GetRevision(), command.GetPreviousRevision())
	}
	next := &proto.RegistryCertificate{}
	pb.Merge(next, command.GetCertificate())
	next.Revision = current.GetRevision() + 1
	if c.level >= accountKeyAgeLevel && next.GetSealed() == nil && !bytes.Equal(next.GetAccountKey(), current.GetAccountKey()) {
		next.AccountCreatedUnixMs = c.now
	}
	return c.put(bucketCluster, []byte(keyRegistryCertificate), next)
}

func (v view) registryCertificate() (*proto.RegistryCertificate, error) {
	return v.recordOrEmpty[*proto.RegistryCertificate](bucketCluster, []byte(keyRegistryCertificate))
}

// RegistryCertificate returns the certificate for clients from this node's state, with revision 0 if there is none. It
// does not ask other nodes, since clients are served without a quorum, too. It is secret. Errors: ErrCorrupt,
// ErrClosed.
func (s *Store) RegistryCertificate() (*proto.RegistryCertificate, error) {
	record, err := s.readLocal(view.registryCertificate)
	return opened(s.SealKeys(), record), err
}

// PutRegistryCertificate replaces the record whose revision the certificate has (0 for none), and increments its
// revision. Errors: ErrChanged, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) PutRegistryCertificate(ctx context.Context, certificate *proto.RegistryCertificate) error {
	current, err := s.RegistryCertificate()
	if err != nil {
		return err
	}
	if s.LocalSealing() != nil && !bytes.Equal(certificate.GetAccountKey(), current.GetAccountKey()) { // Apply can't compare them.
		certificate.AccountCreatedUnixMs = s.cfg.Now().UnixMilli()
	}
	err = s.submit(ctx, &proto.PutRegistryCertificate{
		Certificate: certificate, PreviousRevision: certificate.GetRevision(),
	})
	if err == nil {
		certificate.Revision++
	}
	return err
}
