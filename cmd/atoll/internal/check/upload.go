package check

import (
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"

	"github.com/opencontainers/go-digest"

	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

// upload has the requests with which docker pushes a blob. Those of package live would hide a proxy's limit, by sending chunks.
type upload struct {
	client     *outbound.Client
	repository string
	seed       [32]byte
	size       int64
	digest     string
	// location is where the next request goes; nil before the upload has begun.
	location *url.URL
}

func newUpload(client *outbound.Client, repository string, size int64) upload {
	u := upload{client: client, repository: repository, size: size}
	_, _ = cryptorand.Read(u.seed[:])        // It never fails.
	sum, _ := digest.FromReader(u.content()) // Nor does the generator.
	u.digest = sum.String()
	return u
}

func (u *upload) content() io.ReadCloser {
	return io.NopCloser(io.LimitReader(rand.NewChaCha8(u.seed), u.size))
}

func (u *upload) url(path string) string { return u.client.URL() + "/v2/" + u.repository + "/" + path }

func (u *upload) advance(ctx context.Context, method, to string) error {
	response, err := u.send(ctx, method, to)
	if err != nil {
		return err
	}
	next, err := response.Location()
	if err != nil {
		return fmt.Errorf("the answer to %s does not say where the upload goes on: %w", method, err)
	}
	u.location = next
	return nil
}

func (u *upload) finish(ctx context.Context) error {
	to, query := *u.location, u.location.Query()
	query.Set("digest", u.digest)
	to.RawQuery = query.Encode()
	_, err := u.send(ctx, http.MethodPut, to.String())
	return err
}

func (u *upload) readBack(ctx context.Context) error {
	_, body, err := u.client.Repository(u.repository).Blobs().FetchReference(ctx, u.digest)
	if err != nil {
		return err
	}
	defer body.Close()
	sum, err := digest.FromReader(io.LimitReader(body, u.size+1))
	if err == nil && sum.String() != u.digest {
		return advised{errors.New("other bytes came back than were pushed"), "check whether a proxy changes answers, or answers in the registry's place"}
	}
	return err
}

// delete also succeeds if there is nothing at that URL.
func (u *upload) delete(ctx context.Context, at string) error {
	if _, err := u.send(ctx, http.MethodDelete, at); outbound.Status(err) != http.StatusNotFound {
		return err
	}
	return nil
}

// send returns a successful answer without its body. A PATCH carries the blob.
func (u *upload) send(ctx context.Context, method, to string) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, method, to, nil)
	if err != nil {
		return nil, err
	}
	if method == http.MethodPatch {
		r.Header.Set("Content-Type", "application/octet-stream")
		r.Body, r.ContentLength = u.content(), u.size
		r.GetBody = func() (io.ReadCloser, error) { return u.content(), nil }
	}
	response, err := u.client.Do(r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode/100 != 2 {
		return nil, outbound.ErrorOf(response)
	}
	return response, nil
}
