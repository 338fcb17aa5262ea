package gateway

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/gatewaytest"
)

// guess tries a password from one address, perhaps without waiting for the result.
func (s *authServer) guess(ctx context.Context, name, password string) int {
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/v2/", nil)
	r.RemoteAddr = "192.0.2.9:1"
	r.SetBasicAuth(name, password)
	w := httptest.NewRecorder()
	defer func() {
		if value := recover(); value != nil && value != http.ErrAbortHandler {
			panic(value)
		}
	}()
	s.gateway.ServeHTTP(w, r)
	return w.Code
}

// TestGuessesOfOneMomentCount tries many passwords before the first one is found wrong.
func TestGuessesOfOneMomentCount(t *testing.T) {
	s := startAuth(t)
	var hashed, refused atomic.Int64
	release := make(chan struct{})
	s.gateway.auth.Hasher.Check = func([]byte, string) bool {
		hashed.Add(1)
		<-release
		return false
	}
	const guesses = 4 * login.FailuresPerMinute
	var running sync.WaitGroup
	for i := range guesses {
		running.Go(func() {
			if s.guess(t.Context(), "alice", fmt.Sprint("guess ", i)) == http.StatusTooManyRequests {
				refused.Add(1)
			}
		})
	}
	gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return refused.Load() == guesses-login.FailuresPerMinute })
	close(release)
	running.Wait()
	if n := hashed.Load(); n != login.FailuresPerMinute {
		t.Errorf("%d guesses were looked at", n)
	}
	if got := s.guess(t.Context(), "alice", "one more"); got != http.StatusTooManyRequests {
		t.Errorf("one more: %d", got)
	}
}

// TestGuessesOfTheGoneCount tries passwords without waiting for the result: a later request would reveal a remembered
// one.
func TestGuessesOfTheGoneCount(t *testing.T) {
	s := startAuth(t)
	count := s.countHashes()
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	for i := range 4 * login.FailuresPerMinute {
		s.guess(gone, "alice", fmt.Sprint("guess ", i))
	}
	// Checks continue without their clients, in any order, so the right password could be among the few that are
	// checked only by chance.
	gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return s.guess(t.Context(), "alice", "wrong") == http.StatusTooManyRequests })
	s.guess(gone, "alice", "password of alice")
	if got := s.guess(t.Context(), "alice", "password of alice"); got != http.StatusTooManyRequests {
		t.Errorf("what the guesses have found: %d", got)
	}
	if n := count.Load(); n > login.FailuresPerMinute {
		t.Errorf("%d guesses were looked at", n)
	}
}

// TestParallelLoginsAreOne: concurrent logins with the right password, as of a client that pulls many layers, are no
// guessing.
func TestParallelLoginsAreOne(t *testing.T) {
	s := startAuth(t)
	release, check := make(chan struct{}), s.gateway.auth.Hasher.Check
	s.gateway.auth.Hasher.Check = func(hash []byte, password string) bool {
		<-release
		return check(hash, password)
	}
	const logins = 4 * login.FailuresPerMinute
	var right, arrived atomic.Int64
	var running sync.WaitGroup
	for range logins {
		running.Go(func() {
			arrived.Add(1)
			if s.guess(t.Context(), "alice", "password of alice") == http.StatusOK {
				right.Add(1)
			}
		})
	}
	gatewaytest.Eventually(t, gatewaytest.Patience, func() bool { return arrived.Load() == logins })
	close(release)
	running.Wait()
	if right.Load() != logins {
		t.Errorf("%d of %d were let in", right.Load(), logins)
	}
}
