// Package reference has the syntax of repository names, tags and digests, and of references made of them.
package reference

import (
	"fmt"
	"strings"
)

// Reference is an image reference as people write it, without the registry.
type Reference struct {
	Repository string
	// Tag and Digest are empty if the reference has none.
	Tag, Digest string
}

// ParseReference parses [REGISTRY/]REPOSITORY[:TAG][@DIGEST]. The first part is the registry if it has a port, or if it
// has a dot or is localhost and a tag or digest follows. A name alone is a repository, which may have dots too. After
// docker:// or https://, as some tools and browsers write it, the first part is always the registry. That is a guess, for names from
// elsewhere: use Registry.Resolve for those in a cluster.
func ParseReference(text string) (Reference, error) {
	name, _, _ := Registry{}.Resolve(text, ToLook) // which refuses nothing
	return Parse(name)
}

// Parse parses REPOSITORY[:TAG][@DIGEST].
func Parse(text string) (Reference, error) {
	name, digest, hasDigest := strings.Cut(text, "@")
	tag, hasTag := "", false
	if before, after, found := strings.CutLast(name, ":"); found && !strings.Contains(after, "/") {
		name, tag, hasTag = before, after, true
	}
	switch {
	case !ValidRepository(name):
		return Reference{}, fmt.Errorf("%q: %w", name, CheckRepository(name))
	case hasTag && !ValidTag(tag):
		return Reference{}, fmt.Errorf("%q: %w", tag, CheckTag(tag))
	case hasDigest && CheckDigest(digest) != nil:
		return Reference{}, fmt.Errorf("%q: %w", digest, CheckDigest(digest))
	}
	return Reference{Repository: name, Tag: tag, Digest: digest}, nil
}
