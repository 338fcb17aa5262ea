package place

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/gatewaytest"
	"github.com/atollregistry/atoll/node/nodetest/s3test"
)

// cutWriter breaks the connection after some bytes of the answer.
type cutWriter struct {
	http.ResponseWriter
	left int
}

func (w *cutWriter) Write(p []byte) (int, error) {
	if w.left -= len(p); w.left < 0 {
		w.ResponseWriter.(http.Flusher).Flush()
		panic(http.ErrAbortHandler)
	}
	return w.ResponseWriter.Write(p)
}

// Each kind of request is throttled, is cut off, and loses its answer, before it gets through.
func TestBucketBehindAFaultyNetwork(t *testing.T) {
	t.Parallel()
	s := s3test.Start(t)
	p, content := open(t, inBucket(s, s3test.Bucket)), random(2*leastPart+1)
	write(t, p, "small", nil)
	var tries sync.Map
	var resumed atomic.Int32
	s.SetFault(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		count, _ := tries.LoadOrStore(r.Method+r.URL.Path+r.URL.Query().Get("partNumber")+fmt.Sprint(r.URL.Query().Has("uploadId")), new(atomic.Int32))
		switch try := count.(*atomic.Int32).Add(1); {
		case try <= 2:
			w.WriteHeader(http.StatusServiceUnavailable)
			fmt.Fprint(w, "<Error><Code>SlowDown</Code></Error>")
		case try == 3:
			_, _ = io.CopyN(io.Discard, r.Body, 1000)
			panic(http.ErrAbortHandler)
		case try == 4:
			next.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		case r.Method == http.MethodGet:
			if r.Header.Get("Range") != "" {
				resumed.Add(1)
			}
			next.ServeHTTP(&cutWriter{w, 3 << 20}, r)
		default:
			next.ServeHTTP(w, r)
		}
	})
	write(t, p, "large", content)
	wantContent(t, p, "large", content)
	if resumed.Load() < 3 {
		t.Errorf("the download went on %d times", resumed.Load())
	}
}

func TestListingHasPages(t *testing.T) {
	t.Parallel()
	s := s3test.Start(t)
	p, want := open(t, inBucket(s, s3test.Bucket+"/atoll")), map[string]int{}
	for i := range 2100 {
		name, err := p.BlobName(fmt.Sprintf("sha256:%02x%062x", i%7, i))
		path := filepath.Join(s.Folder, s3test.Bucket, "atoll", name)
		must(t, errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)))
		write := filepath.Join(filepath.Dir(s.Folder), "attributes", s3test.Bucket, "atoll", name, "meta", "etag")
		must(t, errors.Join(os.MkdirAll(filepath.Dir(write), 0o700), os.WriteFile(write, []byte(`"0"`), 0o600)))
		want[name] = 1
	}
	var later atomic.Int32
	s.SetFault(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.URL.Query().Has("continuation-token") && later.Add(1) <= 2 {
			panic(http.ErrAbortHandler)
		}
		next.ServeHTTP(w, r)
	})
	must(t, p.EachBlob(t.Context(), func(name string) error { want[name]--; return nil }))
	for name, left := range want {
		if left != 0 || later.Load() < 3 {
			t.Fatalf("%s is listed %d times, with %d requests for later pages", name, 1-left, later.Load())
		}
	}
}

func TestObjectLock(t *testing.T) {
	t.Parallel()
	s := s3test.Start(t)
	p, ctx := open(t, inBucket(s, s3test.LockedBucket)), t.Context()
	for name, size := range map[string]int{"small": 1, "large": leastPart + 1} {
		write(t, p, name, random(size))
		first, err := p.Stat(ctx, name)
		must(t, err)
		gatewaytest.Eventually(t, time.Minute, func() bool {
			file, err := p.Stat(ctx, name)
			must(t, errors.Join(err, p.Keep(ctx, file)))
			return file.retainedUntil.After(time.Now().Add(23*time.Hour)) && file.retainedUntil.After(first.retainedUntil)
		})
		if err := p.Remove(ctx, name); !errors.Is(err, ErrRetained) {
			t.Errorf("the removal of %s: %v", name, err)
		}
		wantContent(t, p, name, random(size))
	}
	for range 2 { // Leases must end there, too.
		lock, err := p.Lock(ctx)
		must(t, err)
		lock.Release()
	}
}

