package issuerkeys

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/node/nodetest/alloctest"
	"github.com/atollregistry/atoll/node/nodetest/storetest"
	"github.com/atollregistry/atoll/proto"
)

// apiServer publishes one key. It is away while that has no id.
type apiServer struct {
	keyID    atomic.Value
	requests atomic.Int64
	delay    atomic.Int64
}

func (s *apiServer) RoundTrip(r *http.Request) (*http.Response, error) {
	s.requests.Add(1)
	id, answer := s.keyID.Load(), httptest.NewRecorder()
	if id == "" {
		answer.WriteHeader(http.StatusBadGateway)
	}
	fmt.Fprintf(answer, `{"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": %q, "x": "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}`, id)
	return answer.Result(), loop.Sleep(r.Context(), time.Duration(s.delay.Load()))
}

type fixture struct {
	*Keeper
	t      *testing.T
	server apiServer
}

func run(t *testing.T, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f, registry := &fixture{t: t}, storetest.Open(t)
		f.server.keyID.Store("first")
		f.Keeper = &Keeper{Store: registry.Store, Guard: &outbound.Guard{}, transport: &f.server}
		registry.Must(f.Store.PutIssuer(t.Context(), &proto.Issuer{Name: "prod", Kind: login.Kubernetes, Url: "https://api.invalid"}))
		defer loop.Start(t.Context(), f.Run)()
		f.expectAfter(time.Second, "first", 0, 0)
		test(f)
	})
}

func (f *fixture) expectAfter(wait time.Duration, keyID string, wantProblems, wantNotes int) {
	f.t.Helper()
	<-time.After(wait)
	keys := f.Store.LocalIssuer("prod").GetKeys()
	problems, notes := f.Findings()
	if len(keys) != 1 || keys[0].GetId() != keyID || len(problems) != wantProblems || len(notes) != wantNotes {
		f.t.Fatalf("the keys are %v, with the problems %q and the notes %q", keys, problems, notes)
	}
}

func (f *fixture) await(keyID string) bool {
	return f.Await(f.t.Context(), login.UnknownKey{ID: keyID, Tried: f.Issuers(), Suspects: f.Issuers()})
}

func TestKeysFollowTheIssuerThroughAnOutage(t *testing.T) {
	run(t, func(f *fixture) {
		f.server.keyID.Store("second")
		f.expectAfter(fetchEvery, "second", 0, 0)
		f.server.keyID.Store("")
		f.expectAfter(fetchEvery, "second", 0, 1)
		f.expectAfter(outagePatience, "second", 1, 0)
		f.server.keyID.Store("third")
		f.expectAfter(fetchEvery, "third", 0, 0)
	})
}

func TestUnknownKeysAreFetchedAtABoundedRate(t *testing.T) {
	run(t, func(f *fixture) {
		f.server.keyID.Store("second")
		if !f.await("second") {
			f.t.Error("the first token under a new key is refused")
		}
		const tokens = 100
		began := time.Now()
		for i := range 2 * tokens {
			f.await(fmt.Sprint("forged", i/2))
		}
		if waited := time.Since(began); waited != tokens*keyWait {
			f.t.Errorf("%d tokens, each sent twice, have waited for %s", tokens, waited)
		}
		if requests := f.server.requests.Load(); requests > fetchBurst+int64(tokens*keyWait/fetchPause) {
			f.t.Errorf("%d tokens have caused %d requests", tokens, requests)
		}
		f.expectAfter(0, "second", 0, 1)
		f.expectAfter(unknownKeyLife, "second", 0, 0)
		late := fmt.Sprint("forged", tokens-1)
		f.server.keyID.Store(late)
		if !f.await(late) {
			f.t.Error("a key that was missed once is not waited for")
		}
	})
}

func TestAnotherIssuerBlocksNoWithdrawal(t *testing.T) {
	run(t, func(f *fixture) {
		prod := pb.CloneOf(f.Store.LocalIssuer("prod"))
		lab := &proto.Issuer{Name: "lab", Keys: prod.GetKeys()}
		prod.Keys = []*proto.IssuerKey{{Id: "withdrawn", Public: []byte{1}}}
		if err := errors.Join(f.Store.PutIssuer(f.t.Context(), prod), f.Store.PutIssuer(f.t.Context(), lab)); err != nil {
			f.t.Fatal(err)
		}
		<-time.After(fetchEvery)
		if problem := f.Problem("prod"); !strings.Contains(problem, "has no keys: issuers prod and lab") {
			f.t.Errorf("the problem is %q", problem)
		}
	})
}

func TestASlowAnswerBringsBackNoKey(t *testing.T) {
	run(t, func(f *fixture) {
		f.server.delay.Store(int64(5 * time.Second))
		f.server.keyID.Store("withdrawn")
		f.expectAfter(fetchEvery, "first", 0, 0)
		f.server.keyID.Store("third")
		byAnotherNode := pb.CloneOf(f.Store.LocalIssuer("prod"))
		byAnotherNode.Keys[0].Id = "third"
		if err := f.Store.PutIssuer(f.t.Context(), byAnotherNode); err != nil || f.server.requests.Load() != 2 {
			f.t.Fatalf("%v, after %d requests", err, f.server.requests.Load())
		}
		f.expectAfter(5*time.Second, "third", 0, 0)
	})
}

// answers is an issuer with a discovery document, which has a set of keys at every other URL.
type answers struct{ document, keys string }

func (a answers) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, body := httptest.NewRecorder(), a.keys
	if strings.HasSuffix(r.URL.Path, "/openid-configuration") {
		body = a.document
	}
	fmt.Fprint(answer, body)
	return answer.Result(), nil
}

// noNames is a resolver that knows none.
type noNames struct{}

func (noNames) LookupNetIP(context.Context, string, string) ([]netip.Addr, error) {
	return nil, errors.New("no such host")
}

func FuzzAnswersOfAnIssuer(f *testing.F) {
	const key = `{"kty": "OKP", "crv": "Ed25519", "x": "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}`
	for _, address := range []string{"https://api.invalid/keys", "https://api.invalid:0", "//", "https://[", "mailto:"} {
		for _, keys := range []string{key, `null`, `{"kty": "RSA", "n": "", "e": ""}`, strings.Repeat("[", 5000)} {
			f.Add(`{"issuer": "https://api.invalid/", "jwks_uri": "`+address+`"}`, `{"keys": [`+keys+`]}`)
		}
	}
	f.Fuzz(func(t *testing.T, document, keys string) {
		alloctest.Limit(t, 1000*(len(document)+len(keys)))
		guard := &outbound.Guard{Network: dial.Network{Resolver: noNames{}}}
		k := &Keeper{Guard: guard, transport: answers{document, keys}}
		if found, err := k.Fetch(t.Context(), &proto.Issuer{Url: "https://api.invalid"}); err == nil && len(found) == 0 {
			t.Error("there is neither a key nor an error")
		}
	})
}
