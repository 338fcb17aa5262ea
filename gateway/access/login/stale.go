package login

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/metadata"
)

const (
	// staleLife is how long the status names a stale login after its last pull.
	staleLife = 24 * time.Hour
	// maxStale is how many stale logins are remembered, and maxStaleNamed how many the status names: heartbeats carry that text.
	maxStale      = 256
	maxStaleNamed = 5
)

// StaleLogins lets clients whose login fails pull as anonymous, and remembers who has.
type StaleLogins struct {
	// Allowed reports whether the cluster's setting is on.
	Allowed func() bool
	// OpenAtEdge reports whether some edge lets everybody pull a repository.
	OpenAtEdge func(repository string) bool

	mu sync.Mutex
	// recent has the last pull of each login, newest first.
	recent []stalePull
}

type stalePull struct {
	// name is empty if it may be a secret. Such logins are told apart by their address.
	name       string
	client     netip.Addr
	repository string
	at         time.Time
}

// Covers reports whether a login that has failed counts as anonymous; never if s is nil. One that could not be checked does not,
// unless it is throttled, as every stale client soon is. Nor does an access token, which clients renew when it is refused.
func (s *StaleLogins) Covers(try *Attempt, failure error) bool {
	if s == nil || failure == nil || !s.Allowed() {
		return false
	}
	if try.TokenSent || try.Authorization == "" && try.Certified != "" {
		return false
	}
	if _, ended := errors.AsType[*EndedTokenError](failure); ended {
		return true
	}
	return try.Tried && (errors.Is(failure, ErrUnauthenticated) || errors.Is(failure, ErrThrottled))
}

// Add remembers that a client was taken for anonymous.
func (s *StaleLogins) Add(try *Attempt, repository string, now time.Time) {
	name := string(metadata.HideSecrets([]byte(try.Name)))
	pull := stalePull{fmt.Sprintf("%.80s", name), try.Client, fmt.Sprintf("%.80s", repository), now}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recent = slices.DeleteFunc(s.recent, pull.sameLogin)
	s.recent = slices.Insert(s.recent, 0, pull)
	s.recent = s.recent[:min(len(s.recent), maxStale)]
}

// Notes returns what the status says of recent stale logins.
func (s *StaleLogins) Notes(now time.Time) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var pulls []string
	for _, pull := range s.recent {
		if now.Sub(pull.at) < staleLife {
			pulls = append(pulls, pull.String())
		}
	}
	if len(pulls) == 0 {
		return nil
	}
	named := strings.Join(brief.List(pulls, maxStaleNamed, "at least %d more"), ", ")
	return []string{"clients whose login fails have pulled as anonymous: " + named + "; renew or remove their secrets before you turn off auth.stale-as-anonymous"}
}

func (p stalePull) sameLogin(other stalePull) bool {
	return strings.EqualFold(p.name, other.name) && (p.name != "" || p.client == other.client)
}

func (p stalePull) String() string {
	who := "an unknown name"
	if p.name != "" {
		who = fmt.Sprintf("%q", p.name)
	}
	return fmt.Sprintf("%s from %s (%s, %s)", who, p.client, p.repository, p.at.UTC().Format("2006-01-02 15:04 MST"))
}
