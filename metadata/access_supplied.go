package metadata

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/atollregistry/atoll/proto"
)

// A robot can be given a secret that was made elsewhere. It is kept and checked as one of ours, by a fast hash, so it must be as
// hard to guess. Nobody can prove that of a text, but length and variety rule out what people make up.

const (
	// MinSuppliedSecretBytes is its minimum length. In hexadecimal, that is 128 bits.
	MinSuppliedSecretBytes = 32
	// maxSuppliedSecretBytes is its maximum length.
	maxSuppliedSecretBytes = 255
	// minDistinct is how many different characters it must have, and minSurprising how many that continue no pattern.
	minDistinct, minSurprising = 8, 15
)

// SuppliedSecret returns the record to keep of a secret that a robot is given. Its errors say what is wrong, without quoting the secret.
func (s *Store) SuppliedSecret(secret string, now time.Time) (*proto.AccountSecret, error) {
	if !IsRobotSecret(secret) {
		if err := checkSuppliedSecret(secret); err != nil {
			return nil, err
		}
	}
	sum := sha256.Sum256([]byte(secret))
	return &proto.AccountSecret{Id: SecretID(secret), Sha256: sum[:], CreatedUnixMs: now.UnixMilli()}, nil
}

func checkSuppliedSecret(secret string) error {
	const advice = "give a random one, as from 'openssl rand -hex 32'"
	switch {
	case strings.HasPrefix(secret, secretPrefix) || strings.HasPrefix(secret, sessionPrefix):
		return errors.New("the secret begins like one of atoll's, but is no whole secret of a robot: copy it again")
	case len(secret) > maxSuppliedSecretBytes || strings.ContainsFunc(secret, func(r rune) bool { return r <= ' ' || r > '~' }):
		return fmt.Errorf("the secret must have at most %d printable ASCII characters, and no space: %s", maxSuppliedSecretBytes, advice)
	case len(secret) < MinSuppliedSecretBytes:
		return fmt.Errorf("the secret is too weak, with fewer than %d characters: %s", MinSuppliedSecretBytes, advice)
	case !looksRandom(secret):
		return errors.New("the secret is too weak, since it has too few kinds of characters or repeats itself: " + advice)
	}
	return nil
}

func looksRandom(secret string) bool {
	kinds, distinct, surprising := 0, 0, 0
	for _, is := range []func(rune) bool{unicode.IsLower, unicode.IsUpper, unicode.IsDigit} {
		if strings.ContainsFunc(secret, is) {
			kinds++
		}
	}
	for i := range len(secret) {
		if strings.IndexByte(secret, secret[i]) == i {
			distinct++
		}
		counts := i > 0 && max(secret[i], secret[i-1])-min(secret[i], secret[i-1]) <= 1
		repeats := i > 1 && strings.Contains(secret[:i], secret[i-2:i+1])
		if !counts && !repeats {
			surprising++
		}
	}
	return kinds > 1 && distinct >= minDistinct && surprising >= minSurprising
}

// IsSecretOf reports whether a text is checked as a robot's secret: by its form, or because the account has it, expired or not. The
// account may be nil. It takes the same time for every account, and only who has a secret can tell that the answer was yes.
func IsSecretOf(account *proto.Account, text string) bool {
	if IsRobotSecret(text) {
		return true
	}
	_, has := checkRobotSecret(account, text, time.UnixMilli(0))
	return has
}
