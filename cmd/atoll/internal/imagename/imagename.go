// Package imagename reads the names of images in the arguments of commands.
package imagename

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/reference"
)

// Parse reads an image's name for a command that acts on it. It guesses no host: docker.io/library/nginx is a repository's
// name, and what names another registry is refused.
func Parse(data, text string) (reference.Reference, error) {
	_, address, hasScheme := strings.Cut(text, "://")
	host, name := cli.CutHost(data, cmp.Or(address, text))
	if first, rest, below := strings.Cut(name, "/"); host == "" && below && (hasScheme || strings.Contains(first, ":")) {
		if cli.IsRemote(data) {
			return reference.Reference{}, fmt.Errorf("%s is not the registry that this command asks: name it with --server, or leave it out", first)
		}
		name = rest
	}
	return reference.ParseReference("https://registry/" + name)
}
