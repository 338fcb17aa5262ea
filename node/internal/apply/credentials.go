package apply

import (
	"bytes"
	"context"
	"errors"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/gateway/login"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/metadata/yamltext"
	"github.com/atollregistry/atoll/proto"
)

// hashing has a place for each password that may be hashed at a time. Logins and transfers need the rest of the processor.
var hashing = make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2))

// supplied returns the secret that a file gives; empty for none.
func supplied(secret configfile.Secret) string { return unless(configfile.Hidden, secret.Text) }

// comparePasswords fills samePassword.
func (p *plan) comparePasswords(ctx context.Context) {
	var group errgroup.Group
	group.SetLimit(cap(hashing))
	for written, user := range p.in.Users {
		name, _ := policy.FoldName(written)
		password, hash := supplied(user.Password), p.old.accounts[name].GetPasswordHash()
		if password == "" || len(hash) == 0 || ctx.Err() != nil {
			continue
		}
		group.Go(func() error {
			hashing <- struct{}{}
			defer func() { <-hashing }()
			if _, right := metadata.CheckLogin(&proto.Account{PasswordHash: hash}, password, time.Time{}); right {
				p.samePassword.Store(written, true)
			}
			return nil
		})
	}
	_ = group.Wait() // None fails.
}

// wantPassword gives a user a password that they don't have. As with any new password, their personal secrets and their invitation end.
func (p *plan) wantPassword(e *accountEdit, given configfile.Secret) {
	password := supplied(given)
	if password == "" || p.in.Refuse(e.at.To("password"), metadata.CheckPassword(password)) {
		return
	}
	if login.IsWeakPassword(e.next.GetName(), password) {
		p.warn("for %s, "+login.WeakPasswordWarning, e.next.GetName())
	}
	e.details = append(e.details, "new password")
	if len(e.old.GetSecrets()) > 0 {
		e.details = append(e.details, "personal secrets revoked")
	}
	e.credentials = func(record *proto.Account) (err error) {
		hashing <- struct{}{}
		defer func() { <-hashing }()
		record.Secrets, record.Invitation = nil, nil
		record.ImportFingerprint = nil
		record.PasswordHash, err = metadata.HashPassword(password)
		return err
	}
}

// suppliedHash returns the hash that a file gives; empty for none.
func suppliedHash(hash configfile.Value) string { return supplied(configfile.Secret(hash)) }

// hasOwnPassword reports whether a user's password was set in atoll.
func hasOwnPassword(user *proto.Account) bool {
	return len(user.GetPasswordHash()) > 0 && len(user.GetImportFingerprint()) == 0
}

// wantPasswordHash is wantPassword for the hash that another registry has. It never replaces a password that was set in atoll.
func (p *plan) wantPasswordHash(e *accountEdit, given configfile.User) {
	hash, at := suppliedHash(given.PasswordHash), e.at.To("password-hash")
	if hash == "" {
		return
	}
	if supplied(given.Password) != "" {
		p.in.Refusef(at, "password and password-hash are both given: leave one out")
		return
	}
	fingerprint, err := metadata.ImportFingerprint(hash)
	if p.in.Refuse(at, err) || bytes.Equal(fingerprint, e.old.GetImportFingerprint()) {
		return
	}
	if hasOwnPassword(e.old) {
		p.warn("these users keep the password that was set in atoll, and their password-hash is ignored: %s", e.next.GetName())
		return
	}
	e.next.ImportFingerprint = fingerprint // By this, a cluster below the level refuses the plan.
	e.details = append(e.details, "imported password")
	if len(e.old.GetSecrets()) > 0 {
		e.details = append(e.details, "personal secrets revoked")
	}
	e.credentials = func(record *proto.Account) error {
		if hasOwnPassword(record) {
			return errChanged
		}
		record.Secrets, record.Invitation = nil, nil
		record.PasswordHash = []byte(hash)
		record.ImportFingerprint = fingerprint
		return nil
	}
}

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

// wantSecret gives a robot a secret besides those that it has, or with prune in their place.
func (p *plan) wantSecret(e *accountEdit, given configfile.Robot) {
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
		return
	}
	now := p.Now()
	wanted, key, err := p.givenSecret(given, now)
	if p.in.Refuse(e.at.To(key), err) {
		return
	}
	wanted.ExpiresUnixMs = expires
	if expires != 0 && expires <= now.UnixMilli() {
		if p.isCaller(e.next) {
			p.in.Refusef(e.at.To("expires"), "this time has passed, which would lock you out: give a later one")
		}
		p.warn("the secrets that the files give to %s have expired", e.next.GetName())
	}
	setsExpiry := p.prune || p.in.Has(e.at.To("expires"))
	e.next.Secrets, e.details = withSecret(e.old.GetSecrets(), wanted, setsExpiry, p.prune)
	if len(e.next.GetSecrets()) > metadata.MaxSecrets {
		p.in.Refusef(e.at.To(key), "it has %d valid secrets, the maximum: revoke one, or prune them", metadata.MaxSecrets)
		e.next.Secrets = nil
	}
	if len(e.details) > 0 {
		e.credentials = func(record *proto.Account) error {
			record.Secrets, _ = withSecret(record.GetSecrets(), wanted, setsExpiry, p.prune)
			return nil
		}
	}
}

// withSecret returns secrets among which one is, and what has changed. Expired ones make room for it.
func withSecret(old []*proto.AccountSecret, wanted *proto.AccountSecret, setsExpiry, alone bool) (next []*proto.AccountSecret, details []string) {
	isWanted := func(s *proto.AccountSecret) bool { return metadata.SameSecret(s, wanted) }
	known, until := slices.ContainsFunc(old, isWanted), " without expiry"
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
		case !isWanted(secret) && (alone || expired && !known):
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

// warnUnusable says how a new account without credentials gets them.
func (p *plan) warnUnusable(e *accountEdit) {
	switch {
	case e.credentials != nil:
	case isRobot(e.next):
		p.warn("new robots without a secret can't log in yet: %s; give each a secret in the file, or run 'atoll robot rotate NAME'", e.next.GetName())
	default:
		p.warn("new users without a password can't log in yet: %s; give each a password in the file, or run 'atoll user invite NAME'", e.next.GetName())
	}
}

// warnOfSeenSecrets names the robots through which somebody who is pruned or disabled can still get in.
func (p *plan) warnOfSeenSecrets() {
	gone := map[string]bool{}
	for name, old := range p.old.accounts {
		next := p.next.accounts[name]
		gone[metadata.SubjectOf(old).String()] = next == nil || next.GetDisabled() && !old.GetDisabled()
	}
	seen := func(secret *proto.AccountSecret) bool {
		return slices.ContainsFunc(secret.GetSeenBy(), func(who string) bool { return gone[who] })
	}
	for _, name := range names(p.next.accounts) {
		if robot := p.next.accounts[name]; isRobot(robot) && !robot.GetDisabled() && slices.ContainsFunc(robot.GetSecrets(), seen) {
			p.warn("accounts that are pruned or disabled have seen the secrets of %s: give these robots new ones, or disable them", name)
		}
	}
}
