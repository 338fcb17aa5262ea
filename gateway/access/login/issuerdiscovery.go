package login

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"
	"golang.org/x/oauth2"
	"golang.org/x/time/rate"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
)

// go-jose passes over larger RSA keys as if their type were unknown, and its own bound of 4096 bits is below what issuers
// may use. The setting holds for the whole program, so also for the keys of workloads' issuers.
func init() { jose.MaxRSAModulusBits = 16384 }

// provider is what an issuer says of itself in its discovery document.
type provider struct {
	*oidc.Provider
	verifier *oidc.IDTokenVerifier
	// endpoint is where people log in, and keys the URL of the issuer's public keys.
	endpoint oauth2.Endpoint
	keys     string
	// logout is where people log out; empty if the issuer does not say.
	logout string
}

// connect returns what the issuer says of itself. The first call asks for it; after a failure the next attempt waits.
func (i *issuer) connect(ctx context.Context) (*provider, error) {
	i.mu.Lock()
	known, failure := i.provider, i.failure
	early := i.now().Before(i.retryAt)
	i.mu.Unlock()
	switch {
	case known != nil:
		return known, nil
	case early:
		return nil, failure
	}
	answer := i.open.DoChan("", func() (any, error) {
		// The result is shared by all who wait, and fetches keys later on. The client has a time-out.
		lasting := oidc.ClientContext(context.Background(), i.client)
		var found *provider
		err := loop.Try(loop.Optional(lasting, i.reportPanic), func(context.Context) (err error) {
			found, err = i.discover(lasting)
			return err
		})
		i.mu.Lock()
		defer i.mu.Unlock()
		if err != nil {
			i.failure = i.unavailable(err)
			i.retryAt = i.now().Add(IssuerPause)
			return nil, i.failure
		}
		if i.provider = found; i.failure != nil {
			i.Health.set(nil) // What looked like a mistake may have been a proxy without its server.
		}
		return found, nil
	})
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case result := <-answer:
		found, _ := result.Val.(*provider)
		return found, result.Err
	}
}

func (i *issuer) reportPanic(cause *loop.Panic) {
	i.log.Error().Err(cause).Bytes("stack", cause.Stack).Msg("a panic has ended the discovery of an issuer")
	i.Health.set(cause)
}

// unavailable returns the error for an issuer that could not be used. If the settings are to blame, it says so: trying again does
// not help then.
func (i *issuer) unavailable(cause error) error {
	wrong := mistakeIn(cause)
	if wrong == nil {
		return fmt.Errorf("ask issuer %s: %w: %w", i.URL, ErrIssuerUnavailable, cause)
	}
	i.Health.set(wrong)
	return refusal.New(fmt.Errorf("ask issuer %s: %w: %w", i.URL, ErrIssuerUnavailable, wrong), wrong.public, nil)
}

// discover asks the issuer for its discovery document.
func (i *issuer) discover(ctx context.Context) (*provider, error) {
	var document struct {
		oidc.ProviderConfig
		Methods []string `json:"token_endpoint_auth_methods_supported"`
		Logout  string   `json:"end_session_endpoint"`
	}
	address := strings.TrimRight(i.URL, "/") + "/.well-known/openid-configuration"
	err := i.fetch(ctx, address, &document)
	if err == nil && (document.IssuerURL == "" || document.JWKSURL == "") {
		err = otherAnswer{text: address + " names no issuer or no keys", own: true}
	}
	switch other, isOther := errors.AsType[otherAnswer](err); {
	case isOther:
		wrong := mistakef("it has no OpenID Connect discovery document, since %v: correct the issuer's URL in auth.issuers", err)
		wrong.doubtful = !other.own
		return nil, wrong
	case err != nil:
		return nil, err
	case document.IssuerURL != i.URL:
		return nil, mistakef("it calls itself %.200q: write exactly that as the issuer in auth.issuers", document.IssuerURL)
	}
	found := document.NewProvider(ctx)
	p := &provider{Provider: found, endpoint: found.Endpoint(), keys: document.JWKSURL, logout: document.Logout}
	// A code can be used once, so there is no second try with the other style. Without the list, Basic is what must work (OpenID Connect
	// Discovery, section 3).
	p.endpoint.AuthStyle = oauth2.AuthStyleInParams
	if i.ClientSecretFile != "" && (len(document.Methods) == 0 || slices.Contains(document.Methods, "client_secret_basic")) {
		p.endpoint.AuthStyle = oauth2.AuthStyleInHeader
	}
	p.verifier = oidc.NewVerifier(i.URL, reportingKeys{oidc.NewRemoteKeySet(ctx, p.keys)}, &oidc.Config{
		SkipClientIDCheck: true, SupportedSigningAlgs: issuerAlgorithms, SkipExpiryCheck: true, // both are checked here, expiry on each use
	})
	return p, nil
}

