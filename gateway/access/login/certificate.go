package login

import (
	"fmt"
	"net/netip"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/atollregistry/atoll/gateway/limit"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata"
)

// certificateLogin identifies a login by client certificate. The certificate comes with every request; only the first
// login within ProvenFor is logged, as with passwords.
type certificateLogin struct {
	name string
	from netip.Prefix
	// generation is the account's; 0 if there is none and the login is refused.
	generation uint64
	refused    bool
}

// certificateLogins remembers when each was last logged.
type certificateLogins struct {
	seen *lru.Cache[certificateLogin, time.Time]
}

// isNew reports whether to log the login, and records that it was.
func (c certificateLogins) isNew(login certificateLogin, now time.Time) bool {
	if since, found := c.seen.Get(login); found && now.Sub(since) < ProvenFor {
		return false
	}
	c.seen.Add(login, now)
	return true
}

// byCertificate returns the identity for a client certificate. Its account must exist: deleting or disabling the account is
// how a certificate loses its rights.
func (a *Logins) byCertificate(try *Attempt) (Identity, error) {
	if a.CheckCertificate != nil {
		if err := a.CheckCertificate(try.Connection); err != nil {
			try.Name = try.Certified
			try.Tried = a.certificates.isNew(certificateLogin{name: try.Certified, from: limit.Prefix(try.Client), refused: true}, a.now())
			return Identity{}, refusal.New(ErrUnauthenticated, err.Error(), nil)
		}
	}
	account, err := a.account(try.Certified)
	if err != nil {
		return Identity{}, err
	}
	if len(account.GetRules()) > 0 {
		account = nil // a team's robot, whose name may have been that of a certificate's account before
	}
	login := certificateLogin{name: try.Certified, from: limit.Prefix(try.Client), generation: account.GetGeneration(), refused: account == nil}
	isNew := a.certificates.isNew(login, a.now())
	if account == nil {
		try.Name, try.Tried = try.Certified, isNew
		return Identity{}, refusal.New(ErrUnauthenticated, fmt.Sprintf("the client certificate is for %q, which has no enabled account: an operator can create one", try.Certified), nil)
	}
	try.Fresh = isNew
	return Identity{Subject: metadata.SubjectOf(account), Method: MethodCertificate, Generation: account.GetGeneration(), Presented: true}, nil
}
