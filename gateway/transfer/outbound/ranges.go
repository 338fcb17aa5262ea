package outbound

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"oras.land/oras-go/v2/registry/remote/auth"
)

// ErrNoRanges means that a registry has answered with other bytes than those that were asked for, such as the whole blob.
var ErrNoRanges = errors.New("it does not send the range that was asked for")

// BlobRange opens a blob from an offset, and returns its whole size, or -1 if the answer does not tell. The body is not verified, and
// may have another length than was asked for. The caller has checked the name and the digest.
func (c *Client) BlobRange(ctx context.Context, repository, digest string, offset, length uint64) (io.ReadCloser, int64, error) {
	ctx = auth.AppendRepositoryScope(ctx, c.Repository(repository).Reference, auth.ActionPull)
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("%s/v2/%s/blobs/%s", c.URL(), repository, digest), nil)
	if err != nil {
		return nil, 0, err
	}
	r.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, offset+length-1))
	response, err := c.Do(r)
	if err != nil {
		return nil, 0, err
	}
	if isRangeFrom(response, int64(offset)) {
		return response.Body, wholeSize(response), nil
	}
	defer response.Body.Close()
	if response.StatusCode < http.StatusMultipleChoices {
		return nil, 0, ErrNoRanges
	}
	return nil, 0, ErrorOf(response)
}

func isRangeFrom(response *http.Response, offset int64) bool {
	begins := strings.HasPrefix(response.Header.Get("Content-Range"), fmt.Sprintf("bytes %d-", offset))
	return begins && response.StatusCode == http.StatusPartialContent
}
