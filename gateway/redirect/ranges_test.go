package redirect

import (
	"context"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/listener/proxies"
	"github.com/atollregistry/atoll/proto"
)

// elsewhere is a cluster of three nodes in which another node is the home of every blob.
type elsewhere struct{}

func (elsewhere) Home(string, []*proto.Extent) Home {
	return Home{URL: "http://b.test", Keeps: true}
}

func TestOnlyChunksOfDownloadsAreRedirected(t *testing.T) {
	for wanted, want := range map[string]Decision{
		"":                         DecidedRedirect,
		"bytes=0-":                 DecidedRedirect,
		"bytes=8388608-":           DecidedRedirect,
		"bytes=4194304-8388607":    DecidedRange, // a slice of nginx
		"bytes=1-4194304":          DecidedRange,
		"bytes=8388609-":           DecidedRange,
		"bytes=0-1":                DecidedRange,
		"bytes=-100":               DecidedRange,
		"bytes=0-4194304,8388608-": DecidedRange,
		"bytes=67108864-":          DecidedRange,
		"lines=0-":                 DecidedRange,
	} {
		r := &Redirects{Homes: elsewhere{}, Mode: RedirectAuto, Keys: village{}}
		request := httptest.NewRequestWithContext(t.Context(), "GET", "/blob", nil)
		request.Header.Set("Range", wanted)
		origin := proxies.Origin{Scheme: "http", Host: "a.test", SchemeKnown: true}
		pull := Pull{Request: request, Digest: "sha256:1", Origin: origin}
		if _, why, err := r.Target(pull, &proto.Blob{Size: 64 << 20}, time.Now()); err != nil || why != want {
			t.Errorf("the range %q is decided as %s, want %s: %v", wanted, why, want, err)
		}
	}
}

func (elsewhere) Neighbours() []string { return nil }

func (elsewhere) Offer(context.Context, string, Offer) bool { return true }
