package place

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/gatewaytest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/node/nodetest/s3test"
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

// FuzzAnswersOfS3 gives all requests about objects one answer, and all about the bucket another.
func FuzzAnswersOfS3(f *testing.F) {
	const modified = "Last-Modified: Mon, 04 Jan 2027 10:00:00 GMT\r\n"
	for _, object := range []string{
		"200 OK\r\n" + modified + "\r\nno size",
		"200 OK\r\n" + modified + "Content-Length: 99\r\nX-Amz-Object-Lock-Retain-Until-Date: 0\r\n\r\ncut",
		"206 X\r\n" + modified + "Content-Range: bytes 5-1/-1\r\nX-Amz-Storage-Class: GLACIER\r\n\r\n",
		"403 X\r\n\r\n<Error><Code>AccessDenied</Code></Error>",
	} {
		for _, bucket := range []string{
			"<ListBucketResult><Contents><Key>file</Key><Size>-1</Size></Contents><Contents/></ListBucketResult>",
			"<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>a</NextContinuationToken></ListBucketResult>",
			"<ListVersionsResult><Version><Key>file</Key></Version><DeleteMarker/></ListVersionsResult>",
			"<ObjectLockConfiguration><Rule><DefaultRetention><Mode>X</Mode><Years>4294967295</Years></DefaultRetention></Rule></ObjectLockConfiguration>",
		} {
			f.Add(object, "200 OK\r\n\r\n"+bucket, strings.Contains(bucket, "Version"))
		}
	}
	login := filepath.Join(f.TempDir(), "credentials")
	filetest.Write(f, login, "access_key = fuzz\nsecret_key = not a real secret\n")
	f.Fuzz(func(t *testing.T, ofObjects, ofBucket string, asItWas bool) {
		synctest.Test(t, func(t *testing.T) {
			cfg := Config{Location: "s3://backups", S3: S3Config{Endpoint: "http://s3.invalid", Region: "here", CredentialsFile: login}}
			if asItWas {
				cfg.At = time.Now()
			}
			p := open(t, cfg)
			transport := p.store.(*bucket).transport
			transport.Proxy = nil
			transport.DialContext = registrytest.Answering(func(r *http.Request) string {
				time.Sleep(time.Second)
				if strings.Trim(r.URL.Path, "/") == "backups" {
					return "HTTP/1.0 " + ofBucket
				}
				return "HTTP/1.0 " + ofObjects
			})
			for _, read := range []func(context.Context){ // Any error is right, but no panic.
				func(ctx context.Context) { _, _ = p.Top(ctx) },
				func(ctx context.Context) { _ = p.EachBlob(ctx, func(string) error { return nil }) },
				func(ctx context.Context) {
					if file, err := p.Stat(ctx, "file"); err == nil {
						_ = errors.Join(p.CheckAvailable(ctx, file), p.Keep(ctx, file))
					}
				},
				func(ctx context.Context) {
					if content, _, err := p.Read(ctx, "file"); err == nil {
						_, _ = io.Copy(io.Discard, content)
						content.Close()
					}
				},
			} {
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
				read(ctx)
				cancel()
			}
			time.Sleep(time.Minute) // The server's goroutines end.
		})
	})
}
