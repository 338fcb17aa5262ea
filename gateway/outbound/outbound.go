// Package outbound connects to others: a Guard decides where to, and a Client speaks to another registry.
//
// The protocol is oras-go's. This package adds the bounds: no request stalls for ever, and none is repeated without end.
package outbound

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"oras.land/oras-go/v2/registry"
	"oras.land/oras-go/v2/registry/remote"
	"oras.land/oras-go/v2/registry/remote/auth"
	"oras.land/oras-go/v2/registry/remote/retry"
)

const (
	defaultStall   = 30 * time.Second
	idleTimeout    = time.Minute
	connectTimeout = 30 * time.Second
	maxIdle        = 32
	maxHeaderBytes = 64 << 10
	// minPause and maxPause bound the pause before a retry, whatever the registry asks for.
	minPause, maxPause = 100 * time.Millisecond, 10 * time.Second
	maxReferrerPages   = 100
)

// Agent is the User-Agent of imports, exports and mirrors. Another atoll does not answer it from its default upstream.
const Agent = "atoll"

// Config says how to reach a registry.
type Config struct {
	// URL is like https://registry.example.net. A path goes before /v2/.
	URL string
	// User and Password are the login there; empty for none.
	User, Password string
	// CA has certificates in PEM, which are trusted beside the system's: blobs often come from another host.
	CA string
	// Guard, if set, judges every request and connection, also those for tokens and after redirects.
	Guard *Guard
	// Stall is how long the registry may be silent; 30 s if zero.
	Stall time.Duration
	// Retries is how often a request is repeated after a stall, a broken connection, 429 or 5xx.
	Retries int
	// Agent is the User-Agent, if not the constant.
	Agent string
	// Dial, if set, makes all connections, as to a socket. No proxy is used then.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Client speaks to one registry, through the proxy that HTTPS_PROXY, HTTP_PROXY and NO_PROXY name. It is safe for concurrent use.
type Client struct {
	base      *url.URL
	auth      *auth.Client
	transport *transport
}

// New returns a Client, or what is wrong with cfg. It connects to nothing, and its errors quote no secret.
func New(cfg Config) (*Client, error) {
	base, err := parseURL(cfg.URL)
	if err != nil {
		return nil, err
	}
	if (cfg.User == "") != (cfg.Password == "") {
		return nil, errors.New("a login has a user and a password: give both, or neither")
	}
	roots, err := trusted(cfg.CA)
	if err != nil {
		return nil, err
	}
	t := &transport{guard: cfg.Guard, stall: cmp.Or(cfg.Stall, defaultStall)}
	dialer := &net.Dialer{Timeout: connectTimeout}
	if cfg.Guard != nil {
		if err := cfg.Guard.CheckURL(base); err != nil {
			return nil, err
		}
		dialer.ControlContext = cfg.Guard.Control
	}
	t.next = &http.Transport{ // HTTP/1.1: each blob has a connection, and a stalled one is not used again
		Proxy: http.ProxyFromEnvironment, DialContext: dialer.DialContext,
		TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots}, TLSHandshakeTimeout: connectTimeout,
		IdleConnTimeout: idleTimeout, MaxIdleConnsPerHost: maxIdle, MaxResponseHeaderBytes: maxHeaderBytes, DisableCompression: true,
	}
	if cfg.Dial != nil {
		t.next.Proxy, t.next.DialContext = nil, cfg.Dial
	}
	policy := &retry.GenericPolicy{Retryable: retryable, Backoff: retry.DefaultBackoff, MinWait: minPause, MaxWait: maxPause, MaxRetry: cfg.Retries}
	return &Client{base: base, transport: t, auth: &auth.Client{
		Client:     &http.Client{Transport: &retry.Transport{Base: t, Policy: func() retry.Policy { return policy }}},
		Header:     http.Header{"User-Agent": {cmp.Or(cfg.Agent, Agent)}},
		Credential: auth.StaticCredential(base.Host, auth.Credential{Username: cfg.User, Password: cfg.Password}),
		Cache:      &tokens{},
	}}, nil
}

func parseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" || strings.ContainsAny(text, " ?#"):
		return nil, errors.New("the URL is not valid: give one like https://registry.example.net")
	case u.User != nil:
		return nil, errors.New("the URL has a login in it, where others would see it: give user and password on their own")
	}
	u.Path = strings.TrimSuffix(strings.TrimRight(u.Path, "/"), "/v2")
	return u, nil
}

// CheckCA says what is wrong with authorities in PEM, which may be none.
func CheckCA(ca string) error {
	switch {
	case strings.Contains(ca, "PRIVATE KEY"): // also in a block that is damaged
		return errors.New("the CA has a private key, which must stay with you: give only the lines from BEGIN CERTIFICATE to END CERTIFICATE")
	case ca != "" && !x509.NewCertPool().AppendCertsFromPEM([]byte(ca)):
		return errors.New("the CA has no certificate: give one in PEM, from BEGIN CERTIFICATE to END CERTIFICATE")
	}
	return nil
}

// trusted returns the system's authorities and those in ca; nil stands for the system's.
func trusted(ca string) (*x509.CertPool, error) {
	if err := CheckCA(ca); err != nil || ca == "" {
		return nil, err
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	roots.AppendCertsFromPEM([]byte(ca))
	return roots, nil
}

// URL returns the registry's URL, without a slash at its end.
func (c *Client) URL() string { return c.base.String() }

// Registry returns the registry, for Ping and its list of repositories.
func (c *Client) Registry() *remote.Registry {
	r := &remote.Registry{}
	r.Client, r.Reference.Registry, r.PlainHTTP = c, c.base.Host, c.base.Scheme == "http"
	return r
}

// Repository returns one of its repositories. The caller has checked the name.
func (c *Client) Repository(name string) *remote.Repository {
	return &remote.Repository{
		Client: c, Reference: registry.Reference{Registry: c.base.Host, Repository: name}, PlainHTTP: c.base.Scheme == "http",
		ReferrerListMaxPages: maxReferrerPages, SkipReferrersGC: true,
	}
}

// Do sends a request, and logs in if it is asked to.
func (c *Client) Do(r *http.Request) (*http.Response, error) {
	if c.base.Path != "" && r.URL.Host == c.base.Host && strings.HasPrefix(r.URL.Path, "/v2/") && !strings.HasPrefix(r.URL.Path, c.base.Path+"/v2/") {
		r = r.Clone(r.Context())
		r.URL.Path = c.base.Path + r.URL.Path
	}
	return c.auth.Do(r)
}

// Close closes the connections that are not in use.
func (c *Client) Close() { c.transport.next.CloseIdleConnections() }
