// Package layout reads and writes OCI image layouts, as folders and as tar files. A folder of layouts, each named after its
// repository, is what zot stores.
package layout

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/transfer"
)

const (
	// repositoryAnnotation names the repository of an entry in index.json. The usual ones name only tagged entries, and
	// leave open whether the first part of a name is a registry.
	repositoryAnnotation = "io.github.atollregistry.repository"
	// containerdAnnotation has an image's full name, for containerd and docker.
	containerdAnnotation = "io.containerd.image.name"
	// maxIndexBytes bounds index.json, which takes some 400 bytes for a tag.
	maxIndexBytes = 128 << 20
)

// ErrNone says that a folder or file has no layout.
var ErrNone = errors.New("no OCI layout")

// Reader is a transfer.Files.
type Reader struct {
	tree         tree
	repositories map[string]*repository
	// dirs are the folders of the tree that are layouts.
	dirs      []string
	referrers transfer.ReferrerIndex
	notice    ExportNotice
}

// repository is what the files index.json say of one.
type repository struct {
	dirs []string
	// tags has the digests by tag: one, unless the layout is ambiguous. types has the media types by digest.
	tags  map[string][]string
	types map[string]string
	// err is what is wrong with its index.json.
	err error
}

// Open reads the layouts in a folder or tar file. Images that are not named with a repository belong to one that is named after
// their layout's folder or file. Error: ErrNone.
func Open(name string) (*Reader, error) {
	name, err := filepath.Abs(name)
	if err != nil {
		return nil, err
	}
	tree, dirs, err := openTree(name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	r := &Reader{tree: tree, dirs: dirs, repositories: map[string]*repository{}}
	for _, dir := range dirs {
		own := dir
		if dir == "." {
			own = strings.TrimSuffix(strings.ToLower(filepath.Base(name)), ".tar")
		}
		if err := r.readIndex(dir, own); err != nil && len(dirs) == 1 {
			return nil, errors.Join(fmt.Errorf("%s: %w", name, err), r.Close())
		} else if err != nil {
			r.add(own, dir).err = err
		}
	}
	return r, nil
}

// Close closes the tar file.
func (r *Reader) Close() error { return r.tree.Close() }

func (r *Reader) add(name, dir string) *repository {
	in := r.repositories[name]
	if in == nil {
		in = &repository{tags: map[string][]string{}, types: map[string]string{}}
		r.repositories[name] = in
	}
	if !slices.Contains(in.dirs, dir) {
		in.dirs = append(in.dirs, dir)
	}
	return in
}

func (r *Reader) readIndex(dir, own string) error {
	var index v1.Index
	err := r.readJSON(path.Join(dir, v1.ImageIndexFile), &index)
	if err == nil {
		err = r.readNotice(dir, index)
	}
	if err != nil {
		return transfer.Errorf(transfer.ErrDamaged, "%s: %v: write or copy the layout again", path.Join(dir, v1.ImageIndexFile), err)
	}
	named := map[string]bool{}
	for _, entry := range index.Manifests {
		if name, tag := nameOf(entry); name != "" || tag != "" {
			named[cmp.Or(name, own)] = true
		}
	}
	if len(named) == 1 { // Entries without any name, such as signatures, belong to it.
		own = slices.Collect(maps.Keys(named))[0]
	}
	for _, entry := range index.Manifests {
		name, tag := nameOf(entry)
		in, digest := r.add(cmp.Or(name, own), dir), entry.Digest.String()
		if in.types[digest] = entry.MediaType; tag != "" && !slices.Contains(in.tags[tag], digest) {
			in.tags[tag] = append(in.tags[tag], digest)
		}
	}
	return nil
}

func (r *Reader) readJSON(name string, into any) error {
	file, size, err := r.tree.open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	if size > maxIndexBytes {
		return fmt.Errorf("it has more than %d bytes", maxIndexBytes)
	}
	content, err := io.ReadAll(io.LimitReader(file, size))
	if err != nil {
		return err
	}
	text, err := textfile.Decode(content)
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(text), into)
}

// nameOf returns what an entry of index.json says of its name. Tools write a bare tag, or a full name with or without a registry.
func nameOf(entry v1.Descriptor) (repository, tag string) {
	tag = cmp.Or(entry.Annotations[containerdAnnotation], entry.Annotations[v1.AnnotationRefName])
	if full, err := reference.ParseReference(tag); err == nil && !reference.ValidTag(tag) {
		if repository, tag = full.Repository, full.Tag; full.Digest == "" {
			tag = cmp.Or(tag, "latest")
		}
	}
	return cmp.Or(entry.Annotations[repositoryAnnotation], repository), tag
}

