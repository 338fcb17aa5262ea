package access

import (
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/access/trail"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

// setPassword sets a user's password, and revokes their invitation and their secrets for programs: whoever knew the old password may
// have made those. If chosen is empty it generates one and returns it.
func setPassword(record *atoll.Account, chosen access.Secret, minLength int) (made access.Secret, err error) {
	if record.Kind != atoll.AccountKind_ACCOUNT_KIND_USER {
		return "", socket.Refusal(fmt.Sprintf("%s is a robot and has no password: 'atoll robot rotate %s' gives it a new secret", record.Name, record.Name))
	}
	if chosen == "" {
		made = access.Secret(metadata.NewPassword())
		for len(made) < minLength {
			made += access.Secret(metadata.NewPassword()[:1])
		}
		chosen = made
	}
	if err := login.CheckPasswordLength(string(chosen), minLength); err != nil {
		return "", socket.Refusal(err.Error())
	}
	hash, err := metadata.HashPassword(string(chosen))
	if err != nil {
		return "", socket.Refusal(err.Error())
	}
	record.PasswordHash, record.Secrets, record.Invitation = hash, nil, nil
	record.ImportFingerprint = nil
	return made, nil
}

// doubtPassword returns a warning if a user's new password is weak.
func doubtPassword(name string, chosen access.Secret) []string {
	if login.IsWeakPassword(name, string(chosen)) {
		return []string{login.WeakPasswordWarning}
	}
	return nil
}

// addSecret adds a secret to a robot, valid for ttl, or for ever if that is 0. Expired
// secrets are removed to make room.
func addSecret(record *atoll.Account, now time.Time, ttl time.Duration) (made access.Secret, err error) {
	switch {
	case record.Kind != atoll.AccountKind_ACCOUNT_KIND_ROBOT:
		return "", socket.Refusal(fmt.Sprintf("%s is a user, not a robot: 'atoll user passwd %s' changes the password", record.Name, record.Name))
	case ttl < 0:
		return "", socket.Refusal(fmt.Sprintf("a secret can't be valid for %v: give a positive duration, or none for a secret that never expires", ttl))
	}
	return appendSecret(record, now, ttl, "")
}

// appendSecret gives an account another secret.
func appendSecret(
	record *atoll.Account, now time.Time, ttl time.Duration, description string,
) (made access.Secret, err error) {
	record.Secrets = slices.DeleteFunc(record.Secrets, func(s *atoll.AccountSecret) bool {
		return s.ExpiresUnixMs != 0 && s.ExpiresUnixMs <= now.UnixMilli()
	})
	if len(record.Secrets) >= metadata.MaxSecrets && record.Kind == atoll.AccountKind_ACCOUNT_KIND_USER {
		return "", socket.Refusal(fmt.Sprintf("you have %d valid secrets, the maximum: revoke one that you do not use", len(record.Secrets)))
	}
	if len(record.Secrets) >= metadata.MaxSecrets {
		return "", socket.Refusal(fmt.Sprintf("%s already has %d valid secrets, the maximum: revoke one with 'atoll robot revoke %s ID'", record.Name, len(record.Secrets), record.Name))
	}
	secret, added := metadata.NewRobotSecret(now, ttl)
	added.Description = description
	record.Secrets = append(record.Secrets, added)
	return access.Secret(secret), nil
}

// rotateSecrets adds a secret to a robot and limits how long the old ones stay valid.
func rotateSecrets(record *atoll.Account, now time.Time, rotation access.Rotation) (made access.Secret, err error) {
	if rotation.Keep < 0 {
		return "", socket.Refusal(fmt.Sprintf("old secrets can't stay valid for %v: give 0 or more", rotation.Keep))
	}
	ttl := time.Duration(0)
	switch {
	case rotation.TTL != nil:
		ttl = *rotation.TTL
	case len(record.Secrets) > 0:
		if newest := record.Secrets[len(record.Secrets)-1]; newest.ExpiresUnixMs != 0 {
			// The lifetime it was created with: an earlier rotation may have shortened it since.
			ttl = time.Duration(newest.ExpiresUnixMs-newest.CreatedUnixMs) * time.Millisecond
		}
	}
	end := now.Add(rotation.Keep).UnixMilli()
	for _, secret := range record.Secrets {
		if secret.ExpiresUnixMs == 0 || secret.ExpiresUnixMs > end {
			secret.ExpiresUnixMs = end
		}
	}
	return addSecret(record, now, ttl)
}

// revokeSecret removes a secret from an account.
func revokeSecret(record *atoll.Account, id string) error {
	i := slices.IndexFunc(record.Secrets, func(s *atoll.AccountSecret) bool { return s.Id == id })
	if i < 0 && record.Kind == atoll.AccountKind_ACCOUNT_KIND_USER {
		return trail.RefuseTyped("you have no secret with the id ", id, ": it may be revoked already")
	}
	if i < 0 {
		return trail.RefuseTyped(record.Name+" has no secret with the id ", id, ": 'atoll robot list' shows its secrets")
	}
	record.Secrets = slices.Delete(record.Secrets, i, i+1)
	return nil
}
