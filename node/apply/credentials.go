package apply

import (
	"bytes"
	"cmp"
	"context"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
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
			if isHashOf(hash, password) {
				p.samePassword.Store(written, true)
			}
			return nil
		})
	}
	_ = group.Wait() // None fails.
}

func isHashOf(hash []byte, password string) bool {
	hashing <- struct{}{}
	defer func() { <-hashing }()
	_, right := metadata.CheckLogin(&proto.Account{PasswordHash: hash}, password, time.Time{})
	return right
}

// wantPassword gives a user a password that they don't have. As with any new password, their personal secrets and their invitation end.
func (p *plan) wantPassword(e *accountEdit, given configfile.Secret) {
	password := supplied(given)
	fault := cmp.Or(login.CheckPasswordLength(password, p.Access.MinPasswordLength), metadata.CheckPassword(password))
	if password == "" || p.in.Refuse(e.at.To("password"), fault) {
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
	if p.in.Refuse(at, err) {
		return
	}
	repeated := p.repeats(e, "password-hash "+metadata.SecretID(hash))
	if bytes.Equal(fingerprint, e.old.GetImportFingerprint()) {
		return
	}
	if hasOwnPassword(e.old) {
		p.warn("these users keep the password that was set in atoll, and their password-hash is ignored: %s", e.next.GetName())
		return
	}
	if p.withholds(e, repeated) {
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
