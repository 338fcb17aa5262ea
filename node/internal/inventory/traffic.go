package inventory

import (
	"net/http"
	"strings"
	"sync/atomic"
)

// Traffic notices clients' transfers of blobs.
type Traffic struct {
	running atomic.Int64
	// seen is set by each transfer, so that short ones count, too.
	seen atomic.Bool
}

// Watch returns a handler that notes the transfers of another one.
func (t *Traffic) Watch(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/blobs/") {
			t.running.Add(1)
			defer t.running.Add(-1)
			t.seen.Store(true)
		}
		next.ServeHTTP(w, r)
	})
}

// Busy reports whether a transfer is running, or has begun since the last call.
func (t *Traffic) Busy() bool { return t.seen.Swap(false) || t.running.Load() > 0 }
