package redirect

import (
	"net/http"
	"strings"

	"github.com/atollregistry/atoll/gateway/headers"
)

const (
	// minRangeBytes is the smallest closed range that is redirected. Lazy pullers ask for less, and would keep the URL of
	// that one node for as long as their container runs.
	minRangeBytes = 4 << 20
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
	span := spans[0]
	if strings.HasSuffix(wanted, "-") {
		return float64(min(span.Length, chunkBytes)) / float64(size), span.Offset%chunkAlignment == 0
	}
	// stargz-snapshotter and SOCI send this header. They prefetch large ranges, and take a redirect for a failure then.
	lazy := r.Header.Get("Accept-Encoding") == "identity"
	return float64(span.Length) / float64(size), span.Length >= minRangeBytes && !lazy
}
