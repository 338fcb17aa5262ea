package outbound

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"oras.land/oras-go/v2/registry/remote/auth"
	"oras.land/oras-go/v2/registry/remote/errcode"
)

const (
	// maxTokens bounds the tokens that a Client keeps. There is one for each repository that anybody has asked for.
	maxTokens = 4096
	// maxAnswerBytes bounds the answer of a token service, and an error's body.
	maxAnswerBytes = 128 << 10
	// defaultTokenLife is the protocol's. Tokens that claim more than maxTokenLife are renewed all the same.
	defaultTokenLife, maxTokenLife = time.Minute, 24 * time.Hour
	// refusalLife is how long a cache does not send a password again that a token service has refused.
	refusalLife = 30 * time.Second
)

var errNoToken = errors.New("its answer has no token: check whether a proxy or a login page answers in its place")

type token struct {
	value string
	ends  time.Time
	// challenge is what it was fetched for.
	challenge challenge
}

// header returns the value of Authorization; empty for nil.
func (t *token) header() string {
	if t == nil {
		return ""
	}
	return "Bearer " + t.value
}

func (t *token) hasEnded() bool { return !time.Now().Before(t.ends) }

// tokens has a slot for each set of scopes, and begins anew when it is full.
type tokens struct {
	mu    sync.Mutex
	slots map[string]*slot
}

func (t *tokens) slot(scopes []string) *slot {
	key := strings.Join(scopes, " ")
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.slots[key] == nil {
		if t.slots == nil || len(t.slots) == maxTokens {
			t.slots = map[string]*slot{}
		}
		t.slots[key] = &slot{renewing: make(chan struct{}, 1)}
	}
	return t.slots[key]
}

type slot struct {
	token    atomic.Pointer[token]
	renewing chan struct{}
}

// renew replaces a token that was refused, or none. Of several requests that do so at once, one fetches.
func (s *slot) renew(ctx context.Context, refused *token, asked challenge, fetch func() (*token, error)) (*token, error) {
	select {
	case s.renewing <- struct{}{}:
		defer func() { <-s.renewing }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if t := s.token.Load(); t != nil && t != refused && t.challenge == asked && !t.hasEnded() {
		return t, nil
	}
	t, err := fetch()
	s.token.Store(t) // After a failure, the registry names its token service anew.
	return t, err
}

// fetchToken asks the token service for some scopes, and for those of the challenge.
func (l *login) fetchToken(ctx context.Context, asked challenge, scopes []string) (*token, error) {
	service, err := url.Parse(asked.realm)
	if err != nil || service.Host == "" {
		return nil, fmt.Errorf("the registry names %q as its token service, which is no URL: check its settings", asked.realm)
	}
	if err := checkTokenService(ctx, l.network, service, l.base); err != nil {
		return nil, err
	}
	query := service.Query()
	if asked.service != "" {
		query.Set("service", asked.service)
	}
	for _, scope := range auth.CleanScopes(append(strings.Fields(asked.scope), scopes...)) {
		query.Add("scope", scope)
	}
	service.RawQuery = query.Encode()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, service.String(), nil)
	if err != nil {
		return nil, err
	}
	basic, err := l.basicHeader()
	if err != nil {
		return nil, err
	}
	if last := l.refusal.Load(); last != nil && last.authorization == basic && time.Since(last.at) < refusalLife {
		return nil, last.err
	}
	began := time.Now()
	value, life, err := l.askForToken(r, basic)
	if err != nil {
		err = blame("its token service "+service.Host, true, err)
		if l.sparesLogins && basic != "" && Status(err) == http.StatusUnauthorized && l.refusesPassword(r, basic) {
			l.refusal.Store(&refusal{basic, time.Now(), err})
		}
		return nil, err
	}
	return &token{value: value, ends: began.Add(life * 9 / 10), challenge: asked}, nil
}

// refusal is a token service's refusal of the password. Docker Hub blocks an account after many failed logins, and a cache would
// try one for each image that a client asks for.
type refusal struct {
	authorization string
	at            time.Time
	err           error
}

// refusesPassword asks for a token without a scope, as docker login does. Some services answer 401 for one repository, too.
func (l *login) refusesPassword(refused *http.Request, authorization string) bool {
	r, query := refused.Clone(refused.Context()), refused.URL.Query()
	query.Del("scope")
	r.URL.RawQuery = query.Encode()
	_, _, err := l.askForToken(r, authorization)
	return Status(err) == http.StatusUnauthorized
}

func (l *login) askForToken(r *http.Request, authorization string) (value string, life time.Duration, err error) {
	response, err := l.follow(r, authorization, func(next *http.Request) error { return checkTokenService(r.Context(), l.network, next.URL, l.base) })
	if err != nil {
		return "", 0, err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		return readToken(response.Body)
	case http.StatusNotFound: // That must not pass for an image that is gone.
		return "", 0, errors.New("404 Not Found: check that it runs, and the name of the repository")
	}
	return "", 0, ErrorOf(response)
}

func readToken(body io.Reader) (value string, life time.Duration, err error) {
	text, err := io.ReadAll(io.LimitReader(body, maxAnswerBytes))
	if err != nil {
		return "", 0, err
	}
	var answer struct {
		Token       string      `json:"token"`
		AccessToken string      `json:"access_token"`
		ExpiresIn   json.Number `json:"expires_in"` // Some send it as a string.
	}
	_ = json.Unmarshal(text, &answer) // The token is all that must be there.
	if value = cmp.Or(answer.AccessToken, answer.Token); value == "" {
		return "", 0, errNoToken
	}
	if seconds, _ := answer.ExpiresIn.Float64(); seconds > 0 {
		return value, time.Duration(min(seconds, maxTokenLife.Seconds()) * float64(time.Second)), nil
	}
	return value, defaultTokenLife, nil
}

// ErrorOf reads a refusal, as the error that Status and Explain understand.
func ErrorOf(response *http.Response) error {
	var body struct {
		Errors errcode.Errors `json:"errors"`
	}
	_ = json.NewDecoder(io.LimitReader(response.Body, maxAnswerBytes)).Decode(&body) // The status has to do otherwise.
	return &errcode.ErrorResponse{Method: response.Request.Method, URL: response.Request.URL, StatusCode: response.StatusCode, Errors: body.Errors}
}
