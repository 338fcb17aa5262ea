package identity

import (
	"context"
	"time"

	"github.com/rs/zerolog"

	atoll "github.com/atollregistry/atoll/proto"
)

// Credentials are what a node shows the others, and whom it trusts. They come from an operator's files (OpenFiles), or from the
// cluster's own authority (KeyringOpener).
type Credentials interface {
	// TLS returns this node's side of the TLS between nodes.
	TLS() *TLS
	// ByToken says that nodes join with join tokens. Otherwise they find each other by the same list on all nodes.
	ByToken() bool
	// Trusts reports whether connections with a certificate from this authority may stay open.
	Trusts(issuer AuthorityHash) bool
	// Adopt trusts the authority in the state.
	Adopt(record *atoll.ClusterAuthority) error
	// PendingAuthority returns the authority that this node created for a new cluster, until the state has it; then nil.
	// ForgetPendingAuthority drops it once the state has it.
	PendingAuthority() (*atoll.AuthorityCertificate, error)
	ForgetPendingAuthority() error
	// RenewExpired replaces a certificate that expired while the node was stopped.
	RenewExpired(self *atoll.Node, record *atoll.ClusterAuthority, lifetime time.Duration, log zerolog.Logger) error
	// Renew renews the certificate whenever it is due, until ctx ends.
	Renew(ctx context.Context, r *Renewal) error
	// Describe adds to a heartbeat what the leader needs to know of the certificate.
	Describe(stats *atoll.HeartbeatResponse)
	// Reload reads files that an operator may have replaced. read is false if there are none.
	Reload() (read bool, err error)
}
