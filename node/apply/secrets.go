package apply

import (
	"errors"
	"slices"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/yamltext"
	"github.com/atollregistry/atoll/proto"
)

// givenSecret returns the record of the secret that a file gives a robot, as such or as a hash, and the key that has it.
func (p *plan) givenSecret(given configfile.Robot, now time.Time) (record *proto.AccountSecret, key string, err error) {
	secret, hash := supplied(given.Secret), suppliedHash(given.SecretHash)
	switch {
	case hash == "":
		record, err = p.Store.SuppliedSecret(secret, now)
		return record, "secret", err
	case secret == "":
		record, err = metadata.ImportedSecret(hash, now)
		return record, "secret-hash", err
	}
	return nil, "secret-hash", errors.New("secret and secret-hash are both given: leave one out")
}

// wantedSecret returns the record of the secret that a file gives a robot, with its expiry; nil for none.
func (p *plan) wantedSecret(e *accountEdit, given configfile.Robot) *proto.AccountSecret {
	givesNone := supplied(given.Secret) == "" && suppliedHash(given.SecretHash) == ""
	var expires int64
	switch when, err := yamltext.Time(given.Expires); {
	case given.Expires == "":
	case err != nil:
		p.in.Refusef(e.at.To("expires"), "expires %v", err)
	case givesNone && !p.in.Damaged(e.at):
		p.in.Refusef(e.at.To("expires"), "expires is about the secret that the file gives, and it gives none: add secret, or leave expires out")
	default:
		expires = when.UnixMilli()
	}
	if givesNone {
		return nil
	}
	now := p.Now()
	wanted, key, err := p.givenSecret(given, now)
	if p.in.Refuse(e.at.To(key), err) {
		return nil
	}
	wanted.ExpiresUnixMs = expires
	if expires != 0 && expires <= now.UnixMilli() {
		if p.isCaller(e.next) {
			p.in.Refusef(e.at.To("expires"), "this time has passed, which would lock you out: give a later one")
		}
		p.warn("the secrets that the files give to %s have expired", e.next.GetName())
	}
	return wanted
}

// goingSecrets returns the ids of a robot's secrets that make way for the wanted one, or that its source has withdrawn.
func (p *plan) goingSecrets(e *accountEdit, wanted *proto.AccountSecret, hidden bool) (ids []string) {
	known := false
	for _, old := range e.old.GetSecrets() {
		switch part := "secret " + old.GetId(); {
		case metadata.SameSecret(old, wanted), hidden && p.isWithdrawn(e.at, part):
			p.give(e.at, part)
			known = true
		case p.prune && wanted != nil, p.drops(e.at, part):
			ids = append(ids, old.GetId())
		}
	}
	if wanted != nil && !known {
		p.give(e.at, "secret "+wanted.GetId())
	}
	return ids
}

// wantSecret gives a robot a secret besides those that it has, or with prune in their place.
func (p *plan) wantSecret(e *accountEdit, given configfile.Robot) {
	wanted := p.wantedSecret(e, given)
	hidden := wanted == nil && given.Secret.Text == configfile.Hidden
	if wanted != nil && (p.withholdsSecret(e, wanted) || p.isRevoked(e, wanted)) {
		wanted, hidden = nil, true
	}
	going := p.goingSecrets(e, wanted, hidden)
	setsExpiry := p.prune || p.isOfSource(e.at) || p.in.Has(e.at.To("expires"))
	e.next.Secrets, e.details = withSecret(e.old.GetSecrets(), wanted, setsExpiry, going)
	if len(e.next.GetSecrets()) > metadata.MaxSecrets {
		p.in.Refusef(e.at.To("secret"), "it has %d valid secrets, the maximum: revoke one, or prune them", metadata.MaxSecrets)
		e.next.Secrets = nil
	}
	if count := len(e.next.GetSecrets()); count > 1 && count > len(e.old.GetSecrets()) {
		p.warn("the earlier secrets of %s stay valid: prune to revoke them", kindRobot+" "+e.next.GetName())
	}
	if len(e.details) > 0 {
		e.credentials = func(record *proto.Account) error {
			record.Secrets, _ = withSecret(record.GetSecrets(), wanted, setsExpiry, going)
			return nil
		}
	}
}

// withSecret returns secrets among which the wanted one is, if any, and what has changed. Expired ones make room for it.
func withSecret(old []*proto.AccountSecret, wanted *proto.AccountSecret, setsExpiry bool, going []string) (next []*proto.AccountSecret, details []string) {
	isWanted := func(s *proto.AccountSecret) bool { return metadata.SameSecret(s, wanted) }
	known, until := wanted == nil || slices.ContainsFunc(old, isWanted), " without expiry"
	if wanted.GetExpiresUnixMs() != 0 {
		until = " until " + time.UnixMilli(wanted.GetExpiresUnixMs()).UTC().Format(time.RFC3339)
	}
	for _, secret := range old {
		expired := secret.GetExpiresUnixMs() != 0 && secret.GetExpiresUnixMs() <= wanted.GetCreatedUnixMs()
		switch {
		case isWanted(secret) && setsExpiry && secret.GetExpiresUnixMs() != wanted.GetExpiresUnixMs():
			secret = pb.CloneOf(secret)
			secret.ExpiresUnixMs = wanted.GetExpiresUnixMs()
			details = append(details, "secret "+secret.GetId()+" now"+until)
		case !isWanted(secret) && (slices.Contains(going, secret.GetId()) || expired && !known):
			details = append(details, "- secret "+secret.GetId())
			continue
		}
		next = append(next, secret)
	}
	if !known {
		next, details = append(next, wanted), append(details, "+ secret "+wanted.GetId()+until)
	}
	return next, details
}
