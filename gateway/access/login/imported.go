package login

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// rehashWait is how long a first login waits for its imported hash to be replaced.
const rehashWait = 2 * time.Second

// Rehasher replaces imported hashes by atoll's own. *metadata.Store implements it.
type Rehasher interface {
	WantsRehash(hash []byte) bool
	Rehash(ctx context.Context, name, password string, imported, own []byte) error
}

// slowSecrets returns those secrets of a robot that are checked like passwords, newest first.
func slowSecrets(account *proto.Account) (secrets []*proto.AccountSecret) {
	for _, secret := range slices.Backward(account.GetSecrets()) {
		if len(secret.GetSlowHash()) > 0 {
			secrets = append(secrets, secret)
		}
	}
	return secrets
}

// logInImportedRobot verifies a secret that has a slow hash. Such a robot hides a person of the same name in the password file or
// the directory, which is safe because only operators import hashes.
func (a *Logins) logInImportedRobot(ctx context.Context, try *Attempt, robot *proto.Account, password string) (Identity, error) {
	secret, err := a.findSlowSecret(ctx, try, robot, password)
	if err != nil {
		return Identity{}, err
	}
	if isExpired(secret, a.now()) {
		return Identity{}, fmt.Errorf("%w: %w", ErrSecretExpired, wrongLogin())
	}
	return Identity{Subject: metadata.SubjectOf(robot), Method: MethodRobot, Generation: robot.GetGeneration(), Secret: secret.GetId(), Presented: true}, nil
}

// findSlowSecret returns the secret that a password is, expired or not. That counts as one guess, however many secrets there are.
func (a *Logins) findSlowSecret(ctx context.Context, try *Attempt, robot *proto.Account, password string) (*proto.AccountSecret, error) {
	name, secrets := robot.GetName(), slowSecrets(robot)
	var hashes []byte
	for _, secret := range secrets {
		if !robot.GetDisabled() && a.Hasher.known(name, secret.GetSlowHash(), password) {
			return secret, nil
		}
		hashes = append(hashes, secret.GetSlowHash()...)
	}
	found, err := a.tryPassword(ctx, guess{try.Client, name, a.Hasher.key(name, hashes, password), func(ctx context.Context) (verdict, error) {
		for i, secret := range secrets {
			right, err := a.Hasher.verify(ctx, name, secret.GetSlowHash(), password)
			if err != nil {
				return verdict{}, err
			}
			if right && !robot.GetDisabled() {
				return verdict{right: true, secret: i}, nil
			}
		}
		return verdict{}, nil
	}})
	if err != nil {
		return nil, err
	}
	if robot.GetDisabled() { // The verdict was shared with a login that began before.
		return nil, wrongLogin()
	}
	secret := secrets[found.secret]
	try.Fresh = !isExpired(secret, a.now())
	a.rehash(try, robot, secret.GetSlowHash(), password)
	return secret, nil
}

// rehash replaces a hash that a password has just matched, if it is an imported one. The login does not depend on that: the next
// one that verifies the password tries again.
func (a *Logins) rehash(try *Attempt, account *proto.Account, hash []byte, password string) {
	if a.Rehasher == nil || !a.Rehasher.WantsRehash(hash) || try.Stale.Happened() {
		return
	}
	_, _, _ = a.rehashes.Do(account.GetName()+":"+string(hash), func() (any, error) {
		err := a.storeOwnHash(account, hash, password)
		if err != nil && !errors.Is(err, metadata.ErrPrecondition) {
			a.Log.Warn().Err(err).Str("account", account.GetName()).Msg("could not replace an imported hash: a later login tries again")
		}
		return nil, nil
	})
}

func (a *Logins) storeOwnHash(account *proto.Account, imported []byte, password string) error {
	ctx, cancel := context.WithTimeout(context.Background(), rehashWait) // Not the client's context: others share the result.
	defer cancel()
	own, err := a.Hasher.ownHash(ctx, account.GetName(), password)
	if err != nil {
		return err
	}
	ctx = metadata.WithAccount(ctx, metadata.SubjectOf(account).String())
	return a.Rehasher.Rehash(ctx, account.GetName(), password, imported, own)
}
