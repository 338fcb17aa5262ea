package outbound

import (
	"fmt"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
)

func TestCAWithAKeyIsRefused(t *testing.T) {
	r := registrytest.New(t, registrytest.Options{TLS: true})
	const key = "-----BEGIN EC PRIVATE KEY-----\nc2VjcmV0\n-----END EC PRIVATE KEY-----\n"
	for ca, want := range map[string]string{r.CA: "<nil>", key + r.CA: "has a private key", r.CA + key[:40]: "has a private key", "c2VjcmV0": "no certificate"} {
		_, err := New(Config{URL: r.URL, CA: ca})
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "c2VjcmV0") {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
