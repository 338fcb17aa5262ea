// Package outbound connects to others: a Guard decides where to, and a Client speaks to another registry.
//
// The protocol is oras-go's. This package logs in, puts up with the habits of real registries, and adds the bounds: no request stalls
// for ever, and none is repeated without end.
package outbound

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"oras.land/oras-go/v2/registry"
	"oras.land/oras-go/v2/registry/remote"
	"oras.land/oras-go/v2/registry/remote/auth"
	"oras.land/oras-go/v2/registry/remote/retry"

	"github.com/atollregistry/atoll/consensus/util/dial"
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

// Role says what another registry is to this cluster. The zero value is for a registry that follows the specification, as atoll does.
type Role int

// The roles. A Client waits for a source or a target for as long as its Retry-After asks; a cache has clients that can't wait.
const (
	// Upstream is the registry behind a cache.
	Upstream Role = iota + 1
	// Source is what an import or a mirror reads.
	Source
	// Target is what a mirror writes to. All its tokens are asked for with the right to push, since Quay creates repositories that way.
	Target
)

// Config says how to reach a registry.
type Config struct {
	// URL is like https://registry.example.net. A path goes before /v2/.
	URL string
	// Role decides which of its habits are put up with.
	Role Role
	// User and Password are the login there; empty for none.
	User, Password string
	// ReadPassword, if set, takes the place of Password. It is called whenever the password is sent.
	ReadPassword func() (string, error)
	// PublicOnly keeps the login from repositories that an anonymous client can't read.
	PublicOnly bool
	// TokenService, if set, is the only URL that gets the password, whatever the registry's challenges ask for.
	TokenService string
	// CA has certificates in PEM, which are trusted beside the system's: blobs often come from another host.
	CA string
	// OnlyCA says that the system's are not trusted if CA has any.
	OnlyCA bool
	// Guard, if set, judges every request and connection, also those for tokens and after redirects.
	Guard *Guard
	// Stall is how long the registry may be silent; 30 s if zero.
	Stall time.Duration
	// Retries is how often a request is repeated after a stall, a broken connection, 429 or 5xx.
	Retries int
	// OnPause, if set, is called when a source or a target asks for a pause. Requests that are refused meanwhile cause no further call.
	OnPause func(time.Duration)
	// Paces, if set, shares the pace of requests in the background with the node's other clients of that registry.
	Paces *Paces
	// Bandwidth, if set, bounds all blobs together.
	Bandwidth *Bandwidth
	// Agent is the User-Agent, if not the constant.
	Agent string
	// Dial, if set, makes all connections, as to a socket. No proxy is used then.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Address, if valid, is where the URL's host is reached, without DNS or a proxy. Other hosts and ports are reached as usual.
	Address netip.Addr
	// OnResponse, if set, sees each answer, also redirects and those of token services. It must not read the body.
	OnResponse func(*http.Response)
}

// Client speaks to one registry, through the proxy that HTTPS_PROXY, HTTP_PROXY and NO_PROXY name. It is safe for concurrent use.
type Client struct {
	base      *url.URL
	role      Role
	login     *login
	transport *transport
	bandwidth *Bandwidth
	public    *publicCheck
	// hasReferrers says that the registry has answered the referrers API, so that a refusal of it is meant as one.
	hasReferrers atomic.Bool
	// deniesReferrers says that it has answered that API with 401 or 403 instead.
	deniesReferrers atomic.Bool
}

// New returns a Client, or what is wrong with cfg. It connects to nothing, and its errors quote no secret.
func New(cfg Config) (*Client, error) {
	base, err := parseURL(cfg.URL)
	if err != nil {
		return nil, err
	}
	if (cfg.User == "") != (cfg.Password == "" && cfg.ReadPassword == nil) {
		return nil, errors.New("a login has a user and a password: give both, or neither")
	}
	roots, err := trusted(cfg.CA, cfg.OnlyCA)
	if err != nil {
		return nil, err
	}
	t := &transport{guard: cfg.Guard, stall: cmp.Or(cfg.Stall, defaultStall), waits: cfg.Role == Source || cfg.Role == Target, onPause: cfg.OnPause}
	t.onResponse = cfg.OnResponse
	t.role = cfg.Role
	paces, host := cmp.Or(cfg.Paces, &Paces{}), strings.ToLower(HostPort(base))
	sharedPace, _ := paces.byHost.LoadOrStore(host, &pace{})
	sharedQuota, _ := paces.quotas.LoadOrStore(host+" "+cfg.User, &quota{})
	t.pace, t.quota = sharedPace.(*pace), sharedQuota.(*quota)
	if cfg.Role == Upstream {
		t.quota.hasClients.Store(true)
	}
	connect := dial.Within(connectTimeout)
	var network dial.Network
	if cfg.Guard != nil {
		if err := cfg.Guard.CheckURL(base); err != nil {
			return nil, err
		}
		connect = cfg.Guard.Dialer(connectTimeout)
		network = cfg.Guard.Network
	}
	t.next = &http.Transport{ // HTTP/1.1: each blob has a connection, and a stalled one is not used again
		Proxy: http.ProxyFromEnvironment, OnProxyConnectResponse: checkTunnel, DialContext: connect,
		TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots}, TLSHandshakeTimeout: connectTimeout,
		IdleConnTimeout: idleTimeout, MaxIdleConnsPerHost: maxIdle, MaxResponseHeaderBytes: maxHeaderBytes, DisableCompression: true,
	}
	if cfg.Address.IsValid() {
		t.pin(base, cfg.Address)
	}
	if cfg.Dial != nil {
		t.next.Proxy, t.next.DialContext = nil, cfg.Dial
	}
	policy := &retry.GenericPolicy{Retryable: retryable, Backoff: retry.DefaultBackoff, MinWait: minPause, MaxWait: maxPause, MaxRetry: cfg.Retries}
	var sending http.RoundTripper = t
	if cfg.Role == Upstream {
		sending = patient{t}
	}
	password := cfg.ReadPassword
	if password == nil {
		password = func() (string, error) { return cfg.Password, nil }
	}
	public, err := newPublicCheck(cfg)
	if err != nil {
		return nil, err
	}
	return &Client{base: base, role: cfg.Role, transport: t, bandwidth: cfg.Bandwidth, public: public, login: &login{
		base: base, network: network, transport: t, retrying: &retry.Transport{Base: sending, Policy: func() retry.Policy { return policy }},
		agent: cmp.Or(cfg.Agent, Agent), user: cfg.User, password: password, sparesLogins: cfg.Role == Upstream, tokenService: cfg.TokenService,
	}}, nil
}

