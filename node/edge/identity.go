package edge

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

const (
	// callTimeout bounds a call that the cluster answers at once. It is longer than an election.
	callTimeout = 15 * time.Second
	// renewAfter is the age at which credentials are renewed, and renewEvery how often the edge looks at that.
	renewAfter = 24 * time.Hour
	renewEvery = time.Hour
)

var retries = loop.Backoff{First: 250 * time.Millisecond, Max: 15 * time.Second}

// jitter returns between half of a time and all of it, so that edges which have failed together don't come back together.
func jitter(d time.Duration) time.Duration { return d/2 + rand.N(d/2) }

func pause(ctx context.Context, d time.Duration) error { return loop.Sleep(ctx, jitter(d)) }

// identity is the edge's key, with what the cluster has issued for it.
type identity struct {
	Key ed25519.PrivateKey `json:"key"`
	edgewire.Credentials
}

func (p *process) storedIdentity() (*identity, error) {
	who := new(identity)
	if err := p.folder.read(identityFile, who); err != nil {
		return nil, err
	}
	if len(who.Key) != ed25519.PrivateKeySize || who.Check() != nil {
		return nil, fmt.Errorf("file %s is damaged: it has no key or no certificate", p.folder.path(identityFile))
	}
	return who, nil
}

func hasCode(err error, code string) bool {
	refused, ok := errors.AsType[*api.Error](err)
	return ok && refused.Code == code
}

// findIdentity reads the edge's identity or enrols, whichever works first. Only an enrolment empties the folder, since nothing says
// whose cache that is.
func (p *process) findIdentity(ctx context.Context) (*identity, error) {
	for failures := 1; ; failures++ {
		who, unread := p.storedIdentity()
		if unread == nil {
			return who, nil
		}
		token, tokenErr := p.token()
		err := tokenErr
		if err == nil {
			who, err = p.enroll(ctx, token)
		}
		switch {
		case err == nil:
			return who, p.folder.wipe()
		case !errors.Is(unread, os.ErrNotExist):
			p.cfg.Log.Error().Err(errors.Join(unread, err)).
				Msg("the edge can neither read its credentials nor enrol, and tries again: repair the file, or give it a new token")
		case tokenErr != nil, errors.Is(err, ErrRefused):
			return nil, err
		default:
			p.cfg.Log.Warn().Err(err).Msg("the edge can't enrol yet, and tries again")
		}
		if err := pause(ctx, retries.After(failures)); err != nil {
			return nil, err
		}
	}
}

func (p *process) token() (string, error) {
	if p.cfg.TokenFile == "" {
		return "", fmt.Errorf("%w without a token: make one with 'atoll edge token', and give it with --token-file", ErrRefused)
	}
	text, err := textfile.ReadText(p.cfg.TokenFile)
	if err != nil {
		return "", fmt.Errorf("--token-file: %w", err)
	}
	token, err := textfile.Word([]byte(text))
	if err != nil {
		return "", fmt.Errorf("--token-file %s: %w", p.cfg.TokenFile, err)
	}
	if token == "" {
		return "", fmt.Errorf("--token-file %s is empty: put the output of 'atoll edge token' into it", p.cfg.TokenFile)
	}
	return token, nil
}

// enroll does not send a token again that the cluster has refused. It is for one goroutine.
func (p *process) enroll(ctx context.Context, token string) (*identity, error) {
	if token == p.refusedToken {
		return nil, p.refusal
	}
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	who, err := p.certify(ctx, edgewire.PathEnroll, key, token)
	if hasCode(err, edgewire.CodeToken) || hasCode(err, edgewire.CodeRemoved) {
		err = fmt.Errorf("%w: %w", ErrRefused, err)
		p.refusedToken, p.refusal = token, err
	}
	return who, err
}

// enrollAgain tries the token in the file, and logs advice whenever that fails for a new reason.
func (s *session) enrollAgain(ctx context.Context, advice string) (next *identity, err error) {
	token, err := s.token()
	if err == nil {
		next, err = s.enroll(ctx, token)
	}
	if err != nil && ctx.Err() == nil && err.Error() != s.enrollProblem {
		s.enrollProblem = err.Error()
		s.cfg.Log.Error().Err(err).Str("name", s.client.Self().Name).Msg(advice)
	}
	return next, err
}

// followName enrols an edge whose host was renamed, or cloned with the folder. It fails only if the new name was removed.
func (s *session) followName(ctx context.Context) (*identity, error) {
	if s.client.Self().Name == s.cfg.Name {
		return nil, nil
	}
	next, err := s.enrollAgain(ctx, "the edge keeps its old name until it can enrol under the new one: give it a valid token, or that name with --name")
	if hasCode(err, edgewire.CodeRemoved) {
		return nil, err
	}
	return next, nil
}

// certify asks for credentials for a key.
func (p *process) certify(ctx context.Context, path string, key ed25519.PrivateKey, token string) (*identity, error) {
	request, err := edgewire.NewCertificateRequest(key)
	if err != nil {
		return nil, err
	}
	who := &identity{Key: key}
	if err := p.call(ctx, callTimeout, path, edgewire.Enrollment{Token: token, Name: p.cfg.Name, Request: request}, &who.Credentials); err != nil {
		return nil, err
	}
	if err := who.Check(); err != nil {
		return nil, fmt.Errorf("%w: check that --join leads to the registry", err)
	}
	return who, nil
}

func (p *process) call(ctx context.Context, timeout time.Duration, path string, in, out any) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return p.client.Call(ctx, path, in, out)
}

// keepRenewed renews the credentials when the group has a new key, and every day, so that they have most of their life left when the
// site is cut off.
func (s *session) keepRenewed(ctx context.Context) {
	for ordered := false; ctx.Err() == nil; {
		if ordered || time.Since(s.client.Issued()) >= renewAfter {
			if err := s.renew(ctx); err != nil && ctx.Err() == nil {
				s.cfg.Log.Warn().Err(err).Msg("the edge can't renew its credentials, and tries again within an hour")
			}
		}
		select {
		case <-s.renewalDue:
			ordered = true
		case <-time.After(jitter(renewEvery)):
			ordered = false
		case <-ctx.Done():
		}
	}
}

func (s *session) renew(ctx context.Context) error {
	who, err := s.certify(ctx, edgewire.PathRenew, s.identity.Load().Key, "")
	if err != nil {
		return err
	}
	if err := s.client.Use(who.Key, who.Credentials); err != nil {
		return err
	}
	s.identity.Store(who)
	s.recorder.changed()
	s.cfg.Log.Info().Msg("the edge has renewed its credentials")
	return nil
}
