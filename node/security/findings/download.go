package findings

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/advisories"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

const (
	// downloadTimeout leaves the other archives time, if one comes a byte now and then.
	downloadTimeout = loadTimeout / 2
	// maxTries bounds those for one archive, and maxVainTries those in a row that get no further than an earlier one.
	maxTries     = 100
	maxVainTries = 4
	// maxETagBytes bounds an ETag that a feed keeps.
	maxETagBytes = 256
)

var (
	resumePauses = loop.Backoff{First: 250 * time.Millisecond, Max: 2 * time.Second}

	errNoArchive = errors.New("the server has no such file")
	errUnchanged = errors.New("the archive has not changed")
)

// download brings one archive into a file.
type download struct {
	*Finder
	client  *outbound.Client
	address string
	// knownETag is that of the version which is not needed; empty for none.
	knownETag string

	file *os.File
	size int64
	// etag is that of the version in the file, and validator what If-Range can name it by. Without one, each try begins anew.
	etag, validator string
}

// run goes on after a break. Errors: errNoArchive, errUnchanged.
func (d *download) run(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, downloadTimeout, fmt.Errorf("the download has taken more than %s", downloadTimeout))
	defer cancel()
	var furthest int64
	for tries, vain := 1, 0; ; tries++ {
		body, err := d.open(ctx)
		if err != nil && tries == 1 { // The client has repeated the request.
			return err
		}
		if err == nil {
			d.size, err = d.appendTo(d.file, d.size, body, advisories.MaxExportBytes)
			body.Close()
		}
		if err == nil || errors.Is(err, errUnchanged) || d.size > advisories.MaxExportBytes {
			return err
		}
		vain++
		if d.size > furthest {
			furthest = d.size
			vain = 0
		}
		if tries == maxTries || vain == maxVainTries {
			return fmt.Errorf("the download has broken off %d times: %s", tries, outbound.Explain(err))
		}
		if loop.Sleep(ctx, resumePauses.After(vain+1)) != nil {
			return context.Cause(ctx)
		}
	}
}

// open returns what the file lacks. It empties the file if the server sends the whole archive.
func (d *download) open(ctx context.Context) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, d.address, nil)
	if err != nil {
		return nil, err
	}
	if d.validator != "" {
		request.Header.Set("Range", fmt.Sprintf("bytes=%d-", d.size))
		request.Header.Set("If-Range", d.validator)
	} else if d.knownETag != "" {
		request.Header.Set("If-None-Match", d.knownETag)
	}
	response, err := d.client.Do(request)
	if err != nil {
		return nil, errors.New(outbound.Explain(err))
	}
	if err := d.accept(response); err != nil {
		response.Body.Close()
		return nil, err
	}
	return response.Body, nil
}

func (d *download) accept(response *http.Response) error {
	etag := response.Header.Get("ETag")
	switch status := response.StatusCode; {
	case status == http.StatusOK:
		d.size = 0
		d.etag = etag
		d.validator = etag
		if etag == "" || strings.HasPrefix(etag, "W/") {
			d.validator = response.Header.Get("Last-Modified")
		}
		return d.file.Truncate(0)
	case status == http.StatusPartialContent, status == http.StatusRequestedRangeNotSatisfiable:
		if etag == d.etag && strings.HasPrefix(response.Header.Get("Content-Range"), fmt.Sprintf("bytes %d-", d.size)) {
			return nil
		}
		d.validator = ""
		return errors.New("the server has not sent the rest of the archive")
	case status == http.StatusNotModified && d.knownETag != "":
		return errUnchanged
	case status == http.StatusNotFound:
		return errNoArchive
	default:
		return fmt.Errorf("the server has answered with status %d", status)
	}
}
