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
	return Home{URL: "http://b.test", Keeps: true, Nodes: 3}
}

// A blob of 64 MiB is hot after five pulls, into however many ranges they are cut.
func TestRangesCountAsPartsOfPulls(t *testing.T) {
	for _, test := range []struct {
		wanted, encoding string
		redirects        int
		then             Decision
	}{
		{"", "identity", 5, DecidedHot},
		{"bytes=0-", "", 5 * 8, DecidedHot},
		{"bytes=8388608-", "identity", 5 * 8, DecidedHot},
		{"bytes=4194304-8388607", "", 0, DecidedRange}, // a slice of nginx
		{"bytes=1-4194304", "identity", 0, DecidedRange},
		{"bytes=8388609-", "", 0, DecidedRange},
		{"bytes=0-1", "", 0, DecidedRange},
		{"bytes=-100", "", 0, DecidedRange},
		{"bytes=0-4194304,8388608-", "", 0, DecidedRange},
		{"bytes=67108864-", "", 0, DecidedRange},
		{"lines=0-", "", 0, DecidedRange},
	} {
		r := &Redirects{Homes: elsewhere{}, Mode: RedirectAuto, Keys: village{}, Popularity: NewPopularity()}
		request := httptest.NewRequestWithContext(t.Context(), "GET", "/blob", nil)
		request.Header.Set("Range", test.wanted)
		request.Header.Set("Accept-Encoding", test.encoding)
		pull := Pull{Request: request, Digest: "sha256:1", Origin: proxies.Origin{Scheme: "http", Host: "a.test", SchemeKnown: true}}
		for i := range test.redirects + 1 {
			want := DecidedRedirect
			if i == test.redirects {
				want = test.then
			}
			if _, why, err := r.Target(pull, &proto.Blob{Size: 64 << 20}, time.Now()); err != nil || why != want {
				t.Errorf("%+v: request %d is decided as %s, %v", test, i, why, err)
			}
		}
	}
}

func (elsewhere) Neighbours() []string { return nil }

func (elsewhere) Offer(context.Context, string, Offer) bool { return true }
