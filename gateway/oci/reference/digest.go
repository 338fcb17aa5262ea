package reference

import (
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"hash"
	"strings"

	"github.com/atollregistry/atoll/gateway/oci/refusal"
)

// Supported digest algorithms: those registered by the OCI image specification that every client may use.
const (
	SHA256 = "sha256"
	SHA512 = "sha512"
)

// NewHash returns a hash of the algorithm; nil if unsupported.
func NewHash(algorithm string) hash.Hash {
	switch algorithm {
	case SHA256:
		return sha256.New()
	case SHA512:
		return sha512.New()
	default:
		return nil
	}
}

// SplitDigest splits a digest into algorithm and hexadecimal part. ok reports whether it is valid: a supported
// algorithm, and the right number of lower-case digits.
func SplitDigest(digest string) (algorithm, encoded string, ok bool) {
	algorithm, encoded, found := strings.Cut(digest, ":")
	if !found {
		return "", "", false
	}
	switch {
	case algorithm == SHA256 && len(encoded) == hex.EncodedLen(sha256.Size):
	case algorithm == SHA512 && len(encoded) == hex.EncodedLen(sha512.Size):
	default:
		return "", "", false
	}
	for _, c := range []byte(encoded) {
		if (c < '0' || c > '9') && (c < 'a' || c > 'f') {
			return "", "", false
		}
	}
	return algorithm, encoded, true
}

// CheckDigest fails with ErrDigestInvalid unless text is a digest.
func CheckDigest(digest string) error {
	if _, _, ok := SplitDigest(digest); ok {
		return nil
	}
	message := "not a sha256 or sha512 digest"
	if _, _, bare := SplitDigest(SHA256 + ":" + digest); bare {
		message += ": write " + SHA256 + ": in front"
	} else if _, _, bare := SplitDigest(SHA512 + ":" + digest); bare {
		message += ": write " + SHA512 + ": in front"
	}
	return refusal.New(refusal.ErrDigestInvalid, message, map[string]string{"digest": digest})
}

// DigestOf returns the digest of content by a supported algorithm.
func DigestOf(algorithm string, content []byte) string {
	running := NewHash(algorithm)
	_, _ = running.Write(content) // a hash never fails: see hash.Hash
	return FormatDigest(algorithm, running)
}

// HasDigest reports whether content matches a digest.
func HasDigest(content []byte, digest string) bool {
	algorithm, _, ok := SplitDigest(digest)
	return ok && DigestOf(algorithm, content) == digest
}

// FormatDigest returns the digest of what a hash has seen.
func FormatDigest(algorithm string, running hash.Hash) string {
	return algorithm + ":" + hex.EncodeToString(running.Sum(nil))
}
