package access

import (
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

// supply puts a secret that the caller gives in the place of the one that was just made for a robot. For none it does nothing.
func (o *Access) supply(record *atoll.Account, secret access.Secret, answer *access.AccountAnswer) error {
	if secret == "" {
		return nil
	}
	if record.Kind != atoll.AccountKind_ACCOUNT_KIND_ROBOT {
		return socket.Refusal("only robots are given a secret: give a user a password")
	}
	given, err := o.Store.SuppliedSecret(string(secret), time.Now())
	if err != nil {
		return socket.Refusal(err.Error())
	}
	if slices.ContainsFunc(record.Secrets, func(s *atoll.AccountSecret) bool { return s.Id == given.Id || metadata.SameSecret(s, given) }) {
		return socket.Refusal(record.Name + " has this secret already: give another one")
	}
	newest := record.Secrets[len(record.Secrets)-1]
	newest.Id, newest.Sha256, answer.Secret = given.Id, given.Sha256, ""
	return nil
}