// in returns a repository; an empty one if there is none.
func (r *Reader) in(name string) *repository { return cmp.Or(r.repositories[name], &repository{}) }

// Repositories returns the names of all.
func (r *Reader) Repositories(context.Context) ([]string, error) {
	return slices.Sorted(maps.Keys(r.repositories)), nil
}

// Tags returns a repository's tags.
func (r *Reader) Tags(_ context.Context, repository string) ([]string, error) {
	return slices.Sorted(maps.Keys(r.in(repository).tags)), r.in(repository).err
}

// Resolve looks a tag up.
func (r *Reader) Resolve(_ context.Context, repository, tag string) (transfer.Head, error) {
	switch digests := r.in(repository).tags[tag]; len(digests) {
	case 0:
		return transfer.Head{}, transfer.Errorf(transfer.ErrMissing, "the source lacks it")
	case 1:
		return transfer.Head{Digest: digests[0]}, nil
	default:
		return transfer.Head{}, fmt.Errorf("the source has several images of this name, such as %s and %s: choose one by %s:%s@DIGEST", digests[0], digests[1], repository, tag)
	}
}

// Past is empty: a layout has no history.
func (r *Reader) Past(context.Context, string, string) (transfer.Past, error) {
	return transfer.Past{}, nil
}

// Manifests returns those that index.json lists.
func (r *Reader) Manifests(_ context.Context, repository string) ([]string, error) {
	return slices.Sorted(maps.Keys(r.in(repository).types)), r.in(repository).err
}

// Manifest reads a manifest.
func (r *Reader) Manifest(ctx context.Context, repository, digest string) (transfer.Manifest, error) {
	content, _, err := r.Blob(ctx, repository, digest)
	if err != nil {
		return transfer.Manifest{}, err
	}
	return transfer.ReadManifest(digest, r.in(repository).types[digest], content)
}

// Referrers reads them from the manifests.
func (r *Reader) Referrers(ctx context.Context, repository, digest string) ([]string, error) {
	return r.referrers.Find(ctx, r, repository, digest)
}

// BlobSize returns the size of a blob's file.
func (r *Reader) BlobSize(ctx context.Context, repository, digest string) (int64, error) {
	return transfer.SizeOf(r.Blob(ctx, repository, digest))
}

// Blob reads a blob. For an empty file it looks into the other layouts: on object stores, zot leaves one for what another has.
func (r *Reader) Blob(_ context.Context, repository, digest string) (io.ReadCloser, int64, error) {
	if reference.CheckDigest(digest) != nil {
		return nil, 0, transfer.Errorf(transfer.ErrDamaged, "%.80q is not a digest", digest)
	}
	dirs, widened := r.in(repository).dirs, false
	for i := 0; i < len(dirs); i++ {
		content, size, err := r.tree.open(path.Join(dirs[i], blobPath(digest)))
		if err == nil && size == 0 && !reference.HasDigest(nil, digest) {
			if content.Close(); !widened {
				dirs, widened = slices.Concat(dirs, r.dirs), true
			}
		} else if !errors.Is(err, transfer.ErrMissing) {
			return content, size, err
		}
	}
	return nil, 0, transfer.Errorf(transfer.ErrMissing, "the source lacks it; if that was exported with --since, import the earlier files first, "+
		"or export it again since the list of 'atoll image layers'; a layer that only private projects have needs a file without --since")
}

func blobPath(digest string) string {
	return v1.ImageBlobsDir + "/" + strings.Replace(digest, ":", "/", 1)
}

// NamedBlobs adds the digests of the blobs that the images need to a set, whether the layout has them or an earlier one.
func (r *Reader) NamedBlobs(ctx context.Context, blobs map[string]bool) error {
	seen := map[string]bool{}
	for name, in := range r.repositories {
		for queue := slices.Collect(maps.Keys(in.types)); len(queue) > 0; queue = queue[1:] {
			if seen[queue[0]] {
				continue
			}
			seen[queue[0]] = true
			manifest, err := r.Manifest(ctx, name, queue[0])
			if errors.Is(err, transfer.ErrMissing) { // a platform that was left out
				continue
			}
			parsed, invalid := transfer.Parse(manifest)
			if err := cmp.Or(err, invalid); err != nil {
				return err
			}
			for _, blob := range parsed.GetBlobs() {
				blobs[blob.GetDigest()] = true
			}
			for _, child := range parsed.GetManifests() {
				queue = append(queue, child.GetDigest())
			}
		}
	}
	return nil
}
