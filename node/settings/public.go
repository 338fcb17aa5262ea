package settings

import (
	"fmt"
	"net/url"

	"github.com/atollregistry/atoll/gateway/listener/proxies"
)

// Public parses PublicURL; nil without one.
func (c *RegistryConfig) Public() (*url.URL, error) {
	if c.PublicURL == "" {
		return nil, nil
	}
	u, err := proxies.ParsePublic(c.PublicURL)
	switch {
	case err != nil:
		return nil, fmt.Errorf("registry.public-url: %w", err)
	case u.Scheme == "http" && !c.PlainHTTP:
		return nil, fmt.Errorf("registry.public-url: %q is plain HTTP, but this node speaks TLS: write https, or set registry.plain-http if clients are to do without TLS", c.PublicURL)
	}
	return u, nil
}
