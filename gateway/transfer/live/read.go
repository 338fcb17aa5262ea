package live

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"
	"oras.land/oras-go/v2/errdef"
	"oras.land/oras-go/v2/registry/remote"
	"oras.land/oras-go/v2/registry/remote/auth"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/proto"
)

// list gathers the pages of a list.
type list struct {
	names        []string
	pages, bytes int
}

func (l *list) add(page []string) error {
	for _, name := range page {
		l.bytes += len(name)
	}
	if l.pages++; len(l.names)+len(page) > maxNames || l.bytes > maxListBytes || l.pages > maxPages {
		return fmt.Errorf("the list has more than %d entries, %d bytes or %d pages", maxNames, maxListBytes, maxPages)
	}
	l.names = append(l.names, page...)
	return nil
}

// Repositories returns the registry's catalog.
func (r *Registry) Repositories(ctx context.Context) ([]string, error) {
	var all list
	err := r.explain(r.whole().Repositories(ctx, "", all.add))
	if status := outbound.Status(err); status/100 == 4 && status != http.StatusTooManyRequests && !r.cluster {
		err = fmt.Errorf("%w; if it shows you no catalog, name each repository, without stars", err)
	}
	return all.names, err
}

// Tags returns a repository's tags.
func (r *Registry) Tags(ctx context.Context, repository string) ([]string, error) {
	var all list
	err := r.repository(repository).Tags(ctx, "", all.add)
	if all.pages > 0 { // A page that is missing must not look like a repository that is.
		return all.names, r.explain(err)
	}
	return nil, r.explainRead(err)
}

// AttachedTags asks for the usual names, since not all registries sort their tags. This cluster lists what it has; the
// names add what an upstream has, if that answers.
func (r *Registry) AttachedTags(ctx context.Context, repository, digest string) (tags []string, err error) {
	base := attachment.Tags(digest)[0]
	if transfer.AttachedTo(base) == "" {
		return nil, nil
	}
	if r.cluster {
		if tags, err = r.tagsAt(ctx, repository, base); err != nil {
			return nil, err
		}
	}
	for _, tag := range []string{base + ".sig", base + ".att", base + ".sbom", base} {
		switch _, err := r.Resolve(ctx, repository, tag); {
		case errors.Is(err, transfer.ErrMissing), slices.Contains(tags, tag):
		case err == nil:
			tags = append(tags, tag)
		case r.cluster:
			return tags, nil
		default:
			return nil, err
		}
	}
	return tags, nil
}

// attachedPage is how many tags are listed at a time to find those of one digest.
const attachedPage = 16

var errEnough = errors.New("no more pages are needed")

// tagsAt returns a tag and those with a suffix to it, from the place in the sorted list where they are.
func (r *Registry) tagsAt(ctx context.Context, repository, base string) (tags []string, err error) {
	at, before := r.repository(repository), base[:len(base)-1]
	at.TagListPageSize = attachedPage
	err = at.Tags(ctx, before, func(page []string) error {
		for _, tag := range page {
			if !strings.HasPrefix(tag, before) {
				return errEnough
			}
			if tag == base || strings.HasPrefix(tag, base+".") {
				tags = append(tags, tag)
			}
		}
		return nil
	})
	if errors.Is(err, errEnough) || outbound.Status(err) == http.StatusNotFound {
		return tags, nil
	}
	return tags, r.explain(err)
}

// Resolve asks by HEAD, which registries don't count as a pull.
func (r *Registry) Resolve(ctx context.Context, repository, reference string) (transfer.Head, error) {
	answer := &http.Response{}
	at := r.repository(repository)
	at.Client = ClientFunc(func(q *http.Request) (*http.Response, error) {
		if q.Header.Set(headers.Pushed, "?"); r.cluster {
			q.Header.Set(headers.Import, "1")
		}
		response, err := r.client.Do(q)
		if err == nil {
			answer = response
		}
		return response, err
	})
	found, err := at.Resolve(ctx, reference)
	if why := answer.Header.Get(headers.Tombstone); why != "" && answer.StatusCode == http.StatusNotFound {
		return transfer.Head{}, transfer.Errorf(errors.Join(transfer.ErrMissing, transfer.ErrTombstone), "at %s, %.600s", r.name, brief.OneLine(why))
	}
	if r.cluster && answer.StatusCode == http.StatusForbidden { // Only the answer to a GET says which permission is missing.
		var body io.Closer
		if found, body, err = at.FetchReference(ctx, reference); err == nil {
			body.Close()
		}
	}
	return transfer.Head{
		Digest: found.Digest.String(), MediaType: found.MediaType, Imported: answer.Header.Get(headers.Import) != "", Pushed: pushTime(answer.Header),
		SetBy: setters[answer.Header.Get(headers.Copied)],
	}, r.explainRead(err)
}

// setters has the meaning of each value of headers.Copied.
var setters = map[string]transfer.Setter{"true": transfer.SetByCopy, "false": transfer.SetByClient}

