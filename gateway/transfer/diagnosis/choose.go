package diagnosis

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"oras.land/oras-go/v2/registry/remote/errcode"

	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/proto"
)

// maxCandidates bounds the repositories in which PullAny looks for an image, and the tags that it lists of each.
const maxCandidates = 10

// PullAny is Pull for an image from the start of the catalog. It prefers one with a blob that is large enough for a redirect.
func (t *Trial) PullAny(ctx context.Context) {
	var repository, tag string
	t.Step(ctx, "image", func(ctx context.Context) (_ string, err error) {
		if repository, tag, err = t.choose(ctx); err != nil {
			return "", explained(err)
		}
		if tag == "" {
			return "", NotChecked("no image that this client may pull was found in the catalog: name one to try a pull")
		}
		return "chose " + repository + ":" + tag + " from the catalog", nil
	})
	if tag != "" {
		t.Pull(ctx, repository, tag)
	}
}

func (t *Trial) choose(ctx context.Context) (repository, tag string, err error) {
	registry := t.client.Registry()
	registry.RepositoryListPageSize = maxCandidates
	names, err := firstPage(ctx, registry.Repositories)
	if err != nil && !isWithheld(err) {
		return "", "", err
	}
	for _, name := range names {
		found, image, err := t.firstImage(ctx, name)
		switch {
		case isWithheld(err):
		case err != nil:
			return "", "", err
		case slices.ContainsFunc(image.GetBlobs(), func(blob *proto.Descriptor) bool { return blob.GetSize() >= sampleBytes }):
			return name, found, nil
		case tag == "":
			repository, tag = name, found
		}
	}
	return repository, tag, nil
}

// firstImage returns a repository's first tag that is no signature, with its image. Error: transfer.ErrMissing.
func (t *Trial) firstImage(ctx context.Context, name string) (tag string, image *proto.Manifest, err error) {
	if !reference.ValidRepository(name) {
		return "", nil, transfer.ErrMissing
	}
	repository := t.client.Repository(name)
	repository.TagListPageSize = maxCandidates
	tags, err := firstPage(ctx, repository.Tags)
	if err != nil {
		return "", nil, err
	}
	tags = slices.DeleteFunc(tags, func(tag string) bool { return transfer.AttachedTo(tag) != "" })
	if len(tags) == 0 {
		return "", nil, transfer.ErrMissing
	}
	head, err := t.Registry.Resolve(ctx, name, tags[0])
	if err != nil {
		return "", nil, err
	}
	image, err = t.findImage(ctx, name, head.Digest)
	return tags[0], image, err
}

var errEnough = errors.New("no more pages are needed")

func firstPage(ctx context.Context, list func(context.Context, string, func([]string) error) error) (names []string, err error) {
	err = list(ctx, "", func(page []string) error {
		names = page[:min(len(page), maxCandidates)]
		return errEnough
	})
	if errors.Is(err, errEnough) {
		return names, nil
	}
	return nil, err
}

// isWithheld reports whether the registry lacks something, or keeps it from this client. A 403 without a reason is a proxy's.
func isWithheld(err error) bool {
	status := outbound.Status(err)
	if answer, ok := errors.AsType[*errcode.ErrorResponse](err); ok && status == http.StatusForbidden {
		return len(answer.Errors) > 0
	}
	return status == http.StatusUnauthorized || status == http.StatusNotFound || errors.Is(err, transfer.ErrMissing)
}
