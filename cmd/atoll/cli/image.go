package cli

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/gateway/reference"
)

// ParseImage reads an image's name for a command that acts on it. It guesses no host: docker.io/library/nginx is a repository's
// name, and what names another registry is refused.
func ParseImage(data, text string) (reference.Reference, error) {
	_, address, hasScheme := strings.Cut(text, "://")
	host, name := CutHost(data, cmp.Or(address, text))
	if first, rest, below := strings.Cut(name, "/"); host == "" && below && (hasScheme || strings.Contains(first, ":")) {
		if IsRemote(data) {
			return reference.Reference{}, fmt.Errorf("%s is not the registry that this command asks: name it with --server, or leave it out", first)
		}
		name = rest
	}
	return reference.ParseReference("https://registry/" + name)
}
