package nodetest

import (
	"errors"
	"net/http"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/keys"
	"github.com/atollregistry/atoll/gateway/redirect"
	"github.com/atollregistry/atoll/node/settings"
)

// signedURL has a member redirect the pull of a blob, and returns where to, without the host.
func (c *Cluster) signedURL(repository, digest string) (target string) {
	c.t.Helper()
	c.Eventually(FormTimeout, "a pull is redirected", func() error {
		for _, m := range c.Members {
			request, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, m.URL()+"/v2/"+repository+"/blobs/"+digest, nil)
			if err != nil {
				return err
			}
			request.Header.Set("Authorization", basicAuth("root", "password of root"))
			response, err := m.transport().RoundTrip(request)
			if err != nil {
				return err
			}
			response.Body.Close()
			if location, err := response.Location(); err == nil {
				target = location.RequestURI()
				return nil
			}
		}
		return errors.New("every member has answered itself")
	})
	return target
}

// TestKeysAreRotated: what was logged in, and the redirects that were given out, end on every node when the command
// returns, and everybody can log in again.
func TestKeysAreRotated(t *testing.T) { nettest.Run(t, testKeysAreRotated) }

func testKeysAreRotated(t *testing.T) {
	c := loggedIn(t, 3, func(cfg *settings.Config) {
		cfg.Registry.URL, cfg.Registry.Redirect = "http://"+cfg.Registry.Listen, string(redirect.RedirectAlways)
	})
	digest, err := c.PushBlob("app", Bytes(1, 1<<20), c.Members...)
	if err != nil {
		t.Fatal(err)
	}
	signed := c.signedURL("app", digest)
	c.addUser("ann", "password of ann")
	old := c.Members[0].token("ann", "registry:catalog:*")
	status := func(m *Member, header http.Header) int {
		t.Helper()
		response, _, err := m.Do(http.MethodGet, "/v2/", nil, header)
		if err != nil {
			t.Fatal(err)
		}
		return response.StatusCode
	}
	for _, m := range c.Members {
		if got := status(m, old); got != http.StatusOK {
			t.Fatalf("%s: the token does not count: %d", m.Config.Name, got)
		}
		m.wantStatus(http.StatusOK, http.MethodHead, signed, nil, nil)
	}
	rotated, err := c.Members[1].Call(t.Context(), keys.RotateKeys, api.None{})
	if err != nil || rotated.TokenKey < 2 {
		t.Fatalf("%+v, %v", rotated, err)
	}
	for _, m := range c.Members {
		m.wantStatus(http.StatusForbidden, http.MethodHead, signed, nil, nil)
	}
	for _, m := range c.Members {
		if got := status(m, old); got != http.StatusUnauthorized {
			t.Errorf("%s: the old token: %d", m.Config.Name, got)
		}
		if got := status(m, m.token("ann", "")); got != http.StatusOK {
			t.Errorf("%s: a new token: %d", m.Config.Name, got)
		}
	}
}
