package login

import (
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// testKeys are the cluster's keys for tokens.
type testKeys struct{ list []*proto.TokenKey }

func newTestKeys() *testKeys {
	keys := &testKeys{}
	keys.add()
	return keys
}

// add adds a key, which becomes the newest.
func (k *testKeys) add() {
	seed := make([]byte, ed25519.SeedSize)
	_, _ = rand.Read(seed)
	k.list = append([]*proto.TokenKey{{Id: uint32(len(k.list) + 1), Seed: seed}}, k.list...)
}

func (k *testKeys) get() []*proto.TokenKey { return k.list }

// TestTokensOfAllKinds uses each kind as itself and as the other.
func TestTokensOfAllKinds(t *testing.T) {
	keys := newTestKeys()
	now := time.Now()
	made := NewTokens(keys.get, "atoll", func() time.Time { return now })
	elsewhere := NewTokens(keys.get, "other", func() time.Time { return now })
	claims := Claims{Method: MethodPassword, Generation: 7, Subject: "user:alice"}
	kinds := []TokenKind{AccessToken, RefreshToken}
	for i, kind := range kinds {
		token, issued, err := made.Issue(kind, claims, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		for range 2 { // remembered the second time
			got, err := made.Verify(kind, token)
			if err != nil || got.Subject != "user:alice" || got.Generation != 7 || got.ID != issued.ID {
				t.Fatalf("%+v, %v", got, err)
			}
			if _, err := made.Verify(kinds[1-i], token); !errors.Is(err, ErrTokenMalformed) {
				t.Errorf("taken for the other kind: %v", err)
			}
			if _, err := elsewhere.Verify(kind, token); !errors.Is(err, ErrTokenMalformed) {
				t.Errorf("taken by another service: %v", err)
			}
		}
		now = now.Add(time.Hour - time.Second)
		if _, err := made.Verify(kind, token); err != nil {
			t.Errorf("in its last second: %v", err)
		}
		now = now.Add(time.Second)
		if _, err := made.Verify(kind, token); !errors.Is(err, ErrTokenExpired) {
			t.Errorf("after its time: %v", err)
		}
		now = now.Add(-time.Hour - tokenSkew)
		if _, err := made.Verify(kind, token); err != nil {
			t.Errorf("by a clock that is a minute late: %v", err)
		}
		now = now.Add(-time.Second)
		if _, err := made.Verify(kind, token); !errors.Is(err, ErrTokenMalformed) {
			t.Errorf("before its time: %v", err)
		}
		now = now.Add(time.Second + tokenSkew)
	}
}

// TestTokenKeysRotate adds keys; a token is valid as long as its key exists.
func TestTokenKeysRotate(t *testing.T) {
	keys := newTestKeys()
	made := NewTokens(keys.get, "atoll", time.Now)
	claims := Claims{Method: MethodNone, Subject: "anonymous"}
	old, _, err := made.Issue(AccessToken, claims, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	keys.add()
	renewed, _, err := made.Issue(AccessToken, claims, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	for _, token := range []string{old, renewed} {
		if _, err := made.Verify(AccessToken, token); err != nil {
			t.Error(err)
		}
	}
	keys.list = keys.list[:1]
	if _, err := made.Verify(AccessToken, old); !errors.Is(err, ErrTokenKey) {
		t.Errorf("its key is gone: %v", err)
	}
	if _, err := made.Verify(AccessToken, renewed); err != nil {
		t.Error(err)
	}
	keys.list = nil
	if _, _, err := made.Issue(AccessToken, claims, time.Hour); !errors.Is(err, ErrNoTokenKey) {
		t.Errorf("without keys: %v", err)
	}
}

// TestVerifiedTokensAreBounded verifies more tokens than are remembered, concurrently.
func TestVerifiedTokensAreBounded(t *testing.T) {
	keys := newTestKeys()
	made := NewTokens(keys.get, "atoll", time.Now)
	made.verified.Resize(8)
	claims := Claims{Method: MethodNone, Subject: "anonymous"}
	var running sync.WaitGroup
	for range 4 {
		running.Go(func() {
			for range 20 {
				token, _, err := made.Issue(AccessToken, claims, time.Hour)
				if err != nil {
					t.Error(err)
					return
				}
				if _, err := made.Verify(AccessToken, token); err != nil {
					t.Error(err)
				}
			}
		})
	}
	running.Wait()
	if n := made.verified.Len(); n > 8 {
		t.Errorf("%d tokens are remembered", n)
	}
}

// TestLongTokensAreNotRemembered: they are accepted all the same.
func TestLongTokensAreNotRemembered(t *testing.T) {
	made := NewTokens(newTestKeys().get, "atoll", time.Now)
	claims := Claims{
		Method: MethodNone, Access: []Access{{Type: "repository", Name: strings.Repeat("x", maxVerifiedBytes)}},
		Subject: "anonymous",
	}
	token, _, err := made.Issue(AccessToken, claims, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := made.Verify(AccessToken, token); err != nil || made.known(token) {
		t.Errorf("remembered: %t, %v", made.known(token), err)
	}
}