// otherAnswer is the answer of a server that works, but does not have what was asked for.
type otherAnswer struct {
	text string
	// own says that it is in JSON, and so the issuer's own. A proxy that has lost its server answers with a page or with plain text.
	own bool
}

func (a otherAnswer) Error() string { return a.text }

// isOutage reports whether a status says that the same request may work later.
func isOutage(status int) bool {
	return status >= http.StatusInternalServerError || status == http.StatusTooManyRequests || status == http.StatusRequestTimeout
}

// fetch reads a document in JSON from the issuer.
func (i *issuer) fetch(ctx context.Context, address string, into any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	response, err := i.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	status := response.StatusCode
	answer := fmt.Sprintf("%s answers %d %s", address, status, http.StatusText(status))
	switch {
	case err != nil:
		return fmt.Errorf("read %s: %w", address, err)
	case isOutage(status):
		return errors.New(answer)
	case status != http.StatusOK:
		return otherAnswer{text: answer, own: status == http.StatusNotFound && json.Valid(body)}
	case json.Unmarshal(body, into) != nil:
		return otherAnswer{text: address + " answers with something other than the expected JSON"}
	}
	return nil
}

// reportingKeys passes the error of fetching keys through the context, since the verifier does not wrap it.
type reportingKeys struct{ oidc.KeySet }

type keysErrorKey struct{}

// VerifySignature implements oidc.KeySet.
func (k reportingKeys) VerifySignature(ctx context.Context, token string) ([]byte, error) {
	payload, err := k.KeySet.VerifySignature(ctx, token)
	if into, asked := ctx.Value(keysErrorKey{}).(*error); asked {
		*into = err
	}
	return payload, err
}

// newIssuerClient returns a client for requests to an issuer, perSecond of them and burst at once.
func newIssuerClient(cfg Issuer, perSecond float64, burst int) *http.Client {
	next := cfg.CA.Transport(cfg.Roots, cfg.Network.Within(issuerTimeout))
	transport := &boundedTransport{rate: rate.NewLimiter(rate.Limit(perSecond), burst), next: next, health: cfg.Health}
	return &http.Client{Timeout: issuerTimeout, Transport: transport}
}

// boundedTransport limits the rate of requests to an issuer and the size of its responses.
type boundedTransport struct {
	rate   *rate.Limiter
	next   http.RoundTripper
	health *IssuerHealth
}

// RoundTrip implements http.RoundTripper.
func (t *boundedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if !t.rate.Allow() {
		return nil, fmt.Errorf("%w: request limit reached", ErrIssuerUnavailable)
	}
	response, err := t.next.RoundTrip(r)
	t.health.note(r, response, err)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrIssuerUnavailable, err)
	}
	response.Body = struct {
		io.Reader
		io.Closer
	}{io.LimitReader(response.Body, maxIssuerBytes), response.Body}
	return response, nil
}

// CloseIdleConnections is what http.Client.CloseIdleConnections calls.
func (t *boundedTransport) CloseIdleConnections() {
	(&http.Client{Transport: t.next}).CloseIdleConnections()
}
