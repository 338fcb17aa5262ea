package harbor

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/atollregistry/atoll/consensus/util/bounded"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

// Harbor hashes a password anew for each request that has it. So the client logs in once, as the web UI does, and gets the tokens
// for the registry protocol with that session. Robots and CLI secrets get no session, and send their password to the API and for
// each token. All of that goes to the address that the operator has given, wherever Harbor says that its token service is.

const (
	csrfHeader    = "X-Harbor-CSRF-Token"
	logoutTimeout = 5 * time.Second
)

// session is one login.
type session struct {
	// cookies is empty if Harbor gives this account no session.
	cookies []*http.Cookie
	// tokens are by repository. An empty one says that Harbor has given none.
	tokens *lru.Cache[string, string]
}

// logIn begins a session. If that fails, requests carry the password, and their answers say what is wrong.
func (c *Client) logIn(ctx context.Context) *session {
	s := &session{}
	s.tokens = bounded.Cache[string, string](maxListings)
	jar, _ := cookiejar.New(nil) // never fails
	first, err := c.knock(c.request(ctx, http.MethodGet, "/c/login"))
	if err != nil || first.Header.Get(csrfHeader) == "" {
		return s
	}
	jar.SetCookies(c.base, first.Cookies())

	form := url.Values{"principal": {c.user}, "password": {c.password}}.Encode()
	q := c.request(ctx, http.MethodPost, "/c/login")
	q.Body = io.NopCloser(strings.NewReader(form)) // Without GetBody, no redirect takes the password along.
	q.ContentLength = int64(len(form))
	q.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	q.Header.Set("Referer", c.base.String()+"/")
	q.Header.Set(csrfHeader, first.Header.Get(csrfHeader))
	for _, cookie := range jar.Cookies(c.base) {
		q.AddCookie(cookie)
	}
	if second, err := c.knock(q); err == nil && second.StatusCode == http.StatusOK && second.Request.Method == http.MethodPost {
		jar.SetCookies(c.base, second.Cookies())
		s.cookies = jar.Cookies(c.base)
	}
	return s
}

func (c *Client) logOut() {
	s := c.session.Load()
	if len(s.cookies) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), logoutTimeout)
	defer cancel()
	_, _ = c.knock(c.identify(s, c.request(ctx, http.MethodGet, "/c/log_out"))) // Otherwise it ends by itself.
}

// request returns one for a path without escapes.
func (c *Client) request(ctx context.Context, method, path string) *http.Request {
	address := *c.base
	address.Path += path
	return (&http.Request{Method: method, URL: &address, Header: http.Header{}}).WithContext(ctx)
}

// knock sends a request of whose answer only the status and the headers matter.
func (c *Client) knock(q *http.Request) (*http.Response, error) {
	response, err := c.outbound.Do(q)
	if err == nil {
		response.Body.Close()
	}
	return response, err
}

// identify gives a request the session's cookies, or else the password.
func (c *Client) identify(s *session, q *http.Request) *http.Request {
	for _, cookie := range s.cookies {
		q.AddCookie(cookie)
	}
	if len(s.cookies) == 0 {
		q.SetBasicAuth(c.user, c.password)
	}
	return q
}

var inRepository = regexp.MustCompile(`^/v2/(.+)/(?:manifests|blobs|referrers|tags)/[^/]+$`)

// Do sends a request with the login, and once more if its token or its session has ended.
func (c *Client) Do(q *http.Request) (*http.Response, error) {
	if !c.isOwn(q.URL) {
		return c.outbound.Do(q)
	}
	repository := ""
	if found := inRepository.FindStringSubmatch(q.URL.Path); found != nil {
		repository = found[1]
	}
	s := c.session.Load()
	response, err := c.send(s, repository, q)
	if err != nil || response.StatusCode != http.StatusUnauthorized || repository == "" && len(s.cookies) == 0 {
		return response, err
	}
	response.Body.Close()
	s.tokens.Remove(repository)
	return c.send(c.renew(q.Context(), s), repository, q)
}

// send gives a request about a repository a token, since the registry protocol takes no cookies there.
func (c *Client) send(s *session, repository string, q *http.Request) (*http.Response, error) {
	q = q.Clone(q.Context())
	if repository == "" {
		return c.outbound.Do(c.identify(s, q))
	}
	token, known := s.tokens.Get(repository)
	if !known {
		token = c.fetchToken(q.Context(), s, repository)
		s.tokens.Add(repository, token)
	}
	if token == "" {
		q.SetBasicAuth(c.user, c.password)
	} else {
		q.Header.Set("Authorization", "Bearer "+token)
	}
	return c.outbound.Do(q)
}

// fetchToken returns an empty token after any failure.
func (c *Client) fetchToken(ctx context.Context, s *session, repository string) string {
	q := c.request(ctx, http.MethodGet, "/service/token")
	q.URL.RawQuery = url.Values{"service": {"harbor-registry"}, "scope": {"repository:" + repository + ":pull"}}.Encode()
	response, err := c.outbound.Do(c.identify(s, q))
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	var answer struct{ Token string }
	_ = json.NewDecoder(io.LimitReader(response.Body, maxAnswerBytes)).Decode(&answer)
	return answer.Token
}

// renew returns a session that Harbor knows, which is the given one unless that has ended.
func (c *Client) renew(ctx context.Context, s *session) *session {
	c.renewing <- struct{}{}
	defer func() { <-c.renewing }()
	if len(s.cookies) > 0 && c.session.Load() == s {
		response, err := c.knock(c.identify(s, c.request(ctx, http.MethodGet, apiPath+"/users/current")))
		if err != nil || response.StatusCode != http.StatusOK {
			c.session.Store(c.logIn(ctx))
		}
	}
	return c.session.Load()
}

// projects lists them. To a session that has ended, Harbor shows the public ones without an error.
func (c *Client) projects(ctx context.Context) ([]project, error) {
	for range listTries {
		s := c.session.Load()
		projects, err := c.list[project](ctx, "/projects")
		if c.renew(ctx, s) == s {
			return projects, err
		}
		if accepted, err := c.accepts(ctx, c.user, c.password); !accepted {
			return nil, cmp.Or(err, c.wrongLogin())
		}
	}
	return nil, fmt.Errorf("%s ends each session before its projects are listed: check Harbor's Redis and its session timeout", c.base.Host)
}

// accepts asks a route that refuses a wrong password, and that unlike /users/current takes robots and CLI secrets.
func (c *Client) accepts(ctx context.Context, name, password string) (bool, error) {
	q := c.request(ctx, http.MethodGet, "/v2/")
	q.SetBasicAuth(name, password)
	switch response, err := c.knock(q); {
	case err != nil:
		return false, fmt.Errorf("%s: check the login of %s: %s", c.base.Host, name, outbound.Explain(err))
	case response.StatusCode == http.StatusOK, response.StatusCode == http.StatusUnauthorized:
		return response.StatusCode == http.StatusOK, nil
	default:
		return false, fmt.Errorf("%s: check the login of %s: it answers %s", c.base.Host, name, response.Status)
	}
}
