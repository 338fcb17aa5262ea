package metadata

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// sessionClock is what a store goes by.
type sessionClock struct{ time.Time }

func (c *sessionClock) now() time.Time          { return c.Time }
func (c *sessionClock) advance(d time.Duration) { c.Time = c.Add(d) }

func openSessions(t *testing.T) (*Store, *sessionClock) {
	t.Helper()
	clock := &sessionClock{time.Unix(1_800_000_000, 0)}
	store, _ := openEmptyStore(t, StoreConfig{Now: clock.now})
	if err := store.InitCluster(t.Context(), "the-cluster"); err != nil {
		t.Fatal(err)
	}
	return store, clock
}

func TestSessions(t *testing.T) {
	store, clock := openSessions(t)
	begin := func(subject string, life time.Duration) string {
		t.Helper()
		secret, sum := NewSessionSecret()
		err := store.PutSession(t.Context(), &proto.Session{
			Sha256: sum, Subject: subject, Method: "password", ExpiresUnixMs: clock.now().Add(life).UnixMilli(),
		})
		if err != nil {
			t.Fatal(err)
		}
		return secret
	}
	isOpen := func(secret string) bool {
		t.Helper()
		_, err := store.LocalSession(secret, clock.now())
		if err != nil && !errors.Is(err, ErrSessionUnknown) {
			t.Fatal(err)
		}
		return err == nil
	}
	first, other := begin("user:ann", time.Hour), begin("user:bob", time.Hour)
	if !isOpen(first) || !isOpen(other) || isOpen(first+"x") || isOpen("") {
		t.Error("a session is open only by its secret")
	}
	if err := store.EndSession(t.Context(), hashSession(other)); err != nil || isOpen(other) {
		t.Errorf("a session that was ended is open, %v", err)
	}
	if err := store.EndSession(t.Context(), hashSession(other)); err != nil {
		t.Errorf("to end it again: %v", err)
	}

	for i := range maxSessions {
		clock.advance(time.Second)
		begin("user:ann", time.Hour)
		if i < maxSessions-1 && !isOpen(first) {
			t.Fatalf("the first session ends when there are %d", i+2)
		}
	}
	sessions, err := store.Sessions(t.Context(), "user:ann")
	if err != nil || len(sessions) != maxSessions || isOpen(first) {
		t.Errorf("%d sessions, the oldest open: %v, %v", len(sessions), isOpen(first), err)
	}

	short := begin("user:eve", time.Minute)
	clock.advance(2 * time.Minute)
	if isOpen(short) {
		t.Error("a session is open beyond its end")
	}
	if _, err := store.ExpireAll(t.Context()); err != nil {
		t.Fatal(err)
	}
	if sessions, err := store.Sessions(t.Context(), "user:eve"); err != nil || len(sessions) != 0 {
		t.Errorf("%d sessions are on record after their end, %v", len(sessions), err)
	}
}

// What a node gets to store has bounds.
func TestSessionsAreChecked(t *testing.T) {
	store, clock := openSessions(t)
	end := clock.now().Add(time.Hour).UnixMilli()
	_, sum := NewSessionSecret()
	for name, session := range map[string]*proto.Session{
		"no hash":         {Subject: "user:ann", ExpiresUnixMs: end},
		"nobody":          {Sha256: sum, ExpiresUnixMs: end},
		"a cut name":      {Sha256: sum, Subject: "user:\x00ann", ExpiresUnixMs: end},
		"ended":           {Sha256: sum, Subject: "user:ann", ExpiresUnixMs: 1},
		"a long client":   {Sha256: sum, Subject: "user:ann", ExpiresUnixMs: end, Client: fmt.Sprintf("%2000s", "")},
		"too many groups": {Sha256: sum, Subject: "user:ann", ExpiresUnixMs: end, Groups: make([]string, MaxGroups+1)},
	} {
		if err := store.PutSession(t.Context(), session); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
