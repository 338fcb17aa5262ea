package reference

import (
	"fmt"
	"regexp"

	"github.com/atollregistry/atoll/gateway/oci/refusal"
)

// From the OCI distribution specification ("Pulling manifests").
var (
	repositoryGrammar = regexp.MustCompile(`^[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*(/[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*)*$`)
	tagGrammar        = regexp.MustCompile(fmt.Sprintf(`^[a-zA-Z0-9_][a-zA-Z0-9._-]{0,%d}$`, MaxTagBytes-1))
)

// MaxRepositoryBytes is the longest repository name. Clients limit the name together with the registry's host to 255
// characters.
const MaxRepositoryBytes = 255

// MaxTagBytes is the longest tag.
const MaxTagBytes = 128

// CheckRepository fails with ErrNameInvalid, and explains the syntax, unless name is a repository's.
func CheckRepository(name string) error {
	if ValidRepository(name) {
		return nil
	}
	return refusal.New(refusal.ErrNameInvalid, fmt.Sprintf("not a repository name: use lower-case letters and digits, joined by . _ __ or -, in parts separated by /, at most %d bytes",
		MaxRepositoryBytes), map[string]string{"name": name})
}

// ValidRepository reports whether name is a repository's.
func ValidRepository(name string) bool {
	return len(name) <= MaxRepositoryBytes && repositoryGrammar.MatchString(name)
}

// CheckTag fails with ErrTagInvalid, and explains the syntax, unless tag is one.
func CheckTag(tag string) error {
	if ValidTag(tag) {
		return nil
	}
	return refusal.New(refusal.ErrTagInvalid, fmt.Sprintf("not a tag: use letters, digits, _ . and -, not beginning with . or -, at most %d bytes", MaxTagBytes),
		map[string]string{"tag": tag})
}

// ValidTag reports whether tag is one.
func ValidTag(tag string) bool { return tagGrammar.MatchString(tag) }