func TestOneWriterAtATime(t *testing.T) {
	t.Parallel()
	s := s3test.Start(t)
	var holders, turns atomic.Int32
	var writers sync.WaitGroup
	deadline := time.Now().Add(time.Minute)
	for range 4 {
		p := open(t, inBucket(s, s3test.Bucket))
		writers.Go(func() {
			for turns.Load() < 8 && time.Now().Before(deadline) {
				lock, err := p.Lock(t.Context())
				if errors.Is(err, ErrBusy) {
					continue
				}
				if err != nil || holders.Add(1) > 1 {
					t.Errorf("%d writers hold the lock: %v", holders.Load(), err)
					return
				}
				_, _ = p.Top(t.Context()) // some work
				turns.Add(1)
				holders.Add(-1)
				lock.Release()
			}
		})
	}
	if writers.Wait(); turns.Load() < 8 {
		t.Errorf("only %d turns were taken", turns.Load())
	}
}

func TestLeaseOfADeadWriterRunsOut(t *testing.T) {
	t.Parallel()
	s := s3test.Start(t)
	p := open(t, inBucket(s, s3test.Bucket))
	write(t, p, leaseFolder+"dead", nil)
	for _, age := range []time.Duration{leaseLife - time.Minute, leaseLife + time.Minute} {
		must(t, os.Chtimes(filepath.Join(s.Folder, s3test.Bucket, leaseFolder, "dead"), time.Time{}, time.Now().Add(-age)))
		lock, err := p.Lock(t.Context())
		if errors.Is(err, ErrBusy) != (age < leaseLife) {
			t.Fatalf("beside a lease that is %s old: %v", age, err)
		}
		if err == nil {
			lock.(*lease).renewed.Store(new(time.Now().Add(-leaseTrust - time.Second)))
			wantError(t, "a lease that was not renewed", lock.Check(), "another node may be writing")
			lock.Release()
		}
	}
}

func TestMistakesAboutBuckets(t *testing.T) {
	t.Parallel()
	s := s3test.Start(t)
	credentials := func(text string) func(*Config) {
		return func(c *Config) {
			c.S3.CredentialsFile = filepath.Join(t.TempDir(), "credentials")
			must(t, os.WriteFile(c.S3.CredentialsFile, []byte(text), 0o600))
		}
	}
	gone := httptest.NewServer(nil)
	gone.Close()
	for want, change := range map[string]func(*Config){
		"create the bucket none": func(c *Config) { c.Location = "s3://none/atoll" },
		"--s3-ca":                func(c *Config) { c.S3.CA = "" },
		"that the server runs":   func(c *Config) { c.S3.Endpoint = gone.URL },
		"is not a URL":           func(c *Config) { c.S3.Endpoint = "s3.example.net" },
		"given apart":            func(c *Config) { c.Location = s.Endpoint + "/backups" },
		"s3://BUCKET/PREFIX":     func(c *Config) { c.Location = "s3:backups" },
		"does not match":         credentials("[a]\n[default] # ours\naccess_key = atoll-test # backups\nsecret_key = hunter2\n[b]\naccess_key = y\n"),
		"check the credentials":  credentials("export AWS_ACCESS_KEY_ID=atoll-test\r\nexport AWS_SECRET_ACCESS_KEY='hunter2'\r\n"),
		"below [default]":        credentials("[a]\naccess_key = x\nsecret_key = hunter2\n[b]\naccess_key = y\n"),
	} {
		cfg := inBucket(s, s3test.Bucket)
		change(&cfg)
		p, err := Open(cfg)
		if err == nil {
			err = p.CheckWritable(t.Context(), "summary")
			p.Close()
		}
		if wantError(t, "a mistake", err, want); strings.Contains(fmt.Sprint(err), "hunter2") {
			t.Errorf("the secret is in %v", err)
		}
	}
}
