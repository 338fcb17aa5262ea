package layout

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"maps"
	"slices"
	"sync"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/transfer"
)

// Writer is a transfer.Target that writes one layout for all repositories. Nobody can read that before Finish.
type Writer struct {
	// Without has the digests of blobs to leave out, since whoever gets the layout has them.
	Without map[string]bool
	// Notice is written if it has a time.
	Notice ExportNotice

	sink sink

	mu sync.Mutex
	// manifests has those that are written, by digest, and names the digest for each tag or digest of a repository.
	manifests map[string]*written
	names     map[name]string
}

type name struct{ repository, reference string }

// written is what the last files need to know of a manifest.
type written struct {
	descriptor v1.Descriptor
	// These are read from its JSON.
	Config    part
	Layers    []part
	Manifests []part
	Subject   *part
}

type part struct {
	MediaType, Digest string
	Platform          struct{ OS, Architecture string }
}

func newWriter(to sink) *Writer {
	return &Writer{sink: to, manifests: map[string]*written{}, names: map[name]string{}}
}

// Resolve tells what was written.
func (w *Writer) Resolve(_ context.Context, repository, reference string) (transfer.Head, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	digest, found := w.names[name{repository, reference}]
	if !found {
		return transfer.Head{}, transfer.ErrMissing
	}
	return transfer.Head{Digest: digest, MediaType: w.manifests[digest].descriptor.MediaType}, nil
}

// BlobSize tells whether a blob was written.
func (w *Writer) BlobSize(_ context.Context, _, digest string) (int64, error) {
	return w.sink.size(blobPath(digest))
}

// PutBlob writes a blob, unless it is to be left out.
func (w *Writer) PutBlob(_ context.Context, _ string, blob transfer.Blob) error {
	if w.Without[blob.Digest] {
		return nil
	}
	return w.sink.add(blobPath(blob.Digest), blob.Size, blob.Open)
}

// PutManifest writes a manifest. None is left out, so that each layout tells all that its images need.
func (w *Writer) PutManifest(_ context.Context, repository string, manifest transfer.Manifest, as transfer.Tagging) error {
	parsed := &written{descriptor: v1.Descriptor{MediaType: manifest.MediaType, Digest: digest.Digest(manifest.Digest), Size: int64(len(manifest.Content))}}
	if err := json.Unmarshal(manifest.Content, parsed); err != nil {
		return err
	}
	if err := w.addBytes(blobPath(manifest.Digest), manifest.Content); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.manifests[manifest.Digest] = parsed
	w.names[name{repository, manifest.Digest}] = manifest.Digest
	if as.Tag != "" {
		w.names[name{repository, as.Tag}] = manifest.Digest
	}
	return nil
}

func (w *Writer) addBytes(name string, content []byte) error {
	return w.sink.add(name, int64(len(content)), func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(content)), nil })
}

func (w *Writer) addJSON(name string, value any) error {
	content, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return w.addBytes(name, content)
}

// Finish writes the files that list the images, once the copy has ended.
func (w *Writer) Finish() error {
	names := slices.SortedFunc(maps.Keys(w.names), func(a, b name) int {
		return cmp.Or(cmp.Compare(a.repository, b.repository), cmp.Compare(a.reference, b.reference))
	})
	index := w.index(names)
	if err := w.annotate(&index); err != nil {
		return err
	}
	if err := w.addJSON(v1.ImageLayoutFile, v1.ImageLayout{Version: v1.ImageLayoutVersion}); err != nil {
		return err
	}
	if err := w.addJSON(dockerFile, w.dockerImages(index)); err != nil {
		return err
	}
	if err := w.addJSON(v1.ImageIndexFile, index); err != nil {
		return err
	}
	return w.sink.finish()
}

// index lists the tags, referrers, and manifests that nothing else leads to.
func (w *Writer) index(names []name) v1.Index {
	reached := map[name]bool{}
	for n, digest := range w.names {
		if n.reference != digest {
			reached[name{n.repository, digest}] = true
		}
		for _, child := range w.manifests[digest].Manifests {
			if listed := w.manifests[child.Digest]; listed != nil && listed.Subject == nil {
				reached[name{n.repository, child.Digest}] = true
			}
		}
	}
	index := v1.Index{SchemaVersion: 2, MediaType: v1.MediaTypeImageIndex, Manifests: []v1.Descriptor{}}
	for _, n := range names {
		entry := w.manifests[w.names[n]].descriptor
		entry.Annotations = map[string]string{repositoryAnnotation: n.repository}
		if n.reference != w.names[n] {
			entry.Annotations[v1.AnnotationRefName] = n.repository + ":" + n.reference
			entry.Annotations[containerdAnnotation] = dockerName(n.repository) + ":" + n.reference
		}
		if !reached[n] {
			index.Manifests = append(index.Manifests, entry)
		}
	}
	return index
}
