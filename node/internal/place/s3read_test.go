package place

import (
	"errors"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/atollregistry/atoll/gateway/gatewaytest"
	"github.com/atollregistry/atoll/node/s3test"
)

func TestBucketBehindAProxyWithoutSizesAndRanges(t *testing.T) {
	t.Parallel()
	s := s3test.Start(t)
	p, content := open(t, inBucket(s, s3test.Bucket)), random(200<<10)
	write(t, p, "file", content)
	var cut atomic.Bool
	s.SetFault(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if !strings.HasSuffix(r.URL.Path, "/file") {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		_, _ = w.Write(content[:100<<10])
		w.(http.Flusher).Flush()
		if r.Method == http.MethodGet && r.Header.Get("Range") == "" {
			cut.Store(true)
			panic(http.ErrAbortHandler)
		}
		_, _ = w.Write(content[100<<10:])
	})
	wantContent(t, p, "file", content)
	if !cut.Load() {
		t.Error("the proxy has cut no answer")
	}
}

func TestFaultOfAnObjectOrOfTheServer(t *testing.T) {
	t.Parallel()
	s := s3test.Start(t)
	p := open(t, inBucket(s, s3test.Bucket))
	write(t, p, "file", random(10))
	for refused, want := range map[string]error{"/file": ErrUnreadable, "": ErrUnreachable} {
		s.SetFault(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			w.Header().Set("X-Amz-Storage-Class", "GLACIER")
			if r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, refused) {
				w.WriteHeader(http.StatusForbidden)
				return
			}
			next.ServeHTTP(w, r)
		})
		file, err := p.Stat(t.Context(), "file")
		must(t, err)
		if err := p.CheckAvailable(t.Context(), file); !errors.Is(err, want) {
			t.Errorf("the server refuses paths that end with %q: %v", refused, err)
		}
	}
}

func TestForbiddenObjectThatIsNotListedIsMissing(t *testing.T) {
	t.Parallel()
	s := s3test.Start(t)
	p := open(t, inBucket(s, s3test.LockedBucket))
	write(t, p, "object-there", random(10))
	s.SetFault(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if strings.Contains(r.URL.Path, "/object") {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
	for name, want := range map[string]error{"object": fs.ErrNotExist, "object-there": ErrUnreadable} {
		if _, err := p.Stat(t.Context(), name); !errors.Is(err, want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestBucketAsItWas(t *testing.T) {
	t.Parallel()
	s := s3test.Start(t)
	cfg := inBucket(s, s3test.LockedBucket)
	p := open(t, cfg)
	write(t, p, "deleted", random(10))
	write(t, p, "overwritten", random(11))
	cfg.At = time.Now()
	gatewaytest.Eventually(t, time.Minute, func() bool { return time.Since(cfg.At) > 1100*time.Millisecond }) // S3 counts in seconds.
	must(t, p.store.(*bucket).client.RemoveObject(t.Context(), s3test.LockedBucket, "deleted", minio.RemoveObjectOptions{}))
	write(t, p, "overwritten", random(12))
	write(t, p, "later", random(13))

	earlier := open(t, cfg)
	wantContent(t, earlier, "deleted", random(10))
	wantContent(t, earlier, "overwritten", random(11))
	// This server forgets when an overwritten file was first written, so only its name finds it.
	files, err := earlier.Top(t.Context())
	if err != nil || len(files) == 0 || files[0].Name != "deleted" || slices.ContainsFunc(files, func(f File) bool { return f.Name == "later" }) {
		t.Errorf("it had the files %+v, %v", files, err)
	}
}
