package contents

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// shortForm matches the beginning of a digest, as tables show it.
var shortForm = regexp.MustCompile(`^(sha256:|sha512:)?[0-9a-f]{6,63}$`)

// resolve is imagename.Parse, and completes a digest that is short.
func resolve(cmd *cobra.Command, text string, use reference.Use) (reference.Reference, error) {
	name, short, _ := strings.Cut(text, "@")
	if !shortForm.MatchString(short) {
		return imagename.Parse(cmd, text, use)
	}
	ref, err := imagename.ParseParts(cmd, name+"@"+reference.DigestOf(reference.SHA256, nil), use) // Hosts are told as with any digest.
	if err == nil {
		ref.Digest, err = completeDigest(cmd.Context(), cli.Data(cmd), short, ref.Repository)
	}
	if err == nil {
		err = imagename.CheckParts(cmd, ref, use)
	}
	return ref, err
}

// completeDigest returns the only digest that begins so among the repositories' images, deleted ones included.
func completeDigest(ctx context.Context, data, short string, repositories ...string) (string, error) {
	prefixes := []string{short}
	if !strings.Contains(short, ":") {
		prefixes = []string{"sha256:" + short, "sha512:" + short}
	}
	var found []string
	for _, repository := range repositories {
		for _, prefix := range prefixes {
			digests, err := digestsFrom(ctx, data, repository, prefix)
			if err != nil {
				return "", err
			}
			found = append(found, digests...)
		}
	}
	slices.Sort(found)
	switch found = slices.Compact(found); len(found) {
	case 0:
		return "", fmt.Errorf("no image there has a digest that begins with %s: 'atoll image list' shows them", short)
	case 1:
		return found[0], nil
	}
	return "", fmt.Errorf("%s may be %s: give more digits", short, strings.Join(found, " or "))
}

// digestsFrom returns enough of a repository's digests with a prefix to tell whether there are several.
func digestsFrom(ctx context.Context, data, repository, prefix string) (digests []string, err error) {
	in := contents.SearchInput{Text: "localhost:0/" + repository + "@" + prefix}
	live, err := cli.Do(ctx, data, contents.Search, in) // A search drops one host.
	if err != nil {
		return nil, err
	}
	for _, image := range live.Images {
		if image.Repository == repository && image.Blob == "" {
			digests = append(digests, image.Digest)
		}
	}
	request := contents.ListImagesInput{Repository: repository, After: prefix, Limit: 2}
	deleted, err := cli.Do(ctx, data, contents.ListDeletedImages, request)
	if err != nil {
		return nil, err
	}
	for _, image := range deleted.Items {
		if strings.HasPrefix(image.Digest, prefix) {
			digests = append(digests, image.Digest)
		}
	}
	return digests, nil
}
