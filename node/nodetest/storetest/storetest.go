// Package storetest provides a real metadata store with images in it, for tests that need neither Raft nor shards.
package storetest

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"sync"
	"testing"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/nodetest/membertest"
	"github.com/atollregistry/atoll/proto"
)

// NodeID is that of the only node.
const NodeID = "n1"

// Registry is the state of a cluster of one node, at the newest level. Its methods fail the test on any error.
type Registry struct {
	Store *metadata.Store
	Log   *membertest.Log

	t testing.TB
	// contents has the bytes of each extent by its id.
	contents sync.Map
}

// Open returns an empty registry.
func Open(t testing.TB) *Registry {
	r := &Registry{t: t}
	r.Store, r.Log = membertest.OpenStore(t)
	r.Must(r.Store.PutNode(t.Context(), &proto.Node{Id: NodeID, Name: NodeID}, ""))
	membertest.Raise(t, r.Store, metadata.NewestLevel)
	return r
}

// Must ends the test if there is an error.
func (r *Registry) Must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// Read implements smallblob.Source.
func (r *Registry) Read(_ context.Context, extents []*proto.Extent, offset, length uint64) (io.ReadCloser, error) {
	stored, _ := r.contents.Load(string(extents[0].GetId()))
	content, _ := stored.([]byte)
	return io.NopCloser(io.NewSectionReader(bytes.NewReader(content), int64(offset), int64(length))), nil
}

// Overwrite changes the stored bytes of a blob or a large manifest.
func (r *Registry) Overwrite(d v1.Descriptor, content []byte) { r.contents.Store(extentID(d), content) }

func extentID(d v1.Descriptor) string { return d.Digest.Encoded()[:16] }

func (r *Registry) write(mediaType string, content []byte) (v1.Descriptor, []*proto.Extent) {
	d := v1.Descriptor{MediaType: mediaType, Digest: digest.FromBytes(content), Size: int64(len(content))}
	r.Overwrite(d, content)
	layout := &proto.Layout{DataShards: 1, CellBytes: 4096}
	return d, []*proto.Extent{{Id: []byte(extentID(d)), Size: uint64(d.Size), Layout: layout, Holders: []string{NodeID}}}
}

// Extents stores bytes without a record.
func (r *Registry) Extents(content []byte) []*proto.Extent {
	_, extents := r.write("", content)
	return extents
}

// Blob pushes a blob.
func (r *Registry) Blob(repository, mediaType, content string) v1.Descriptor {
	r.t.Helper()
	d, extents := r.write(mediaType, []byte(content))
	commit := &proto.CommitBlob{Repository: repository, Digest: d.Digest.String(), Size: uint64(d.Size), Extents: extents}
	r.Must(r.Store.CommitBlob(r.t.Context(), commit))
	return d
}

// Image pushes and tags an image with one layer, whose content is the tag.
func (r *Registry) Image(repository, tag string) v1.Descriptor {
	r.t.Helper()
	return r.Manifest(repository, v1.Manifest{Layers: []v1.Descriptor{r.Blob(repository, v1.MediaTypeImageLayer, tag)}}, tag)
}

// Manifest gives a manifest an empty config if it has none, and pushes it.
func (r *Registry) Manifest(repository string, manifest v1.Manifest, tags ...string) v1.Descriptor {
	r.t.Helper()
	manifest.SchemaVersion = 2
	if manifest.Config.Digest == "" {
		manifest.Config = r.Blob(repository, v1.MediaTypeImageConfig, "{}")
	}
	return r.put(repository, v1.MediaTypeImageManifest, manifest, tags)
}

// Index pushes an index.
func (r *Registry) Index(repository string, parts ...v1.Descriptor) v1.Descriptor {
	r.t.Helper()
	return r.put(repository, v1.MediaTypeImageIndex, v1.Index{SchemaVersion: 2, Manifests: parts}, nil)
}

func (r *Registry) put(repository, mediaType string, document any, tags []string) v1.Descriptor {
	r.t.Helper()
	content, err := json.Marshal(document)
	r.Must(err)
	manifest, err := manifests.Parse(content, mediaType)
	r.Must(err)
	d, extents := r.write(mediaType, content)
	manifest.Digest = d.Digest.String()
	put := &proto.PutManifest{Repository: repository, Manifest: manifest, Tags: tags}
	if len(content) > metadata.MaxInlineManifest {
		manifest.Annotations = nil
		manifest.StoredAsBlob = true
		put.Extents = extents
	} else {
		manifest.Content = content
	}
	r.Must(r.Store.PutManifest(r.t.Context(), put))
	return d
}

// Policy returns one that has some YAML, and gives no permissions.
func (r *Registry) Policy(text string) *proto.Policy {
	r.t.Helper()
	parsed, err := policy.Parse([]byte("rules: []\n" + text))
	r.Must(err)
	return parsed
}

// SetPolicy puts what Policy returns in force.
func (r *Registry) SetPolicy(text string) {
	r.t.Helper()
	current, err := r.Store.Policy(r.t.Context())
	r.Must(err)
	r.Must(r.Store.PutPolicy(r.t.Context(), current.GetRevision(), r.Policy(text)))
}

// Ban bans a manifest in all repositories.
func (r *Registry) Ban(d v1.Descriptor) {
	r.t.Helper()
	ban := &proto.Ruling{Id: d.Digest.Encoded()[:8], Ban: true, Repositories: "**", Digest: d.Digest.String(), Reason: "it leaks a key"}
	r.Must(r.Store.PutRuling(r.t.Context(), ban))
}
