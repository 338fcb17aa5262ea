package redirect

import (
	"net/http"
	"strings"

	"github.com/atollregistry/atoll/gateway/oci/headers"
)

const (
	// An open range that begins at a multiple of chunkAlignment is a chunk of a parallel download. Any other resumes a
	// broken download, and must not go back to the node that has just failed.
	chunkAlignment = 1 << 20
	// chunkBytes is what an open range counts for, since containerd hangs up after about so much.
	chunkBytes = 8 << 20
)

// share returns about what part of a blob a request will read, and whether its Range allows a redirect.
func share(r *http.Request, size uint64) (part float64, redirects bool) {
	wanted := r.Header.Get("Range")
	if wanted == "" {
		return 1, true
	}
	spans, err := headers.ParseRange(wanted, size)
	if err != nil || len(spans) != 1 {
		return 0, false
	}
	// Lazy pullers and proxies that cache slices ask for closed ranges, and take a redirect for a failure.
	if !strings.HasSuffix(wanted, "-") {
		return 0, false
	}
	return float64(min(spans[0].Length, chunkBytes)) / float64(size), spans[0].Offset%chunkAlignment == 0
}
