package signers

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/gatewaytest/signtest"
	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

const sbomPredicate = "https://spdx.dev/Document"

// registry has one repository in memory, under any name, since tests here push more than a cluster would take in their time.
type registry struct {
	*Verifier
	t         testing.TB
	signers   []*proto.Signer
	manifests map[string]*proto.Manifest
	contents  map[string][]byte
	tags      map[string]string
	// referrers and indexes are sorted.
	referrers, indexes map[string][]string
	// reads counts those of blobs, which fail while broken is set.
	reads  int
	broken bool
}

func newRegistry(t testing.TB) *registry {
	r := &registry{
		t: t, manifests: map[string]*proto.Manifest{}, contents: map[string][]byte{}, tags: map[string]string{},
		referrers: map[string][]string{}, indexes: map[string][]string{},
	}
	r.Verifier = New(r, r)
	return r
}

func (r *registry) CatchUpForNames(context.Context) error { return nil }
func (r *registry) LocalSigners() []*proto.Signer         { return r.signers }

func (r *registry) Manifest(_ context.Context, _, digest string) (*proto.Manifest, error) {
	if r.manifests[digest] == nil {
		return nil, metadata.ErrManifestUnknown
	}
	return r.manifests[digest], nil
}

func (r *registry) ManifestBlob(ctx context.Context, repository, digest string) (*proto.Blob, error) {
	return r.Blob(ctx, repository, digest)
}

func (r *registry) Blob(_ context.Context, _, digest string) (*proto.Blob, error) {
	content, found := r.contents[digest]
	if !found {
		return nil, metadata.ErrBlobUnknown
	}
	return &proto.Blob{Digest: digest, Size: uint64(len(content)), Extents: []*proto.Extent{{Content: content}}}, nil
}

func (r *registry) Read(_ context.Context, extents []*proto.Extent, _, _ uint64) (io.ReadCloser, error) {
	if r.reads++; r.broken {
		return nil, errors.New("too few shards")
	}
	return io.NopCloser(bytes.NewReader(extents[0].GetContent())), nil
}

func (r *registry) TaggedDigests(_ context.Context, _ string, tags ...string) (digests []string, _ error) {
	for _, tag := range tags {
		if r.tags[tag] != "" {
			digests = append(digests, r.tags[tag])
		}
	}
	return digests, nil
}

func (r *registry) ReferrerDigests(_ context.Context, _, subject, after string, limit int) ([]string, bool, error) {
	return pageOf(r.referrers[subject], after, limit)
}

func (r *registry) IndexesOf(_ context.Context, _, digest, after string, limit int) ([]string, bool, error) {
	return pageOf(r.indexes[digest], after, limit)
}

func pageOf(all []string, after string, limit int) ([]string, bool, error) {
	i, _ := slices.BinarySearch(all, after+"\x00")
	return all[i:min(len(all), i+limit)], i+limit < len(all), nil
}

func insert(lists map[string][]string, key, entry string) {
	if i, found := slices.BinarySearch(lists[key], entry); !found {
		lists[key] = slices.Insert(lists[key], i, entry)
	}
}

// trust adds or replaces a signer.
func (r *registry) trust(signer *proto.Signer) {
	r.t.Helper()
	if _, err := Describe(signer); err != nil {
		r.t.Fatal(err)
	}
	signer.Revision = metadata.SignerRevision(signer)
	r.signers = append(slices.DeleteFunc(slices.Clone(r.signers), func(s *proto.Signer) bool { return s.GetName() == signer.GetName() }), signer)
}

func (r *registry) trustKey(name string) *signtest.Key {
	key := signtest.NewKey()
	r.trust(&proto.Signer{Name: name, Key: key.PEM})
	return key
}

func (r *registry) put(mediaType string, content []byte) string {
	r.t.Helper()
	manifest, err := manifests.Parse(content, mediaType)
	if err != nil {
		r.t.Fatal(err)
	}
	digest := signtest.Digest(content)
	manifest.Digest, manifest.Content, r.manifests[digest] = digest, content, manifest
	insert(r.referrers, manifest.GetSubject(), digest)
	for _, part := range manifest.GetManifests() {
		insert(r.indexes, part.GetDigest(), digest)
	}
	return digest
}

func (r *registry) push(a signtest.Artifact) string {
	for _, blob := range a.Blobs {
		r.contents[signtest.Digest(blob)] = blob
	}
	r.tags[a.Reference] = r.put(signtest.ManifestType, a.Manifest)
	return r.tags[a.Reference]
}

func (r *registry) delete(digest string) {
	subject := r.manifests[digest].GetSubject()
	r.referrers[subject] = slices.DeleteFunc(r.referrers[subject], func(d string) bool { return d == digest })
	delete(r.manifests, digest)
}

// image pushes a new manifest.
func (r *registry) image() string {
	return r.push(signtest.Tagged("image", "", signtest.Layer{MediaType: "application/octet-stream", Content: fmt.Append(nil, len(r.manifests))}))
}

// index pushes a new index.
func (r *registry) index(parts ...descriptor) string {
	for i := range parts {
		parts[i].MediaType, parts[i].Size = signtest.ManifestType, 1
	}
	return r.put(manifests.OCIIndexType, encode(r.t, map[string]any{
		"schemaVersion": 2, "mediaType": manifests.OCIIndexType, "manifests": parts, "annotations": map[string]string{"n": fmt.Sprint(len(r.manifests))},
	}))
}

func part(digest string) descriptor {
	return descriptor{Digest: digest, Annotations: map[string]string{}}
}

func encode(t testing.TB, value any) []byte {
	encoded, err := json.Marshal(value)
	noError(t, err)
	return encoded
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (r *registry) verify(digest string) Result {
	r.t.Helper()
	result, err := r.Verify(r.t.Context(), "prod/app", digest)
	noError(r.t, err)
	return result
}

// summary is a result in a few words, as in "release release:https://spdx.dev/Document unverified".
func summary(result Result) string {
	words := result.Signers()
	for _, a := range result.Attestations {
		words = append(words, a.Signer+":"+a.PredicateType)
	}
	if result.Unverified {
		words = append(words, "unverified")
	}
	if result.Incomplete {
		words = append(words, "incomplete")
	}
	return strings.Join(words, " ")
}

// expect fails unless an image has a summary, and rejections with the reasons.
func (r *registry) expect(digest, want string, reasons ...string) Result {
	r.t.Helper()
	result := r.verify(digest)
	if got := summary(result); got != want {
		r.t.Fatalf("the image is %q, want %q; rejected: %v", got, want, result.Rejections)
	}
	for _, reason := range reasons {
		if !strings.Contains(fmt.Sprint(result.Rejections), reason) {
			r.t.Fatalf("rejected %v, want the reason %q", result.Rejections, reason)
		}
	}
	return result
}
