package contents

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/nodetest/membertest"
	"github.com/atollregistry/atoll/proto"
)

// rules are those of the table of rights.
const rules = `rules:
- {repositories: ["public/**"], subjects: [anonymous], rights: [pull]}
- {repositories: ["team/**"], subjects: ["user:ann"], rights: [admin]}
- {repositories: ["team/**"], subjects: ["user:bob"], rights: [pull]}
- {repositories: ["team/**"], subjects: ["robot:ci"], rights: [push, delete]}
- {repositories: ["**"], subjects: ["user:root"], rights: [admin]}
immutable:
- {repositories: ["**"], tags: ["release-*"]}
`

var (
	nobody = login.Identity{Method: login.MethodNone}
	root   = user("root")
)

func user(name string) login.Identity {
	return login.Identity{Subject: policy.Subject{Kind: policy.User, Name: name}, Method: login.MethodPassword, Presented: true}
}

func robot(name string) login.Identity {
	return login.Identity{Subject: policy.Subject{Kind: policy.Robot, Name: name}, Method: login.MethodPassword, Presented: true}
}

// registry is a state of one node with the API on it.
type registry struct {
	testing.TB
	store *metadata.Store
	api   *api.API
	// stored are the bytes of blobs that the state does not have, by digest.
	stored map[string][]byte
}

func open(t testing.TB, log *audit.AuditLog) *registry {
	t.Helper()
	return openAt(t, log, metadata.NewestLevel)
}

func openAt(t testing.TB, log *audit.AuditLog, highest uint32) *registry {
	t.Helper()
	entries := membertest.OpenLog(t)
	r := &registry{TB: t, stored: map[string][]byte{}}
	r.store = metadata.NewStore(entries.Machine, entries, metadata.StoreConfig{})
	parsed, err := policy.Parse([]byte(rules))
	if err != nil {
		t.Fatal(err)
	}
	r.must(r.store.PutNode(t.Context(), &proto.Node{Id: "n1", Name: "n1"}, ""))
	membertest.Raise(t, r.store, highest)
	r.must(r.store.PutPolicy(t.Context(), 0, parsed))
	r.api = api.New(api.Config{Policy: r.store.LocalPolicy, Unexpected: func(_ context.Context, err error) { t.Error(err) }})
	RoutesConfig{Store: r.store, Blobs: r, Log: log}.Register(r.api)
	return r
}

func (r *registry) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// Pull implements Blobs.
func (r *registry) Pull(_ context.Context, digest string, extents []*proto.Extent, offset, length uint64, _ bool) (io.ReadCloser, error) {
	content, found := r.stored[digest]
	if len(extents) == 1 && extents[0].GetLayout() == nil {
		content, found = extents[0].GetContent(), true
	}
	if !found {
		return nil, errors.New("too few shards")
	}
	return io.NopCloser(bytes.NewReader(content[offset : offset+length])), nil
}

// pushBlob stores a blob, in the state if it is small. One whose bytes nobody reads may have a larger size than they have.
func (r *registry) pushBlob(repository, mediaType string, content []byte, size int64) ocispec.Descriptor {
	r.Helper()
	d := ocispec.Descriptor{MediaType: mediaType, Digest: digest.FromBytes(content), Size: max(size, int64(len(content)))}
	extent := &proto.Extent{Id: []byte(d.Digest.Encoded()[:16]), Size: uint64(d.Size)}
	extents := []*proto.Extent{extent}
	if d.Size == 0 {
		extents = nil
	} else if d.Size == int64(len(content)) && d.Size <= 16<<10 {
		extent.Content = content
	} else {
		extent.Layout, extent.Holders = &proto.Layout{DataShards: 1, CellBytes: 4096}, []string{"n1"}
		r.stored[string(d.Digest)] = content
	}
	r.must(r.store.CommitBlob(r.Context(), &proto.CommitBlob{Repository: repository, Digest: string(d.Digest), Size: uint64(d.Size), Extents: extents}))
	return d
}

// putManifest stores a manifest as a push does.
func (r *registry) putManifest(repository string, content any, mediaType string, tags ...string) ocispec.Descriptor {
	r.Helper()
	encoded, err := json.Marshal(content)
	r.must(err)
	manifest, err := manifests.Parse(encoded, mediaType)
	r.must(err)
	d := ocispec.Descriptor{MediaType: mediaType, Digest: digest.FromBytes(encoded), Size: int64(len(encoded))}
	manifest.Digest, manifest.Content = string(d.Digest), encoded
	ctx := metadata.WithAccount(r.Context(), "user:ann")
	r.must(r.store.PutManifest(ctx, &proto.PutManifest{Repository: repository, Manifest: manifest, Tags: tags}))
	return d
}

// pushImage stores an image with a config, as its bytes, and layers of these sizes.
func (r *registry) pushImage(repository string, config []byte, layers []int64, tags ...string) ocispec.Descriptor {
	r.Helper()
	manifest := ocispec.Manifest{SchemaVersion: 2, Config: r.pushBlob(repository, ocispec.MediaTypeImageConfig, config, 0)}
	for _, size := range layers {
		manifest.Layers = append(manifest.Layers, r.pushBlob(repository, ocispec.MediaTypeImageLayerGzip, fmt.Appendf(nil, "layer of %d", size), size))
	}
	return r.putManifest(repository, manifest, ocispec.MediaTypeImageManifest, tags...)
}

func encode(t testing.TB, value any) []byte {
	t.Helper()
	encoded, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return encoded
}

// ask sends a request; parameters come in pairs.
func (r *registry) ask(who login.Identity, method, path string, parameters ...string) *httptest.ResponseRecorder {
	query := url.Values{}
	for i := 0; i+1 < len(parameters); i += 2 {
		query.Set(parameters[i], parameters[i+1])
	}
	w := httptest.NewRecorder()
	request := httptest.NewRequest(method, api.Prefix+path+"?"+query.Encode(), nil)
	r.api.ServeHTTP(w, request.WithContext(api.WithCaller(r.Context(), who, api.Client{})))
	return w
}

// get asks as root and decodes the answer.
func (r *registry) get[T any](path string, parameters ...string) (answer T) {
	r.Helper()
	w := r.ask(root, http.MethodGet, path, parameters...)
	if w.Code != http.StatusOK {
		r.Fatalf("GET %s %q: %d %s", path, parameters, w.Code, w.Body)
	}
	r.must(json.Unmarshal(w.Body.Bytes(), &answer))
	return answer
}

const (
	ociConfigType           = "application/vnd.oci.image.config.v1+json"
	dockerConfigType        = "application/vnd.docker.container.image.v1+json"
	referenceTypeAnnotation = "vnd.docker.reference.type"
)
