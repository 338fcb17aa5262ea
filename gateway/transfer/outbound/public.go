package outbound

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"oras.land/oras-go/v2/registry/remote/auth"

	"github.com/atollregistry/atoll/consensus/util/bounded"
)

// A login that is given for a rate limit must not open its account's private repositories. So a request with that login follows one
// without it. That is a HEAD for manifests and blobs, which Docker Hub does not count.

const (
	// publicLife is how long a request without the login vouches for others, except those that fetch a manifest.
	publicLife = time.Minute
	// maxPublic bounds the repositories for which that is remembered.
	maxPublic = 10_000
)

// ErrNotPublic says that a Client with Config.PublicOnly has not used its login.
var ErrNotPublic = errors.New("it has no public repository of this name, and its login is only for those")

// publicCheck asks a registry as an anonymous client.
type publicCheck struct {
	anonymous *Client
	// seen has the last time at which each repository was public.
	seen *lru.Cache[string, time.Time]
}

// newPublicCheck returns nil unless cfg has a login that is only for public repositories.
func newPublicCheck(cfg Config) (*publicCheck, error) {
	if !cfg.PublicOnly || cfg.User == "" {
		return nil, nil
	}
	cfg.User, cfg.Password, cfg.ReadPassword = "", "", nil
	anonymous, err := New(cfg)
	seen := bounded.Cache[string, time.Time](maxPublic)
	return &publicCheck{anonymous, seen}, err
}

// check returns neither a response nor an error if a request may have the login. p may be nil.
func (p *publicCheck) check(r *http.Request, to route) (*http.Response, error) {
	if p == nil || to.repository == "" {
		return nil, nil
	}
	fetchesImage := to.kind == "manifests" && r.Method == http.MethodGet // It may never have been public.
	if seen, wasPublic := p.seen.Get(to.repository); wasPublic && time.Since(seen) < publicLife && !fetchesImage {
		return nil, nil
	}
	trial := r.Clone(r.Context())
	trial.Header.Del("Range")
	if to.kind == "manifests" || to.kind == "blobs" {
		trial.Method = http.MethodHead
	}
	response, err := p.anonymous.Do(trial)
	status := Status(err)
	if err == nil {
		status = response.StatusCode
		_ = response.Body.Close()
		response.Body = io.NopCloser(strings.NewReader(""))
	}
	if status == http.StatusTooManyRequests { // This limit is what the login is for.
		status = p.tagListStatus(r.Context(), to.repository)
	}
	switch status {
	case http.StatusOK:
		p.seen.Add(strings.Clone(to.repository), time.Now())
		return nil, nil
	case http.StatusUnauthorized, http.StatusForbidden:
		p.seen.Remove(to.repository)
		return nil, ErrNotPublic
	}
	return response, err
}

// tagListStatus asks in a way that limits on pulls don't count.
func (p *publicCheck) tagListStatus(ctx context.Context, repository string) int {
	errFirstPage := errors.New("the first page is enough")
	err := p.anonymous.Repository(repository).Tags(ctx, "", func([]string) error { return errFirstPage })
	if errors.Is(err, errFirstPage) {
		return http.StatusOK
	}
	return Status(err)
}

// HasNothingPublic reports whether the error of an anonymous request says that the registry wants a password for everything.
func HasNothingPublic(err error) bool { return errors.Is(err, auth.ErrBasicCredentialNotFound) }
