package findings

import (
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

func TestABrokenDownloadGoesOn(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		// The server has "0123456789" at first, and then later. It cuts each answer after 6 bytes.
		later, want string
		etags       bool
		modified    time.Time
		requests    int32
	}{
		"by its ETag":      {later: "0123456789", want: "0123456789", etags: true, requests: 2},
		"by its date":      {later: "0123456789", want: "0123456789", modified: time.Now(), requests: 2},
		"with a new file":  {later: "abcdefgh", want: "abcdefgh", etags: true, requests: 3},
		"from the start":   {later: "abc", want: "abc", requests: 2},
		"but not for ever": {later: "0123456789", requests: 1 + maxVainTries},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var requests atomic.Int32
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				content := c.later
				if requests.Add(1) == 1 {
					content = "0123456789"
				}
				if c.etags {
					w.Header().Set("ETag", fmt.Sprintf("%q", content))
				}
				http.ServeContent(cutWriter{w}, r, "all.zip", c.modified, strings.NewReader(content))
			}))
			defer server.Close()
			got, err := downloaded(t, server.URL)
			if got != c.want || (err != nil) != (c.want == "") || requests.Load() != c.requests {
				t.Errorf("got %q, %v after %d requests", got, err, requests.Load())
			}
		})
	}
}

type cutWriter struct{ http.ResponseWriter }

func (w cutWriter) Write(p []byte) (int, error) { return w.ResponseWriter.Write(p[:min(len(p), 6)]) }

func downloaded(t *testing.T, address string) (_ string, err error) {
	d := download{Finder: New(Config{Dir: t.TempDir(), Room: func() uint64 { return math.MaxUint64 }}), address: address + "/all.zip"}
	if d.client, err = outbound.New(outbound.Config{URL: address}); err != nil {
		return "", err
	}
	defer d.client.Close()
	if d.file, err = d.namelessFile(); err != nil {
		return "", err
	}
	defer d.file.Close()
	if err := d.run(t.Context()); err != nil {
		return "", err
	}
	content, err := io.ReadAll(d.file)
	return string(content), err
}
