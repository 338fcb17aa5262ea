package outbound

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// answering returns a Dial that leads to a server in memory, which answers each request with the bytes that answer returns.
func answering(answer func(*http.Request) string) func(context.Context, string, string) (net.Conn, error) {
	return func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go func() {
			defer far.Close()
			if request, err := http.ReadRequest(bufio.NewReader(far)); err == nil {
				_, _ = io.WriteString(far, answer(request))
			}
		}()
		return near, nil
	}
}

func TestBackgroundLeavesHalfOfAQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var left atomic.Int64
		left.Store(100)
		c, err := New(Config{URL: "http://hub.invalid", Role: Upstream, Dial: answering(func(r *http.Request) string {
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
		c, err := New(Config{URL: "http://hub.invalid", Role: Upstream, Dial: answering(func(*http.Request) string {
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

// FuzzAnswers gives every kind of request the same answer, in the background of a cache.
func FuzzAnswers(f *testing.F) {
	for _, header := range []string{
		"Ratelimit-Remaining: -1", "Ratelimit-Remaining: 0\r\nRatelimit-Limit: -9223372036854775808;w=0", "Ratelimit-Remaining: 0\r\nRatelimit-Limit: 1;w=4294967295",
		"Retry-After: 99999999999", `Www-Authenticate: Bearer realm="http://hub.invalid/token",scope=",`, "Link: <?last=>; rel=next", "Location: //",
		"Content-Range: bytes 5-1/0", "Docker-Content-Digest: sha256:", "Content-Type: ;",
	} {
		for _, status := range []uint16{200, 206, 307, 401, 429} {
			f.Add(status, header, `{"token":"t","expires_in":-1,"tags":[""],"manifests":[{"size":-1}],"errors":[null]}`)
		}
	}
	f.Fuzz(func(t *testing.T, status uint16, header, body string) {
		synctest.Test(t, func(t *testing.T) {
			c, err := New(Config{URL: "http://hub.invalid", Role: Upstream, Dial: answering(func(*http.Request) string {
				time.Sleep(time.Second)
				return fmt.Sprintf("HTTP/1.1 %d X\r\nConnection: close\r\n%s\r\n\r\n%s", status, header, body)
			})})
			if err != nil {
				t.Fatal(err)
			}
			digest := "sha256:" + strings.Repeat("0", 64)
			for _, path := range []string{"manifests/1", "manifests/2", "blobs/" + digest, "referrers/" + digest, "tags/list"} {
				for _, method := range []string{http.MethodHead, http.MethodGet} {
					ctx, cancel := context.WithTimeout(InBackground(t.Context()), time.Minute)
					request, _ := http.NewRequestWithContext(ctx, method, c.URL()+"/v2/app/"+path, nil)
					if response, err := c.Do(request); err == nil {
						response.Body.Close()
					} else if text := Explain(err); text == "" || strings.Contains(text, "\n") {
						t.Errorf("%s %s is explained as %q", method, path, text)
					}
					cancel()
				}
			}
			if limits := c.Limits(); limits.Limit < 0 || limits.Remaining < 0 || limits.Pause > MaxRetryAfter {
				t.Errorf("the limits are %+v", limits)
			}
			c.Close()
			time.Sleep(time.Minute) // The server's goroutines end.
		})
	})
}
