package metadata

import (
	"context"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// The cluster's certificate authority signs the certificates of nodes. It is in the state so that any node can
// admit another one, and so that all nodes change to a new authority together. The certificates' content is up to
// node/cluster/identity/authority.go.

const (
	// maxAuthorityCertificates is how many are trusted at a time: the current one and its successor.
	maxAuthorityCertificates = 2
	// maxAuthorityBytes bounds a certificate, and its key.
	maxAuthorityBytes = 8 << 10
)

func init() { declareCommand((*commandTx).putAuthority, commandKind{atStandby: true}) }

// putAuthority changes the authority, unless it has changed since the proposer read it.
func (c *commandTx) putAuthority(command *proto.PutAuthority) error {
	certificates := command.GetAuthority().GetCertificates()
	if len(certificates) < 1 || len(certificates) > maxAuthorityCertificates {
		return invalid("authority has %d certificates, not 1 to %d", len(certificates), maxAuthorityCertificates)
	}
	for _, certificate := range certificates {
		if len(certificate.GetDer()) == 0 || len(certificate.GetDer()) > maxAuthorityBytes || len(certificate.GetKey()) > maxAuthorityBytes {
			return invalid("authority's certificate has %d bytes and its key %d; each may have %d, and the certificate must not be empty",
				len(certificate.GetDer()), len(certificate.GetKey()), maxAuthorityBytes)
		}
	}
	if len(certificates[0].GetKey()) == 0 && certificates[0].GetSealed() == nil {
		return invalid("the authority's first certificate has no signing key")
	}
	current, err := c.authority()
	if err != nil {
		return err
	}
	if current.GetRevision() != command.GetPreviousRevision() {
		return refuse(proto.Refusal_REFUSAL_CHANGED, "the authority is at revision %d, not %d", current.GetRevision(), command.GetPreviousRevision())
	}
	next := pb.Clone(command.GetAuthority()).(*proto.ClusterAuthority)
	next.Revision = current.GetRevision() + 1
	c.republish = true
	return c.put(bucketCluster, []byte(keyAuthority), next)
}

// authority returns the cluster's authority. Its revision is 0 if there is none, and nodes get their
// certificates from files.
func (v view) authority() (*proto.ClusterAuthority, error) {
	return v.recordOrEmpty[*proto.ClusterAuthority](bucketCluster, []byte(keyAuthority))
}

// Authority returns the cluster's authority, with revision 0 if there is none. It is secret, and shared: callers
// must not change it.
func (m *Machine) Authority() *proto.ClusterAuthority { return m.clusterAuthority.Load() }

// LocalAuthority returns the cluster's authority from this node's state, with revision 0 if there is none. It is
// secret, and shared: callers must not change it.
func (s *Store) LocalAuthority() *proto.ClusterAuthority { return s.machine.Authority() }

// PutAuthority replaces the certificates of the revision that the caller has seen (0 for none). All are trusted,
// and the first one signs. Errors: ErrChanged, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) PutAuthority(ctx context.Context, previousRevision uint64, certificates []*proto.AuthorityCertificate) error {
	return s.submit(ctx, &proto.PutAuthority{
		Authority: &proto.ClusterAuthority{Certificates: certificates}, PreviousRevision: previousRevision,
	})
}
