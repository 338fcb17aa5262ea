package metadata

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"strings"
)

// People type secrets where names belong, and names get into logs. Secrets made by atoll are recognised by their form,
// wherever they are. Passwords have none, so code that logs names must keep them out itself.

// secretForms matches a robot's secret, even a truncated one; that of a session or an invitation; an edge's token; a join token, which contains its id; and a signed token
// from any issuer (RFC 7519).
var secretForms = regexp.MustCompile(`atoll[sie]?_[A-Za-z0-9_-]{24,}|atoll1\.[A-Za-z0-9._-]{24,}|eyJ[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_-]{8,}(\.[A-Za-z0-9_-]*)?`)

// secretBeginnings are the prefixes in secretForms. Most texts have none of them, which is quick to check.
var secretBeginnings = [][]byte{[]byte(secretPrefix), []byte(sessionPrefix), []byte(invitationPrefix), []byte(edgeTokenPrefix), []byte("atoll1."), []byte("eyJ")}

// HideSecrets replaces secrets of known forms in a text by their ids. A text without secrets is returned as it is.
func HideSecrets(text []byte) []byte {
	for _, beginning := range secretBeginnings {
		if bytes.Contains(text, beginning) {
			return secretForms.ReplaceAllFunc(text, hideSecret)
		}
	}
	return text
}

func hideSecret(found []byte) []byte {
	text := string(found)
	switch {
	case IsRobotSecret(text):
		return []byte("(secret " + SecretID(text) + ")")
	case strings.HasPrefix(text, secretPrefix) && strings.ToLower(text) == text:
		return found // a metric or repository name: 24 random characters practically always include an upper-case letter
	case strings.HasPrefix(text, "atoll1."):
		id, _, _ := strings.Cut(strings.TrimPrefix(text, "atoll1."), ".")
		if len(id) <= maxTokenIDBytes {
			return []byte("(join token " + id + ")")
		}
	}
	return []byte("(secret)")
}

// maxTokenIDBytes is the maximum length of what counts as a join token's id.
const maxTokenIDBytes = 8

// SecretID returns the id of a robot's secret: the beginning of its SHA-256, in hexadecimal.
func SecretID(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:secretIDBytes])
}

const secretIDBytes = 4
