package outbound

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"
	"oras.land/oras-go/v2/content"

	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
)

func TestBackgroundLeavesHalfOfAQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var left atomic.Int64
		left.Store(100)
		c, err := New(Config{URL: "http://hub.invalid", Role: Upstream, Dial: registrytest.Answering(func(r *http.Request) string {
			remaining := left.Load()
			if r.Method == http.MethodGet {
				remaining = left.Add(-1)
			}
			if remaining < 99 && remaining >= 50 {
				time.Sleep(time.Duration(remaining) * time.Millisecond) // The answers with the older counts arrive last.
			}
			return fmt.Sprintf("HTTP/1.1 200 OK\r\nConnection: close\r\nRatelimit-Limit: 100;w=21600\r\nRatelimit-Remaining: %d;w=21600\r\n\r\n", remaining)
		})})
		if err != nil {
			t.Fatal(err)
		}
		pull := func(ctx context.Context) {
			request, _ := http.NewRequestWithContext(ctx, http.MethodGet, c.URL()+"/v2/app/manifests/1", nil)
			response, err := c.send(request)
			if err != nil {
				t.Error(err)
				return
			}
			response.Body.Close()
		}
		pull(t.Context())
		var mirror sync.WaitGroup
		for range 70 {
			mirror.Go(func() { pull(InBackground(t.Context())) })
		}
		time.Sleep(time.Hour + time.Second)
		if got := left.Load(); got != 50 || c.PausedUntil().IsZero() {
			t.Errorf("%d pulls are left, and the pause ends at %s", got, c.PausedUntil())
		}
		began := time.Now()
		if pull(t.Context()); time.Since(began) > 0 {
			t.Errorf("a client has waited for %s", time.Since(began))
		}
		left.Store(100)
		if mirror.Wait(); time.Since(began) > maxQuotaPause+time.Minute {
			t.Errorf("the mirror goes on only after %s", time.Since(began))
		}
	})
}

func TestBackgroundGivesUpOnAQuotaThatClientsNeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := New(Config{URL: "http://hub.invalid", Role: Upstream, Dial: registrytest.Answering(func(*http.Request) string {
			return "HTTP/1.1 200 OK\r\nConnection: close\r\nRatelimit-Limit: 100;w=21600\r\nRatelimit-Remaining: 40;w=21600\r\n\r\n"
		})})
		if err != nil {
			t.Fatal(err)
		}
		c.look(t.Context(), "app", "1")
		ctx, cancel := context.WithTimeout(InBackground(t.Context()), 48*time.Hour)
		defer cancel()
		if _, err := c.bookPull(ctx, "app", "1"); !strings.Contains(Explain(err), "another login") {
			t.Errorf("the wait ends with: %v", err)
		}
	})
}

// readers run the code that reads each kind of answer.
func readers(c *Client, blob v1.Descriptor) map[string]func(context.Context) error {
	app := c.Repository("app")
	drain := func(body io.ReadCloser, err error) error {
		if err != nil {
			return err
		}
		defer body.Close()
		_, err = io.Copy(io.Discard, body)
		return err
	}
	return map[string]func(context.Context) error{
		"tags": func(ctx context.Context) error { return app.Tags(ctx, "", func([]string) error { return nil }) },
		"referrers": func(ctx context.Context) error {
			return app.Referrers(ctx, blob, "", func([]v1.Descriptor) error { return nil })
		},
		"tag": func(ctx context.Context) error {
			_, err := app.Resolve(ctx, "1")
			return err
		},
		"manifest": func(ctx context.Context) error {
			_, body, err := app.FetchReference(ctx, "1")
			return drain(body, err)
		},
		"size": func(ctx context.Context) error {
			_, err := app.Blobs().Resolve(ctx, blob.Digest.String())
			return err
		},
		"blob": func(ctx context.Context) error { return drain(app.Blobs().Fetch(ctx, blob)) },
		"range": func(ctx context.Context) error {
			body, _, err := c.BlobRange(ctx, "app", blob.Digest.String(), 5, 5)
			return drain(body, err)
		},
	}
}

// FuzzAnswers gives every reader the same answer, in the background of a cache. Requests for a range or for a further page get
// a second one. Each reader runs twice, since an answer can change what the client does next.
func FuzzAnswers(f *testing.F) {
	const lists = `{"token":"t","expires_in":-1,"tags":[""],"manifests":[{"size":-1}],"errors":[null]}`
	const index = "Content-Type: " + v1.MediaTypeImageIndex
	for _, header := range []string{
		"Ratelimit-Remaining: -1", "Ratelimit-Remaining: 0\r\nRatelimit-Limit: -9223372036854775808;w=0", "Ratelimit-Remaining: 0\r\nRatelimit-Limit: 1;w=4294967295",
		"Retry-After: 99999999999", `Www-Authenticate: Bearer realm="http://hub.invalid/token",scope=",`, "Link: <?last=>; rel=next", "Location: //",
		"Content-Range: bytes 5-1/0", "Docker-Content-Digest: sha256:", "Content-Type: ;", index + "\r\nLink: <?last=a>; rel=next", "Link: <",
	} {
		for _, status := range []int{200, 206, 307, 401, 429} {
			answer := fmt.Sprintf("%d X\r\n%s\r\n\r\n%s", status, header, lists)
			f.Add(answer, answer)
		}
	}
	for _, rest := range []string{"bytes 5-9/10\r\n\r\n56789", "bytes 5-/-1\r\nContent-Length: 99\r\n\r\n5", "bytes\r\n\r\n"} {
		f.Add("200 OK\r\nContent-Length: 10\r\n\r\n01234", "206 X\r\nContent-Range: "+rest)
	}
	f.Fuzz(func(t *testing.T, first, further string) {
		synctest.Test(t, func(t *testing.T) {
			c, err := New(Config{URL: "http://hub.invalid", Role: Upstream, Dial: registrytest.Answering(func(r *http.Request) string {
				time.Sleep(time.Second)
				if r.Header.Get("Range") != "" || r.URL.Query().Has("last") {
					return "HTTP/1.0 " + further
				}
				return "HTTP/1.0 " + first
			})})
			if err != nil {
				t.Fatal(err)
			}
			all := readers(c, content.NewDescriptorFromBytes("", []byte("0123456789")))
			for _, name := range slices.Repeat(slices.Sorted(maps.Keys(all)), 2) {
				ctx, cancel := context.WithTimeout(InBackground(t.Context()), time.Minute)
				if err := all[name](ctx); err != nil && (Explain(err) == "" || strings.Contains(Explain(err), "\n")) {
					t.Errorf("%s: the error is explained as %q", name, Explain(err))
				}
				cancel()
			}
			if limits := c.Limits(); limits.Limit < 0 || limits.Remaining < 0 || limits.Pause > MaxRetryAfter {
				t.Errorf("the limits are %+v", limits)
			}
			c.Close()
			time.Sleep(time.Minute) // The server's goroutines end.
		})
	})
}
