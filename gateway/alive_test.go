package gateway

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/gatewaytest"
)

// TestSlowChunkIsNoRest: while a chunk arrives, new or repeated, its upload's record is touched.
func TestSlowChunkIsNoRest(t *testing.T) {
	for name, c := range map[string]struct {
		offset, chunk, want string
		every, idle         time.Duration
		touches             int
	}{
		"new":           {"offset=5", "second", "0-10", time.Millisecond, 0, 3},
		"again":         {"offset=1", "irs", "0-4", time.Millisecond, 0, 3},
		"after a pause": {"offset=5", "second", "0-10", time.Hour, time.Hour, 1},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRegistry(t, Config{})
			r.gateway.pushes.TouchEvery, r.metadata.idle = c.every, c.idle
			upload := r.want(http.StatusAccepted, http.MethodPost, "/v2/a/blobs/uploads/", nil).Header.Get("Location")
			r.want(http.StatusAccepted, http.MethodPatch, upload, strings.NewReader("first"))
			before := r.metadata.count("ExtendUpload")
			body, done := newHeldBody(c.chunk), make(chan int, 1)
			go func() { // awaited below
				response, err := r.try(http.MethodPatch, strings.Replace(upload, "offset=0", c.offset, 1), body)
				if err != nil {
					t.Error(err)
					done <- 0
					return
				}
				_ = response.Body.Close()
				done <- response.StatusCode
			}()
			gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return r.metadata.count("ExtendUpload") >= before+c.touches })
			close(body.open)
			if status := <-done; status != http.StatusAccepted {
				t.Errorf("got %d", status)
			}
			after := r.want(http.StatusNoContent, http.MethodGet, upload, nil)
			if got := after.Header.Get("Range"); got != c.want {
				t.Errorf("the upload has %s", got)
			}
		})
	}
}
