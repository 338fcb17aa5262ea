package events

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http/httptest"
	"net/url"
	"slices"
	"sync"
	"testing"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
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

	mu      sync.Mutex
	machine *metadata.Machine
	last    uint64
	// cutOff is why nothing is known of other nodes.
	cutOff error
}

func open(t testing.TB) *registry {
	t.Helper()
	machine, err := metadata.OpenMachine(metadata.MachineConfig{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = machine.Close() })
	r := &registry{TB: t, machine: machine}
	r.store = metadata.NewStore(machine, r, metadata.StoreConfig{})
	parsed, err := policy.Parse([]byte(rules))
	r.must(err)
	r.must(r.store.PutNode(t.Context(), &proto.Node{Id: "n1", Name: "n1"}, ""))
	for level := metadata.OldestLevel + 1; level <= metadata.NewestLevel; level++ {
		r.must(r.store.RaiseLevel(t.Context(), level, r.store.LocalNodes()))
	}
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

// Propose implements metadata.Log.
func (r *registry) Propose(_ context.Context, command []byte) ([]byte, uint64, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last++
	results, err := r.machine.Apply([]consensus.Entry{{Index: r.last, Term: 1, Data: command}})
	if err != nil {
		return nil, 0, err
	}
	return results[0], r.last, nil
}

// ReadIndex implements metadata.Log.
func (r *registry) ReadIndex(context.Context) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.cutOff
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
