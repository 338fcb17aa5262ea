package slowhash

import (
	"bytes"
	"crypto/fips140"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"strings"
)

const (
	// approvedPrefix begins the hashes that atoll makes in FIPS mode. Salt and key follow, in hexadecimal.
	approvedPrefix = "$pbkdf2-sha256$600000$"
	// approvedIterations is what OWASP recommends.
	approvedIterations = 600_000
	saltBytes          = 16
)

// IsApproved reports whether atoll has made a hash in FIPS mode.
func IsApproved(hash []byte) bool { return bytes.HasPrefix(hash, []byte(approvedPrefix)) }

func newApproved(password string) ([]byte, error) {
	salt := make([]byte, saltBytes)
	_, _ = rand.Read(salt) // It never fails.
	return approvedHash(password, salt)
}

func approvedHash(password string, salt []byte) ([]byte, error) {
	key, err := pbkdf2.Key(sha256.New, password, salt, approvedIterations, sha256.Size)
	return fmt.Appendf(nil, "%s%x$%x", approvedPrefix, salt, key), err
}

func matchesApproved(hash []byte, password string) bool {
	var salt []byte
	_, _ = fmt.Sscanf(string(hash), approvedPrefix+"%x$", &salt) // A damaged hash differs from the one below.
	again, err := approvedHash(password, salt)
	return err == nil && subtle.ConstantTimeCompare(again, hash) == 1 && !strings.HasSuffix(password, "\x00") // See matchesImported.
}

// IsUsual reports whether a hash is of the kind that New makes.
func IsUsual(hash []byte) bool { return !IsImported(hash) && IsApproved(hash) == fips140.Enabled() }
