// Package slowhash makes and checks the salted, slow hashes of passwords: atoll's own, and those imported from other registries.
package slowhash

import (
	"bytes"
	"crypto/fips140"
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"golang.org/x/crypto/bcrypt"
)

const (
	// bcryptReads is how many bytes of a password bcrypt looks at.
	bcryptReads = 72
	// longPrefix marks the hash of a longer password, of which bcrypt has got the SHA-256.
	longPrefix = "bcrypt-sha256:"
)

// New returns the bcrypt hash of a password of any length, or in FIPS mode one by PBKDF2.
func New(password string, cost int) ([]byte, error) {
	if fips140.Enabled() {
		return newApproved(password)
	}
	prefix, input := "", []byte(password)
	if len(password) > bcryptReads {
		prefix, input = longPrefix, shorten(password)
	}
	hash, err := bcrypt.GenerateFromPassword(input, cost)
	if err != nil {
		return nil, fmt.Errorf("hash password: %w", err)
	}
	return append([]byte(prefix), hash...), nil
}

// Matches reports whether a hash is that of a password. It does the same work for a password that is too long for the hash.
func Matches(hash []byte, password string) bool {
	switch {
	case IsImported(hash):
		return matchesImported(string(hash), password)
	case IsApproved(hash):
		return matchesApproved(hash, password)
	case fips140.Enforced():
		return false
	}
	if inner, isLong := bytes.CutPrefix(hash, []byte(longPrefix)); isLong {
		return bcrypt.CompareHashAndPassword(inner, shorten(password)) == nil
	}
	read := password[:min(len(password), bcryptReads)]
	return bcrypt.CompareHashAndPassword(hash, []byte(read)) == nil && len(read) == len(password)
}

func shorten(password string) []byte {
	sum := sha256.Sum256([]byte(password))
	return hex.AppendEncode(nil, sum[:])
}
