// Package inventory knows the packages in images. It has each layer read once, by a child process, and folds the layers' lists into
// the contents of an image when somebody asks. DESIGN.md has the data, the invariants and the failure cases.
//
// It checks no rights: callers say which repositories may be seen.
package inventory

import (
	"context"
	"encoding/json"
	"fmt"
	"io"

	"github.com/atollregistry/atoll/consensus/util/share"
	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxImageLayers and maxImageListBytes bound what is folded for one image.
	maxImageLayers    = 256
	maxImageListBytes = 32 << 20
	// foldsAtOnce bounds the images whose lists are in memory together.
	foldsAtOnce = 4
)

// Shards stores bytes. *blobstore.Store is one.
type Shards interface {
	Read(ctx context.Context, extents []*proto.Extent, offset, length uint64) (io.ReadCloser, error)
	// Scan reads a whole blob. That is no pull.
	Scan(ctx context.Context, blob *proto.Blob) (io.ReadCloser, error)
	// IsPrefetchedElsewhere reports whether another node reads a new blob anyway.
	IsPrefetchedElsewhere(blob *proto.Blob) bool
	WriteShards(ctx context.Context, r io.Reader) ([]*proto.Extent, error)
}

// Inventory answers questions about packages. It is safe for concurrent use.
type Inventory struct {
	// SeesPlaces reports whether the asker may learn where a repository's images run. It is set before the first question; nil for nobody.
	SeesPlaces func(ctx context.Context, repository string) bool

	store   *metadata.Store
	shards  Shards
	lists   listCache
	awaited awaited
	folds   *share.Pool
	// searches has a turn for each page of a search.
	searches *share.Pool
	// maxWalked is that constant, except in tests.
	maxWalked int
}

// New returns the inventory of a cluster.
func New(store *metadata.Store, shards Shards) *Inventory {
	return &Inventory{
		store: store, shards: shards, maxWalked: maxWalked, awaited: awaited{byProject: map[string][]string{}},
		folds: share.NewPool("lists of packages", foldsAtOnce), searches: share.NewPool("searches for packages", foldsAtOnce),
	}
}

// On reports whether the cluster reads layers.
func (i *Inventory) On() bool { return metadata.HasInventory(i.store.LocalSettings()) }

// Of returns the packages of one platform's manifest. What is no image, an index too, is not examined. Errors:
// metadata.ErrManifestUnknown, ErrRepositoryUnknown, ErrUnavailable.
func (i *Inventory) Of(ctx context.Context, repository, digest string) (*packages.Contents, error) {
	if _, err := i.store.Manifest(ctx, repository, digest); err != nil {
		return nil, err
	}
	return i.contents(ctx, repository, digest, nil)
}

// Read is Of for an Image, and asks no other node for the state. Errors: metadata.ErrManifestUnknown or
// ErrRepositoryUnknown if the image has gone since.
func (i *Inventory) Read(ctx context.Context, image Image) (*packages.Contents, error) {
	return i.contents(ctx, image.Repository, image.Digest, nil)
}

// contents folds an image. With wanted, it has only those packages.
func (i *Inventory) contents(ctx context.Context, repository, digest string, wanted func(*proto.ListedPackage) bool) (*packages.Contents, error) {
	turn, err := i.folds.Acquire(ctx, 1)
	if err != nil {
		return nil, err
	}
	defer turn.Release()
	image, err := i.store.LocalLayeredImage(repository, digest)
	if err != nil {
		return nil, err
	}
	layers, err := i.layersInOrder(ctx, image)
	if err != nil {
		return nil, fmt.Errorf("read manifest %s: %w", digest, err)
	}
	contents := &packages.Contents{Repository: repository, Digest: digest, State: packages.Examined, Layers: []packages.Layer{}, Packages: []packages.Package{}}
	if !image.IsImage {
		contents.State, contents.Reason = packages.NotExamined, "it is no image with a file system"
		return contents, nil
	}
	if artifact.FromRecord(image.Manifest).IsNydus() {
		contents.State, contents.Reason = packages.NotExamined, "its files are in the format of nydus, which atoll can't read"
	}
	judge, files, left := i.newJudge(), newFolder(wanted), maxImageListBytes
	for number, layer := range layers {
		shown := packages.Layer{Digest: layer.GetDigest(), Bytes: layer.GetSize()}
		shown.State, shown.Reason = judge.layer(repository, layer)
		if number >= maxImageLayers || left < 0 {
			shown.State, shown.Reason = packages.NotExamined, "the image has too many layers or packages"
		} else if stored := layer.State.GetList(); stored != nil {
			list, err := i.list(ctx, layer.GetDigest(), stored)
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
			if err != nil {
				shown.State, shown.Reason = packages.Waiting, "its list of packages can't be read now, since nodes that hold it don't answer"
			}
			files.add(layer.GetDigest(), list.PackageList)
			left -= list.bytes
			shown.Outdated = stored.GetReaderVersion() < completeVersion
		}
		contents.Layers = append(contents.Layers, shown)
		if worse(contents.State, shown.State) != contents.State {
			contents.State, contents.Reason = shown.State, fmt.Sprintf("layer %d: %s", number+1, shown.Reason)
		}
	}
	files.fill(contents)
	return contents, nil
}

// layersInOrder returns an image's layers as its manifest has them, where one may come twice.
func (i *Inventory) layersInOrder(ctx context.Context, image metadata.LayeredImage) ([]metadata.ImageLayer, error) {
	var parsed struct {
		Layers []struct {
			MediaType, Digest string
			Size              uint64
		}
	}
	if err := i.parseManifest(ctx, image.Repository, image.Manifest, &parsed); err != nil {
		return nil, err
	}
	known := make(map[string]metadata.ImageLayer, len(image.Layers))
	for _, layer := range image.Layers {
		known[layer.GetDigest()] = layer
	}
	layers := make([]metadata.ImageLayer, len(parsed.Layers))
	for number, named := range parsed.Layers {
		layer, found := known[named.Digest]
		if !found { // It is the config.
			layer.Descriptor = &proto.Descriptor{Digest: named.Digest, Size: named.Size}
		}
		layers[number] = layer
	}
	return layers, nil
}

func (i *Inventory) parseManifest(ctx context.Context, repository string, manifest *proto.Manifest, into any) error {
	content := manifest.GetContent()
	if manifest.GetStoredAsBlob() {
		blob, err := i.store.ManifestBlob(ctx, repository, manifest.GetDigest())
		if err != nil {
			return err
		}
		if content, err = i.readAll(ctx, blob.GetExtents(), blob.GetSize()); err != nil {
			return err
		}
	}
	return json.Unmarshal(content, into)
}

func (i *Inventory) readAll(ctx context.Context, extents []*proto.Extent, size uint64) ([]byte, error) {
	r, err := i.shards.Read(ctx, extents, 0, size)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	content := make([]byte, size)
	_, err = io.ReadFull(r, content)
	return content, err
}
