package slowhash

import (
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"
)

func TestImportedHashes(t *testing.T) {
	for password, hash := range map[string]string{
		"password": "pbkdf2-sha1:4096:salt:4b007901b765489abead49d926f721d0", // RFC 6070
		// These are from the database of a Harbor 2.16.
		"R0botSecret-ci": "pbkdf2-sha256:4096:rwbCXZQQpqEsxuQycyj6pN3vDjK3QX0R:7d039872f8b3fb7bb46fb150cb4a6090",
		"Passw0rd-alice": "pbkdf2-sha256:600000:tjZRCDNjwgJaKIFco2Gnb6XUkA7ClIDF:cbb23fa329c67f294e7ea8c6e1233d4a",
	} {
		for _, tried := range []string{password, password + "x", password + "\x00"} {
			if got := Matches([]byte(hash), tried); got != (tried == password) {
				t.Errorf("%q matches the hash of %q: %t", tried, password, got)
			}
		}
	}
}

func TestMalformedImports(t *testing.T) {
	const key = "4b007901b765489abead49d926f721d0"
	for _, text := range []string{
		key, "pbkdf2-md5:1:salt:" + key, "pbkdf2-sha1:0:salt:" + key, "pbkdf2-sha1:1000001:salt:" + key,
		"pbkdf2-sha1:1::" + key, "pbkdf2-sha1:1:salt:" + key[:30], "pbkdf2-sha1:1:salt:",
	} {
		if err := CheckImported(text); err == nil || strings.Contains(err.Error(), key[:8]) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestEveryByteCounts(t *testing.T) {
	for _, length := range []int{2, 72, 73, 128} {
		password := strings.Repeat("p", length)
		hash, err := New(password, bcrypt.MinCost)
		if err != nil || !Matches(hash, password) || Matches(hash, password+"p") || Matches(hash, password[1:]) {
			t.Errorf("the hash of %d bytes does not match exactly those: %v", length, err)
		}
	}
}
