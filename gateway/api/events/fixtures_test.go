package events

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http/httptest"
	"net/url"
	"slices"
	"testing"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/nodetest/membertest"
	"github.com/atollregistry/atoll/proto"
)

const rules = `rules:
- {repositories: ["public/**"], subjects: [anonymous], rights: [pull]}
- {repositories: ["team/**"], subjects: ["user:bob"], rights: [pull]}
- {repositories: ["**"], subjects: ["user:root"], rights: [admin]}
`

var (
	nobody = login.Identity{Method: login.MethodNone}
	root   = user("root")
)

func user(name string) login.Identity {
	return login.Identity{Subject: policy.Subject{Kind: policy.User, Name: name}, Method: login.MethodPassword, Presented: true}
}

// registry is a state of one node with the API on it.
type registry struct {
	testing.TB
	store  *metadata.Store
	api    *api.API
	events *Events
	log    *membertest.Log
}

func open(t testing.TB) *registry {
	t.Helper()
	r := &registry{TB: t}
	r.store, r.log = membertest.OpenStore(t)
	parsed, err := policy.Parse([]byte(rules))
	r.must(err)
	r.must(r.store.PutNode(t.Context(), &proto.Node{Id: "n1", Name: "n1"}, ""))
	membertest.Raise(t, r.store, metadata.NewestLevel)
	r.must(r.store.PutPolicy(t.Context(), 0, parsed))
	r.api = api.New(api.Config{Policy: r.store.LocalPolicy, Unexpected: func(_ context.Context, err error) { t.Error(err) }})
	r.events = Register(r.api, r.store)
	return r
}

func (r *registry) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// push stores a manifest with this content under a tag, and more.
func (r *registry) push(repository, tag, content string, more ...string) {
	r.Helper()
	digest := fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(content)))
	r.must(r.store.PutManifest(metadata.WithAccount(r.Context(), "user:ann"), &proto.PutManifest{
		Repository: repository, Tags: append(slices.Clone(more), tag), Manifest: &proto.Manifest{Digest: digest, MediaType: "image", Size: uint64(len(content)), Content: []byte(content)},
	}))
}

// ask sends a request; parameters come in pairs.
func (r *registry) ask(who login.Identity, path string, parameters ...string) *httptest.ResponseRecorder {
	query := url.Values{}
	for i := 0; i+1 < len(parameters); i += 2 {
		query.Add(parameters[i], parameters[i+1])
	}
	w := httptest.NewRecorder()
	request := httptest.NewRequest("GET", api.Prefix+path+"?"+query.Encode(), nil)
	r.api.ServeHTTP(w, request.WithContext(api.WithCaller(r.Context(), who, api.Client{})))
	return w
}
