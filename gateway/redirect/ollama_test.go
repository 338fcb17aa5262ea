package redirect

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/listener/proxies"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

type fixedKeys struct {
	keys []*proto.SigningKey
}

func (f fixedKeys) SigningKeys() ([]*proto.SigningKey, error) { return f.keys, nil }
func (fixedKeys) CatchUpForContent(context.Context) error     { return nil }

func TestLocationLastsAsLongAsTheSizeNeeds(t *testing.T) {
	r, now := &Redirects{Life: 10 * time.Minute, Keys: fixedKeys{[]*proto.SigningKey{{Id: 1}}}}, time.Unix(1e9, 0)
	p := Pull{Request: httptest.NewRequest(http.MethodGet, "/", nil), Path: "/v2/app/blobs/d", Origin: proxies.Origin{Prefix: "/registry"}}
	p.Request.Header.Set("User-Agent", "ollama/0.12.0 (amd64 linux) Go/go1.24.0")
	for size, want := range map[uint64]time.Duration{0: 0, 900 << 20: time.Hour, 1 << 63: 24 * time.Hour} {
		location, err := r.Location(p, size, now)
		to, _ := url.Parse(location)
		if err != nil || to.Path != "/registry/v2/app/blobs/d" || to.Query().Get(ParamExpires) != strconv.FormatInt(now.Add(r.Life+want).Unix(), 10) {
			t.Errorf("%d bytes: %q, %v; want %s more than a redirect", size, location, err, want)
		}
	}
	r.Keys = fixedKeys{}
	if _, err := r.Location(p, 1, now); !errors.Is(err, metadata.ErrUnavailable) {
		t.Errorf("without a key: %v", err)
	}
}
