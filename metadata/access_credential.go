package metadata

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/atollregistry/atoll/metadata/internal/slowhash"
	"github.com/atollregistry/atoll/proto"
)

// People's passwords can be guessed, so they are kept as bcrypt hashes, which are slow to check. Robots have secrets of
// 32 random bytes, which can't be guessed. A fast hash is enough for them, and it has to be fast: a pipeline may send
// its secret with every request.

const (
	// MinPasswordBytes is the minimum length of a password (NIST SP 800-63B, 5.1.1.2).
	MinPasswordBytes = 8
	// MaxPasswordBytes is the maximum length of a password. bcrypt ignores what is beyond, so longer ones are refused.
	MaxPasswordBytes = 72
	// PasswordCost is the bcrypt cost for accounts' passwords, and for checks of unknown names. One check takes about
	// 50 ms of a core, for nodes as for attackers.
	PasswordCost = 10
	// approvedHashLevel is the level from which all nodes can check the hashes of FIPS mode.
	approvedHashLevel = 6
)

const (
	// secretPrefix lets people and secret scanners recognise a robot's secret.
	secretPrefix = "atoll_"
	secretBytes  = 32
)

// secretEncoding needs no padding: 36 bytes are 48 characters.
var secretEncoding = base64.RawURLEncoding.Strict()

// CheckPassword says what is wrong with a password, without quoting it.
func CheckPassword(password string) error {
	switch {
	case len(password) < MinPasswordBytes:
		return fmt.Errorf("password has %d bytes, fewer than %d: choose a longer one", len(password), MinPasswordBytes)
	case len(password) > MaxPasswordBytes:
		return fmt.Errorf("password has %d bytes, more than %d: choose a shorter one", len(password), MaxPasswordBytes)
	case strings.ContainsFunc(password, func(r rune) bool { return r < ' ' || r == 0x7f }):
		return errors.New("password has a control character, such as a line break, which clients can't send: choose another")
	case IsRobotSecret(password):
		return errors.New("password is a robot's secret: choose another")
	}
	return nil
}

// HashPassword returns the hash to keep of a password. Its errors are those of CheckPassword.
func HashPassword(password string) ([]byte, error) {
	if err := CheckPassword(password); err != nil {
		return nil, err
	}
	return OwnHash(password)
}

// HasUnapprovedHash reports whether an account has a slow hash that was not made in FIPS mode.
func HasUnapprovedHash(account *proto.Account) bool {
	return slices.ContainsFunc(slowHashes(account), func(hash []byte) bool { return len(hash) > 0 && !slowhash.IsApproved(hash) })
}

func slowHashes(account *proto.Account) [][]byte {
	hashes := [][]byte{account.GetPasswordHash()}
	for _, secret := range account.GetSecrets() {
		hashes = append(hashes, secret.GetSlowHash())
	}
	return hashes
}

// NewPassword returns a random password of 26 letters and digits.
func NewPassword() string { return rand.Text() }

// NewRobotSecret makes a robot's secret and the record to keep of it, valid for ttl, or forever if that is 0. Only the
// return value has the secret. The record's id is derived from the secret's hash, so that whoever finds a secret
// can tell which one it is.
func NewRobotSecret(now time.Time, ttl time.Duration) (secret string, record *proto.AccountSecret) {
	content := make([]byte, secretBytes, secretBytes+crc32.Size)
	_, _ = rand.Read(content) // never fails, by its documentation
	content = binary.BigEndian.AppendUint32(content, checksumOf(content))
	secret = secretPrefix + secretEncoding.EncodeToString(content)
	sum := sha256.Sum256([]byte(secret))
	record = &proto.AccountSecret{Id: SecretID(secret), Sha256: sum[:], CreatedUnixMs: now.UnixMilli()}
	if ttl > 0 {
		record.ExpiresUnixMs = now.Add(ttl).UnixMilli()
	}
	return secret, record
}

// IsRobotSecret reports whether a text has the form of a robot's secret: prefix, length and checksum. Truncated and
// mistyped secrets don't.
func IsRobotSecret(text string) bool {
	encoded, found := strings.CutPrefix(text, secretPrefix)
	if !found || len(encoded) != secretEncoding.EncodedLen(secretBytes+crc32.Size) {
		return false
	}
	content, err := secretEncoding.DecodeString(encoded)
	return err == nil && binary.BigEndian.Uint32(content[secretBytes:]) == checksumOf(content[:secretBytes])
}

// CheckLogin reports whether a password or a robot's secret is valid for an account at a time, and the secret's id,
// which is empty for a password. The account is nil if the name is unknown. Nothing is valid for a disabled account.
//
// The time that a refusal takes depends only on the form of what was sent; otherwise timing reveals which accounts exist. What
// looks like a robot's secret, or is one that the robot was given, costs a fast hash, everything else one bcrypt check: 50 ms of a
// core. Callers must bound how many of those run at a time; IsSecretOf tells which it will be.
func CheckLogin(account *proto.Account, secret string, now time.Time) (secretID string, ok bool) {
	if IsSecretOf(account, secret) {
		secretID, ok = checkRobotSecret(account, secret, now)
	} else {
		ok = checkPassword(account, secret)
	}
	if account.GetDisabled() {
		return "", false
	}
	return secretID, ok
}

func checkRobotSecret(account *proto.Account, secret string, now time.Time) (id string, ok bool) {
	sum := sha256.Sum256([]byte(secret))
	for i := range MaxSecrets { // equally often for every account
		record := &proto.AccountSecret{Sha256: make([]byte, sha256.Size)}
		if secrets := account.GetSecrets(); i < len(secrets) {
			record = secrets[i]
		}
		same := subtle.ConstantTimeCompare(record.GetSha256(), sum[:]) == 1
		if same && secretCounts(record, now.UnixMilli()) {
			id, ok = record.GetId(), true
		}
	}
	return id, ok
}

// nobodysHash is checked in place of the hash of an account that has none. Nobody knows its password.
var nobodysHash = sync.OnceValue(func() []byte {
	hash, err := OwnHash(NewPassword())
	if err != nil {
		panic("hash a password of 26 bytes: " + err.Error()) // the cost is ours, the length is right
	}
	return hash
})

func checkPassword(account *proto.Account, password string) bool {
	hash, known := account.GetPasswordHash(), true
	if len(hash) == 0 {
		hash, known = nobodysHash(), false
	}
	if !slowhash.IsUsual(hash) {
		slowhash.Matches(nobodysHash(), password) // A cheaper hash must not make guesses faster, or reveal the account.
	}
	return slowhash.Matches(hash, password) && known
}
