package edge

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/atollregistry/atoll/consensus/loop"
	"github.com/atollregistry/atoll/gateway/textfile"
	"github.com/atollregistry/atoll/node/internal/edgewire"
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

// isFor is false on a host that was cloned with the folder, which has to enrol under its own name.
func (i *identity) isFor(name string) bool {
	return i != nil && len(i.Key) == ed25519.PrivateKeySize && i.Edge.Name == name
}

func hasCode(err error, code string) bool {
	refused, ok := errors.AsType[*edgewire.Error](err)
	return ok && refused.Code == code
}

// startAnew empties the folder, and takes an identity into use. If it is given none, it enrols.
func (p *process) startAnew(ctx context.Context, who *identity) (*identity, error) {
	if err := p.folder.wipe(); err != nil {
		return nil, fmt.Errorf("empty the cache: %w", err)
	}
	for failures := 1; who == nil; failures++ {
		token, err := p.token()
		if err != nil {
			return nil, err
		}
		if who, err = p.enroll(ctx, token); errors.Is(err, ErrRefused) {
			return nil, err
		} else if err != nil {
			p.cfg.Log.Warn().Err(err).Msg("the edge can't enrol yet, and tries again")
			if err := pause(ctx, retries.After(failures)); err != nil {
				return nil, err
			}
		}
	}
	return who, p.client.Use(who.Key, who.Credentials)
}

func (p *process) token() (string, error) {
	if p.cfg.TokenFile == "" {
		return "", fmt.Errorf("%w without a token: make one with 'atoll edge token', and give it with --token-file", ErrRefused)
	}
	text, err := textfile.ReadText(p.cfg.TokenFile)
	if err != nil {
		return "", fmt.Errorf("--token-file: %w", err)
	}
	token, _ := textfile.Word([]byte(text)) // The text has been decoded.
	if token == "" {
		return "", fmt.Errorf("--token-file %s is empty: put the output of 'atoll edge token' into it", p.cfg.TokenFile)
	}
	return token, nil
}

func (p *process) enroll(ctx context.Context, token string) (*identity, error) {
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	who, err := p.certify(ctx, edgewire.PathEnroll, key, token)
	if hasCode(err, edgewire.CodeToken) || hasCode(err, edgewire.CodeRemoved) {
		err = fmt.Errorf("%w: %w", ErrRefused, err)
	}
	return who, err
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
