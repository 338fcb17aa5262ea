package login

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/share"
	"github.com/atollregistry/atoll/gateway/limit"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// LogIn verifies a name and password. It fails with ErrUnauthenticated, which does not reveal which one is wrong, and
// with ErrThrottled or ErrBusy before the password is checked. An empty name and password count as anonymous: some
// clients send them when they have no credentials.
func (a *Logins) LogIn(ctx context.Context, try *Attempt, name, password string) (Identity, error) {
	if name == "" && password == "" {
		return Identity{Method: MethodNone}, nil
	}
	try.Tried = true
	if name == IssuerUser {
		try.Name = name
		return a.byIssuer(ctx, password)
	}
	if metadata.IsSessionSecret(password) { // so that people without a password can use clients that want one
		return a.session(ctx, try, password)
	}
	account, err := a.Accounts.LocalAccount(name)
	if err != nil && !errors.Is(err, metadata.ErrAccountUnknown) {
		return Identity{}, fmt.Errorf("look up account: %w", err)
	}
	if !a.isNobodysName(account, name, password) {
		try.Name = name
	}
	if metadata.IsSecretOf(account, password) {
		return a.logInRobot(try, account, name, password)
	}
	if isRobot(account) && len(slowSecrets(account)) > 0 {
		return a.logInImportedRobot(ctx, try, account, password)
	}
	if a.NoPasswords { // The password is not checked, so that nobody can guess it here.
		return Identity{}, errNoPasswords
	}
	who, err := a.logInUser(ctx, try, account, name, password)
	if errors.Is(err, ErrWrongLogin) && a.isForeign(password) {
		err = refusal.New(err, ErrWrongLogin.Error()+": with the token of an issuer, log in as "+IssuerUser, nil)
	}
	return who, err
}

// isNobodysName reports whether a name must not be logged: nobody has it, so it may be a password typed into the wrong
// field. With a robot's secret it is a name, such as that of a deleted robot.
func (a *Logins) isNobodysName(account *proto.Account, name, password string) bool {
	return account == nil && a.Htpasswd.hash(name) == nil && !metadata.IsRobotSecret(password)
}

// logInRobot looks up a secret. It is cheap, and takes the same time whether or not the account exists.
func (a *Logins) logInRobot(try *Attempt, account *proto.Account, name, password string) (Identity, error) {
	id, ok := metadata.CheckLogin(account, password, a.now())
	if !ok {
		// Only who has the secret learns that it has expired. That is no guess, so a pipeline that keeps trying is not throttled,
		// which would hide the cause.
		if _, wasRight := metadata.CheckLogin(account, password, time.UnixMilli(0)); wasRight {
			return Identity{}, fmt.Errorf("%w: %w", ErrSecretExpired, wrongLogin())
		}
		leave, err := a.throttle.enter(try.Client, name, a.now)
		if err != nil {
			return Identity{}, err
		}
		leave(true)
		return Identity{}, wrongLogin()
	}
	who := Identity{Subject: metadata.SubjectOf(account), Method: MethodRobot, Generation: account.GetGeneration(), Secret: id, Presented: true}
	if who.Subject.Kind == policy.User {
		who.Method = MethodSecret
	}
	if a.NoPasswords && who.Method.restsOnPassword() {
		return Identity{}, errNoPasswords
	}
	return who, nil
}

// logInUser verifies a password. A recently verified one passes at once; any other takes the same time, also for
// unknown users.
func (a *Logins) logInUser(ctx context.Context, try *Attempt, account *proto.Account, name, password string) (Identity, error) {
	if isRobot(account) {
		account = nil // It has no password, and must not take the place of a person: a team's admin can choose its name.
	}
	who := Identity{Subject: metadata.SubjectOf(account), Method: MethodPassword, Generation: account.GetGeneration(), Presented: true}
	hash := account.GetPasswordHash()
	if account == nil {
		hash = a.Htpasswd.hash(name)
		if hash == nil && a.people != nil {
			return a.logInPerson(ctx, try, name, password)
		}
	}
	isRemoved := false
	if account == nil && hash != nil {
		who.Subject.Name, who.Method = name, MethodHtpasswd
		ended, err := a.ended(who.Subject)
		if err != nil {
			return Identity{}, err
		}
		who.Generation, isRemoved = generationOf(hash)^ended.Generation, ended.Removed
	}
	exists := len(hash) > 0 && !account.GetDisabled() && !isRemoved
	if exists && a.Hasher.known(name, hash, password) {
		return who, nil
	}
	_, err := a.tryPassword(ctx, guess{try.Client, name, a.Hasher.key(name, hash, password), func(ctx context.Context) (verdict, error) {
		right, err := a.Hasher.verify(ctx, name, hash, password)
		return verdict{right: right && exists}, err
	}})
	if err != nil {
		return Identity{}, err
	}
	try.Fresh = true
	a.rehash(try, account, hash, password)
	return who, nil
}

func isRobot(account *proto.Account) bool {
	return account.GetKind() == proto.AccountKind_ACCOUNT_KIND_ROBOT
}

// guess is a password to verify.
type guess struct {
	client netip.Addr
	name   string
	// key identifies name and password in memory, see Hasher.key.
	key [sha256.Size]byte
	// check does not end with the client's request: others may share its answer.
	check func(context.Context) (verdict, error)
}

// verdict is what came of a guess.
type verdict struct {
	right bool
	// person is who has the name in the directory, right or wrong; empty for nobody.
	person person
	// secret is the index of the right one among a robot's slowSecrets.
	secret int
}

// tryPassword fails unless the password is right. A check that has begun counts even if the client disconnects: a right
// password is remembered, and a later request would reveal it. Concurrent equal tries of one client count once.
func (a *Logins) tryPassword(ctx context.Context, g guess) (verdict, error) {
	begun := time.Now()
	answer := a.tries.DoChan(limit.Prefix(g.client).String()+string(g.key[:]), func() (any, error) {
		leave, err := a.throttle.enter(g.client, g.name, a.now)
		if err != nil {
			return verdict{}, err
		}
		party := a.throttle.partyOf(g.client, g.name)
		party.Pressure = a.Pressure
		var found verdict
		checking := loop.Optional(share.WithParty(context.Background(), party), a.reportPanic)
		err = loop.Try(checking, func(ctx context.Context) (err error) {
			found, err = g.check(ctx)
			return err
		})
		leave(err == nil && !found.right)
		if found.right {
			a.throttle.succeeded(g.client, g.name)
		}
		return found, err
	})
	select {
	case <-ctx.Done():
		return verdict{}, fmt.Errorf("log in: %w", ctx.Err())
	case result := <-answer:
		found, _ := result.Val.(verdict)
		if result.Err != nil {
			return found, fmt.Errorf("log in: %w", result.Err)
		}
		if !found.right {
			a.concealSource(ctx, begun)
			return found, wrongLogin()
		}
		return found, nil
	}
}

func (a *Logins) reportPanic(cause *loop.Panic) {
	a.Log.Error().Err(cause).Bytes("stack", cause.Stack).Msg("a panic has ended the check of a password")
}

var errNoPasswords = refusal.New(ErrUnauthenticated, "this registry takes no passwords or personal secrets (auth.refuse-passwords): "+
	"log in by single sign-on, or with a robot's name and secret", nil)

// wrongLogin is the error of every failed login.
func wrongLogin() error { return fmt.Errorf("%w: %w", ErrUnauthenticated, ErrWrongLogin) }
