package registrytest

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
)

func (r *Registry) accepts(q *http.Request) bool {
	user, password, _ := q.BasicAuth()
	r.mu.Lock()
	defer r.mu.Unlock()
	return user == r.options.User && password == r.password
}

// SetPassword ends the password of a registry with a profile, and begins another.
func (r *Registry) SetPassword(password string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.password = password
}

// basicLogin wants the password with each request, and answers a wrong one with a status.
func basicLogin(challenge string, wrong int) habit {
	return func(_ testing.TB, r *Registry) {
		r.On("", func(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) {
			switch {
			case r.accepts(q):
				next(w, q)
			case q.Header.Get("Authorization") == "" || wrong == http.StatusUnauthorized:
				w.Header().Set("Www-Authenticate", challenge)
				w.WriteHeader(http.StatusUnauthorized)
			default:
				refuse(w, wrong, "DENIED", "Your authorization token has expired.")
			}
		})
	}
}

// tokenLogin is a login by tokens that hold only for their scopes.
type tokenLogin struct {
	// elsewhere puts the token service on another host.
	elsewhere bool
	// expiresIn is what the token service says; 0 for nothing.
	expiresIn int
	// After so many uses, a token is answered with 400 and no challenge; 0 for never.
	uses int
	// creates has a token with the scope push create its repository.
	creates bool
}

// tokenService has the tokens that it has issued.
type tokenService struct {
	tokenLogin
	registry *Registry
	realm    string

	mu     sync.Mutex
	issued map[string]*issuedToken
}

type issuedToken struct {
	actions map[string]string // by repository
	used    int
}

func (l tokenLogin) habit(t testing.TB, r *Registry) {
	s := &tokenService{tokenLogin: l, registry: r, realm: r.URL + "/token", issued: map[string]*issuedToken{}}
	if l.elsewhere {
		s.realm = r.otherHost(t, s.issue) + "/token"
	}
	r.On("", s.admit)
}

func (s *tokenService) issue(w http.ResponseWriter, q *http.Request) {
	if !s.registry.accepts(q) {
		refuse(w, http.StatusUnauthorized, "UNAUTHORIZED", "incorrect username or password")
		return
	}
	issued := &issuedToken{actions: map[string]string{}}
	for _, scope := range q.URL.Query()["scope"] {
		name, actions, _ := strings.Cut(strings.TrimPrefix(scope, "repository:"), ":")
		if issued.actions[name] += actions; s.creates && strings.Contains(actions, "push") {
			s.registry.Create(name)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	answer := map[string]any{"token": fmt.Sprint("token-", len(s.issued))}
	if s.expiresIn > 0 {
		answer["expires_in"] = s.expiresIn
	}
	s.issued[fmt.Sprint("Bearer ", answer["token"])] = issued
	_, _ = w.Write(encode(answer))
}

func (s *tokenService) admit(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) {
	name, needed := repositoryOf(q), cmp.Or(map[string]string{http.MethodGet: "pull", http.MethodHead: "pull"}[q.Method], "push")
	allowed, ended := s.use(q.Header.Get("Authorization"), name, needed)
	switch {
	case q.URL.Path == "/token":
		s.issue(w, q)
	case ended:
		refuse(w, http.StatusBadRequest, "DENIED", "Your authorization token has expired.")
	case allowed:
		next(w, q)
	default:
		challenge := fmt.Sprintf(`Bearer realm=%q,service="registrytest"`, s.realm)
		if name != "" {
			challenge += fmt.Sprintf(`,scope="repository:%s:%s"`, name, needed)
		}
		w.Header().Set("Www-Authenticate", challenge)
		refuse(w, http.StatusUnauthorized, "UNAUTHORIZED", "authentication required")
	}
}

// use counts only reads against a token, so that it never ends in the middle of an upload.
func (s *tokenService) use(authorization, name, needed string) (allowed, ended bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	issued := s.issued[authorization]
	if issued == nil {
		return false, false
	}
	if needed == "pull" {
		issued.used++
	}
	return name == "" || strings.Contains(issued.actions[name], needed), needed == "pull" && s.uses > 0 && issued.used > s.uses
}