// NewHTTPClient returns a client with the CA, the guard and the patience of cfg, for a server that is asked in another protocol.
// It follows no redirects.
func NewHTTPClient(cfg Config) (*http.Client, error) {
	c, err := New(cfg)
	if err != nil {
		return nil, err
	}
	c.transport.next.ResponseHeaderTimeout = 2 * c.transport.stall
	return &http.Client{Transport: c.transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}, nil
}

// CloseIdleConnections is for http.Client.
func (t *transport) CloseIdleConnections() { t.next.CloseIdleConnections() }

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

// trusted returns the authorities in ca, with the system's unless isAlone; nil stands for the system's.
func trusted(ca string, isAlone bool) (*x509.CertPool, error) {
	if err := CheckCA(ca); err != nil || ca == "" {
		return nil, err
	}
	roots, err := x509.SystemCertPool()
	if err != nil || isAlone {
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
	if answer, err := c.public.check(r, c.routeOf(r)); answer != nil || err != nil {
		return answer, err
	}
	r = r.WithContext(r.Context())
	r.Body = c.bandwidth.Limit(r.Context(), r.Body)
	response, err := c.send(r)
	if err == nil {
		response, err = c.tolerate(r, response)
	}
	if err != nil {
		return nil, err
	}
	if c.routeOf(r).kind == "blobs" {
		response.Body = c.bandwidth.Limit(r.Context(), response.Body)
	}
	return c.blameAnswer(r, response)
}

// send is Do for the answer as the registry gives it.
func (c *Client) send(r *http.Request) (*http.Response, error) {
	if err := c.AwaitTurn(r.Context()); err != nil { // Not later: clients wait for a token that is being fetched.
		return nil, err
	}
	if to := c.routeOf(r); r.Method == http.MethodGet && to.kind == "manifests" {
		release, err := c.bookPull(r.Context(), to.repository, path.Base(r.URL.Path))
		if err != nil {
			return nil, err
		}
		defer release()
	}
	scopes := auth.GetAllScopesForHost(r.Context(), c.base.Host)
	if to := c.routeOf(r); c.role == Target && to.repository != "" {
		scopes = auth.CleanScopes(append(scopes, auth.ScopeRepository(to.repository, auth.ActionPull, auth.ActionPush)))
		if to.kind == "blobs/uploads" { // oras-go copies the token of an upload's first request, which may have ended since.
			r = r.Clone(r.Context())
			r.Header.Del("Authorization")
		}
	}
	return c.login.do(r, scopes)
}

// SetPassword gives a request the login itself, if there is one. That is for routes outside the registry protocol.
func (c *Client) SetPassword(r *http.Request) error {
	authorization, err := c.login.basicHeader()
	if err == nil && authorization != "" {
		r.Header.Set("Authorization", authorization)
	}
	return err
}

// Caveat returns what a copy from this registry may have missed without a fault; empty for nothing.
func (c *Client) Caveat() string {
	if c.role != Source || !c.deniesReferrers.Load() || c.hasReferrers.Load() {
		return ""
	}
	return c.base.Host + " denies the referrers API, so only signatures with a tag are copied: if it has that API, check the login and its proxy"
}

// SendsPassword reports whether the registry wants the password with each request, and not a token.
func (c *Client) SendsPassword() bool { return c.login.basic.Load() }

// IsHarbor reports whether the registry has asked for a login as Harbor does.
func (c *Client) IsHarbor() bool { return c.login.harbor.Load() }

// Close closes the connections that are not in use.
func (c *Client) Close() {
	c.transport.next.CloseIdleConnections()
	if c.public != nil {
		c.public.anonymous.Close()
	}
}
