package reference

import (
	"errors"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/oci/refusal"
)

func TestSplitDigest(t *testing.T) {
	hex256, hex512 := strings.Repeat("0a", 32), strings.Repeat("f9", 64)
	for _, digest := range []string{"sha256:" + hex256, "sha512:" + hex512} {
		if algorithm, encoded, ok := SplitDigest(digest); !ok || algorithm+":"+encoded != digest {
			t.Errorf("%s: got %q %q %v", digest, algorithm, encoded, ok)
		}
	}
	for _, digest := range []string{
		"", ":", "sha256", "sha256:", hex256, "sha256:" + hex512, "sha512:" + hex256, "sha256:" + hex256 + "0", "sha256:" + hex256[1:],
		"SHA256:" + hex256, "sha256:" + strings.ToUpper(hex256), "sha384:" + strings.Repeat("0a", 48), "md5:" + hex256,
		"sha256:" + strings.Repeat("g", 64), "sha256:" + hex256[2:] + "/.", "sha256:baddigeststring", " sha256:" + hex256,
	} {
		if _, _, ok := SplitDigest(digest); ok {
			t.Errorf("%q was taken for a digest", digest)
		}
		if err := CheckDigest(digest); !errors.Is(err, refusal.ErrDigestInvalid) {
			t.Errorf("%q: %v", digest, err)
		}
	}
}

// A digest without its algorithm gets a hint.
func TestDigestWithoutAlgorithm(t *testing.T) {
	for digest, want := range map[string]string{
		strings.Repeat("0a", 32): "write sha256: in front", strings.Repeat("0a", 64): "write sha512: in front", "0a": "not a sha256 or sha512 digest",
	} {
		if err := CheckDigest(digest); err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%q: %v, want %q", digest, err, want)
		}
	}
}

// FuzzSplitDigest: a valid digest is safe in a path, and has the algorithm it names.
func FuzzSplitDigest(f *testing.F) {
	f.Add("sha256:" + strings.Repeat("0a", 32))
	f.Add("sha512:00")
	f.Fuzz(func(t *testing.T, digest string) {
		algorithm, encoded, ok := SplitDigest(digest)
		if !ok {
			return
		}
		if algorithm+":"+encoded != digest || NewHash(algorithm) == nil || 2*NewHash(algorithm).Size() != len(encoded) {
			t.Errorf("%q", digest)
		}
		if strings.Trim(encoded, "0123456789abcdef") != "" {
			t.Errorf("%q is not lower-case hexadecimal", encoded)
		}
	})
}
