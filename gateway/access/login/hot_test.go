package login

import (
	"testing"
	"time"

	"github.com/atollregistry/atoll/node/nodetest/alloctest"
)

func BenchmarkHot(b *testing.B)    { alloctest.Bench(b, hotFunctions) }
func TestAllocations(t *testing.T) { alloctest.Check(t, hotFunctions) }

// hotFunctions are called for each client's first request.
func hotFunctions(t testing.TB) []alloctest.Function {
	keys := newTestKeys()
	made := NewTokens(keys.get, "atoll", time.Now)
	claims := Claims{
		Method: MethodPassword, Generation: 1, Access: []Access{{Type: "repository", Name: "a/app", Actions: []string{"pull", "push"}}},
		Subject: "user:alice",
	}
	token, _, err := made.Issue(AccessToken, claims, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return []alloctest.Function{
		{Name: "verify a token for the first time", Allocs: 73, Call: func() {
			if _, err := made.verifySignature(AccessToken, token, keys.get()); err != nil {
				t.Fatal(err)
			}
		}},
	}
}
