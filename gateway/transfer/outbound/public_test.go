package outbound

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
)

// A repository that was public may have become private, so a rate limit on the question is no reason to use the login.
func TestLoginWhileAnonymousPullsAreLimited(t *testing.T) {
	for listing, wanted := range map[string]int{"200": 200, "403": 403, "429": 429} {
		synctest.Test(t, func(t *testing.T) {
			var isLimited atomic.Bool
			hub := registrytest.Answering(func(r *http.Request) string {
				status := "200"
				switch {
				case r.Header.Get("Authorization") != "", !isLimited.Load():
				case strings.HasSuffix(r.URL.Path, "/tags/list"):
					status = listing
				default:
					status = "429"
				}
				return "HTTP/1.1 " + status + " X\r\nConnection: close\r\n\r\n{}"
			})
			c, err := New(Config{URL: "http://hub.invalid", Role: Upstream, User: "me", Password: "secret", PublicOnly: true, Dial: hub})
			if err != nil {
				t.Fatal(err)
			}
			check := func() int {
				request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, c.URL()+"/v2/app/manifests/1", nil)
				refusal, err := c.public.check(request, c.routeOf(request))
				switch {
				case err != nil:
					return Status(err)
				case refusal != nil:
					defer refusal.Body.Close()
					return refusal.StatusCode
				}
				return http.StatusOK
			}
			if got := check(); got != http.StatusOK {
				t.Fatalf("a public repository gets %d", got)
			}
			isLimited.Store(true)
			if got := check(); got != wanted {
				t.Errorf("with %s for the list of tags, the check gives %d instead of %d", listing, got, wanted)
			}
		})
	}
}