// Use implements transfer.UseTarget.
func (r *Registry) Use(ctx context.Context, repository, digest string) (use transfer.Use, err error) {
	var told *proto.SourceUse
	at := r.repository(repository)
	at.Client = ClientFunc(func(q *http.Request) (*http.Response, error) {
		q.Header.Set(headers.Used, "?")
		response, err := r.client.Do(q)
		if err == nil {
			told = headers.SourceUse(response.Header)
		}
		return response, err
	})
	if _, err := at.Resolve(ctx, digest); err != nil {
		return use, r.explainRead(err)
	}
	if told == nil {
		return use, transfer.ErrNoUse
	}
	if told.GetPushedUnixMs() > 0 {
		use.Pushed = time.UnixMilli(told.GetPushedUnixMs())
	}
	if told.GetPulledUnixMs() > 0 {
		use.Pulled = time.UnixMilli(told.GetPulledUnixMs())
	}
	return use, nil
}

// pushTime returns when a tag was pushed, or the zero time. Nexus and Artifactory tell that by Last-Modified, where some proxies
// put the time of their answer.
func pushTime(header http.Header) time.Time {
	if origin := headers.TagOrigin(header); origin.GetPushedUnixMs() > 0 {
		return time.UnixMilli(origin.GetPushedUnixMs())
	} else if origin != nil {
		return time.Time{}
	}
	modified, _ := http.ParseTime(header.Get("Last-Modified")) // zero if there is none
	answered, err := http.ParseTime(header.Get("Date"))
	if err != nil || answered.Sub(modified) <= time.Second || modified.Unix() <= 0 {
		return time.Time{}
	}
	return modified
}

// Manifest reads a manifest.
func (r *Registry) Manifest(ctx context.Context, repository, digest string) (transfer.Manifest, error) {
	found, body, err := r.repository(repository).FetchReference(ctx, digest)
	if err != nil {
		return transfer.Manifest{}, r.explainRead(err)
	}
	manifest, err := transfer.ReadManifest(digest, found.MediaType, body)
	return manifest, r.explain(err)
}

// Referrers returns none if the registry lacks the API. Then they are under a tag, which a transfer finds by itself.
func (r *Registry) Referrers(ctx context.Context, repository, subject string) ([]string, error) {
	at := r.repository(repository)
	_ = at.SetReferrersCapability(true) // fails only the second time
	return r.referrers(ctx, at, subject)
}

// ListedReferrers looks under that tag too.
func (r *Registry) ListedReferrers(ctx context.Context, repository, subject string) ([]string, error) {
	return r.referrers(ctx, r.repository(repository), subject)
}

func (r *Registry) referrers(ctx context.Context, at *remote.Repository, subject string) ([]string, error) {
	at.ReferrerListMaxPages = maxPages
	var all list
	err := at.Referrers(ctx, v1.Descriptor{Digest: digest.Digest(subject)}, "", func(page []v1.Descriptor) error {
		var digests []string
		for _, referrer := range page {
			digests = append(digests, referrer.Digest.String())
		}
		return all.add(digests)
	})
	if all.pages == 0 && errors.Is(err, errdef.ErrUnsupported) {
		return nil, nil
	}
	return all.names, r.explain(err)
}

// BlobSize asks whether the repository has a blob.
func (r *Registry) BlobSize(ctx context.Context, repository, digest string) (int64, error) {
	found, err := r.repository(repository).Blobs().Resolve(ctx, digest)
	return found.Size, r.explainRead(err)
}

// Blob reads a blob. After a break it goes on where it was.
func (r *Registry) Blob(ctx context.Context, repository, digest string) (io.ReadCloser, int64, error) {
	found, body, err := r.repository(repository).Blobs().FetchReference(ctx, digest)
	if err != nil {
		return nil, 0, r.explainRead(err)
	}
	return explained{body, r}, found.Size, nil
}

// BlobFrom reads a blob from an offset below its size. The caller has checked the digest's form, and asks again after a break.
func (r *Registry) BlobFrom(ctx context.Context, repository, digest string, offset int64) (io.ReadCloser, error) {
	ctx = auth.AppendRepositoryScope(ctx, r.repository(repository).Reference, auth.ActionPull)
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("%s://%s/v2/%s/blobs/%s", r.base.Scheme, r.base.Host, repository, digest), nil)
	if err != nil {
		return nil, err
	}
	q.Header.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	response, err := r.client.Do(q)
	if err != nil {
		return nil, r.explain(err)
	}
	switch response.StatusCode {
	case http.StatusPartialContent:
	case http.StatusOK: // A proxy may drop the range.
		_, err = io.CopyN(io.Discard, response.Body, offset)
	default:
		err = outbound.ErrorOf(response)
	}
	if err != nil {
		response.Body.Close()
		return nil, r.explainRead(err)
	}
	return explained{response.Body, r}, nil
}

// explained is a body whose errors are explained.
type explained struct {
	io.ReadCloser
	registry *Registry
}

func (e explained) Read(p []byte) (int, error) {
	n, err := e.ReadCloser.Read(p)
	if errors.Is(err, io.EOF) {
		return n, io.EOF
	}
	return n, e.registry.explain(err)
}
