package metadata

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"slices"
	"time"

	"github.com/atollregistry/atoll/metadata/internal/slowhash"
	"github.com/atollregistry/atoll/proto"
)

// An account can be given the hash that another registry has of its password or secret. The first login replaces it by one of ours.
// What stays is a fingerprint, the SHA-256 of the imported text, by which the same hash is recognized later. No guess can be tested
// against the fingerprint without the salt, which goes with the imported hash.

// importedHashesLevel is the level from which accounts can have such hashes.
const importedHashesLevel = 4

// generatedSecret is the form of the secrets that Harbor generates. Any other was chosen by hand.
var generatedSecret = regexp.MustCompile(`^[A-Za-z0-9]{32}$`)

// ImportFingerprint returns the fingerprint of another registry's hash. Its errors say what is wrong, without quoting the hash.
func ImportFingerprint(hash string) ([]byte, error) {
	if err := slowhash.CheckImported(hash); err != nil {
		return nil, err
	}
	sum := sha256.Sum256([]byte(hash))
	return sum[:], nil
}

// ImportedSecret returns the record of a robot's secret of which another registry's hash is known. Its id is SecretID(hash), for good.
// Errors: those of ImportFingerprint.
func ImportedSecret(hash string, now time.Time) (*proto.AccountSecret, error) {
	fingerprint, err := ImportFingerprint(hash)
	if err != nil {
		return nil, err
	}
	id := hex.EncodeToString(fingerprint[:secretIDBytes])
	return &proto.AccountSecret{Id: id, SlowHash: []byte(hash), ImportFingerprint: fingerprint, CreatedUnixMs: now.UnixMilli()}, nil
}

// SameSecret reports whether two records are known to be of the same secret.
func SameSecret(a, b *proto.AccountSecret) bool {
	return setAndEqual(a.GetSha256(), b.GetSha256()) || setAndEqual(a.GetImportFingerprint(), b.GetImportFingerprint())
}

func setAndEqual(a, b []byte) bool { return len(a) > 0 && bytes.Equal(a, b) }

// samePassword reports whether a change of an account leaves its password as it is, even if an imported hash is replaced.
func samePassword(current, next *proto.Account) bool {
	if bytes.Equal(current.GetPasswordHash(), next.GetPasswordHash()) {
		return true
	}
	return slowhash.IsImported(current.GetPasswordHash()) && setAndEqual(current.GetImportFingerprint(), next.GetImportFingerprint())
}

// replacesImportedHash reports whether a change of an account is that of a first login.
func replacesImportedHash(current, next *proto.Account) bool {
	for _, old := range current.GetSecrets() {
		for _, secret := range next.GetSecrets() {
			if SameSecret(old, secret) && !bytes.Equal(old.GetSlowHash(), secret.GetSlowHash()) {
				return true
			}
		}
	}
	return samePassword(current, next) && !bytes.Equal(current.GetPasswordHash(), next.GetPasswordHash())
}

// hasValidHash reports whether a secret has exactly one hash. Only an imported secret can have a slow one.
func hasValidHash(secret *proto.AccountSecret) bool {
	fast, slow, fingerprint := len(secret.GetSha256()), len(secret.GetSlowHash()), len(secret.GetImportFingerprint())
	if slow > 0 {
		return slow <= maxPasswordHashBytes && fast == 0 && fingerprint == secretHashBytes
	}
	return fast == secretHashBytes && (fingerprint == 0 || fingerprint == secretHashBytes)
}

// WantsRehash reports whether a hash is an imported one that this cluster may replace. A standby leaves that to its primary.
func (s *Store) WantsRehash(hash []byte) bool { return slowhash.IsImported(hash) && s.IsPrimary() }

// OwnHash returns the slow hash of a password or secret that another registry has accepted, whatever its length.
func OwnHash(password string) ([]byte, error) { return slowhash.New(password, PasswordCost) }

// Rehash replaces an imported hash, which password has matched, by own, which is from OwnHash. A robot's secret that can't be guessed
// gets a fast hash instead. No login ends. Errors: ErrPrecondition if the account no longer has that hash, and those of ChangeAccount.
func (s *Store) Rehash(ctx context.Context, name, password string, imported, own []byte) error {
	_, err := s.ChangeAccount(ctx, name, func(account *proto.Account) error {
		at := slices.IndexFunc(account.GetSecrets(), func(secret *proto.AccountSecret) bool { return setAndEqual(secret.GetSlowHash(), imported) })
		switch {
		case setAndEqual(account.GetPasswordHash(), imported):
			account.PasswordHash = own
		case at < 0:
			return ErrPrecondition
		case generatedSecret.MatchString(password) && looksRandom(password):
			sum := sha256.Sum256([]byte(password))
			account.Secrets[at].Sha256 = sum[:]
			account.Secrets[at].SlowHash = nil
		default:
			account.Secrets[at].SlowHash = own
		}
		return nil
	})
	return err
}
