package outbound

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"

	"oras.land/oras-go/v2/registry/remote/auth"

	"github.com/atollregistry/atoll/consensus/util/dial"
)

// oras-go's own client for logins keeps tokens beyond their life, with no setting for that. So this package answers
// challenges itself. The password goes only to the registry and to the token service that the registry names, and a
// token only to the registry.

const maxRedirects = 10

// login sends requests to one registry, and answers its challenges.
type login struct {
	network dial.Network
	base    *url.URL
	// transport makes single requests, and retrying repeats them.
	transport   *transport
	retrying    http.RoundTripper
	agent, user string
	password    func() (string, error)
	// tokenService is Config.TokenService.
	tokenService string

	// basic says that the registry has asked for the password itself.
	basic atomic.Bool
	// harbor says that it has challenged as Harbor does.
	harbor atomic.Bool
	tokens tokens
	// sparesLogins says that a refusal of the password is remembered for refusalLife.
	sparesLogins bool
	refusal      atomic.Pointer[refusal]
}

// do sends a request, and once more if a new token or the password may help. scopes are what the request needs.
func (l *login) do(r *http.Request, scopes []string) (*http.Response, error) {
	if r.Header.Get("Authorization") != "" || !sameOrigin(r.URL, l.base) {
		return l.send(r, "")
	}
	slot := l.tokens.slot(scopes)
	renew := func(old *token, asked challenge) (*token, error) {
		return slot.renew(r.Context(), old, asked, func() (*token, error) { return l.fetchToken(r.Context(), asked, scopes) })
	}
	sent, err := slot.token.Load(), error(nil)
	if sent != nil && sent.hasEnded() { // Not every request without a token is challenged: some get less instead.
		if sent, err = renew(sent, sent.challenge); err != nil {
			return nil, err
		}
	}
	authorization := sent.header()
	if authorization == "" && l.basic.Load() {
		if authorization, err = l.basicHeader(); err != nil {
			return nil, err
		}
	}
	response, err := l.send(r, authorization)
	if err != nil || !sameOrigin(response.Request.URL, l.base) {
		return response, err
	}
	asked := challengeOf(response)
	if asked.scheme != "" && l.tokenService != "" {
		asked.scheme, asked.realm, asked.scope = "bearer", l.tokenService, "" // Whoever asks does not choose the token's rights either.
	}
	if asked.service == "harbor-registry" {
		l.harbor.Store(true)
	}
	if status := response.StatusCode; sent != nil && (status == http.StatusBadRequest || status == http.StatusForbidden) && canRepeat(r) {
		asked = sent.challenge // Amazon's registries answer so to a token that has ended.
	}
	switch {
	case asked.scheme == "bearer":
		response.Body.Close()
		fresh, err := renew(sent, asked)
		if err != nil {
			return nil, err
		}
		return l.repeat(r, fresh.header())
	case asked.scheme == "basic" && l.user == "":
		response.Body.Close()
		return nil, auth.ErrBasicCredentialNotFound
	case asked.scheme == "basic":
		basic, err := l.basicHeader()
		if err == nil && basic == authorization {
			break
		}
		if response.Body.Close(); err != nil {
			return nil, err
		}
		l.basic.Store(true)
		return l.repeat(r, basic)
	}
	return response, nil
}

// basicHeader returns the value of Authorization that has the password; empty without a login.
func (l *login) basicHeader() (string, error) {
	if l.user == "" {
		return "", nil
	}
	password, err := l.password()
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(l.user+":"+password)), err
}

func canRepeat(r *http.Request) bool {
	return r.Body == nil || r.Body == http.NoBody || r.GetBody != nil
}

// repeat sends a request whose body may have been read.
func (l *login) repeat(r *http.Request, authorization string) (_ *http.Response, err error) {
	if !canRepeat(r) {
		return nil, fmt.Errorf("%s asked for a login in the middle of an upload", r.URL.Host)
	}
	if r = r.Clone(r.Context()); r.GetBody != nil {
		if r.Body, err = r.GetBody(); err != nil {
			return nil, err
		}
	}
	return l.send(r, authorization)
}

func (l *login) send(r *http.Request, authorization string) (*http.Response, error) {
	return l.follow(r, authorization, func(*http.Request) error { return nil })
}

// follow sends a request, and follows the redirects that allow has no error for.
func (l *login) follow(r *http.Request, authorization string, allow func(next *http.Request) error) (*http.Response, error) {
	r = r.Clone(r.Context())
	if r.Header.Set("User-Agent", l.agent); authorization != "" {
		r.Header.Set("Authorization", authorization)
	}
	left := false
	client := &http.Client{Transport: l.retrying, CheckRedirect: func(next *http.Request, earlier []*http.Request) error {
		if len(earlier) >= maxRedirects {
			return errors.New("it redirects without end")
		}
		// net/http keeps it for another port, for subdomains, and for a way back.
		if left = left || !sameOrigin(next.URL, r.URL); left {
			next.Header.Del("Authorization")
			next.Header.Del("Cookie")
		}
		return allow(next)
	}}
	response, err := client.Do(r)
	return response, l.transport.blameRequest(r.URL, err)
}

func sameOrigin(a, b *url.URL) bool {
	return a.Scheme == b.Scheme && strings.EqualFold(HostPort(a), HostPort(b))
}

// challenge is how a registry wants to be logged in to. Its scheme is "bearer", "basic", or empty.
type challenge struct{ scheme, realm, service, scope string }

var (
	challengeScheme    = regexp.MustCompile(`(?i)(?:^|,)\s*(bearer|basic)(?:\s|$)`)
	challengeParameter = regexp.MustCompile(`^[\s,]*([\w-]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^\s,]*))`)
	quotedPair         = regexp.MustCompile(`\\(.)`)
)

// challengeOf reads the challenges of a 401, of which it prefers the one for tokens.
func challengeOf(response *http.Response) (found challenge) {
	if response.StatusCode != http.StatusUnauthorized {
		return challenge{}
	}
	rest := strings.Join(response.Header.Values("Www-Authenticate"), ",")
	for found.scheme != "bearer" {
		at := challengeScheme.FindStringSubmatchIndex(rest)
		if at == nil {
			break
		}
		found.scheme, rest = strings.ToLower(rest[at[2]:at[3]]), rest[at[1]:]
		values := map[string]string{}
		for p := challengeParameter.FindStringSubmatch(rest); p != nil; p = challengeParameter.FindStringSubmatch(rest) {
			values[strings.ToLower(p[1])], rest = cmp.Or(quotedPair.ReplaceAllString(p[2], "$1"), p[3]), rest[len(p[0]):]
		}
		found.realm, found.service, found.scope = values["realm"], values["service"], values["scope"]
	}
	return found
}
