package slowhash

import (
	"bytes"
	"crypto/pbkdf2"
	"crypto/sha1" // Old accounts of Harbor have such hashes. None is made here.
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"regexp"
	"strconv"
	"strings"
)

// maxIterations bounds what one guess can cost a node. Harbor uses 4,096 or 600,000.
const maxIterations = 1_000_000

// importedForm has one spelling for each hash, so that equal hashes have equal texts.
var importedForm = regexp.MustCompile(`^pbkdf2-(sha1|sha256):([1-9][0-9]*):([!-~]{1,64}):([0-9a-f]{32})$`)

var algorithms = map[string]func() hash.Hash{"sha1": sha1.New, "sha256": sha256.New}

// imported is a hash by PBKDF2 (RFC 8018).
type imported struct {
	algorithm  func() hash.Hash
	iterations int
	salt, key  []byte
}

// IsImported reports whether a hash is another registry's.
func IsImported(hash []byte) bool { return bytes.HasPrefix(hash, []byte("pbkdf2-")) }

// CheckImported says what is wrong with the text of an imported hash, without quoting it.
func CheckImported(text string) error {
	_, err := parseImported(text)
	return err
}

func parseImported(text string) (imported, error) {
	parts := importedForm.FindStringSubmatch(text)
	if parts == nil {
		return imported{}, errors.New("this is not a hash that atoll can import: give pbkdf2-sha256:ITERATIONS:SALT:HEX or pbkdf2-sha1:ITERATIONS:SALT:HEX, " +
			"with a salt of 1 to 64 characters and 32 hexadecimal digits in lower case")
	}
	iterations, err := strconv.Atoi(parts[2])
	if err != nil || iterations > maxIterations {
		return imported{}, fmt.Errorf("the hash has more than %d iterations, which would hold up other logins: give the account a new password or secret", maxIterations)
	}
	key, err := hex.DecodeString(parts[4])
	return imported{algorithms[parts[1]], iterations, []byte(parts[3]), key}, err
}

func matchesImported(text, password string) bool {
	stored, err := parseImported(text)
	if err != nil {
		return false
	}
	key, err := pbkdf2.Key(stored.algorithm, password, stored.salt, stored.iterations, len(stored.key))
	// HMAC pads its key with zeros, so a padded password would match, and then take the place of the real one.
	padded := strings.HasSuffix(password, "\x00")
	return err == nil && subtle.ConstantTimeCompare(key, stored.key) == 1 && !padded
}
