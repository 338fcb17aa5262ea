// Package distribution reads the folder of a docker-registry (CNCF Distribution 2 and 3), which may be running.
//
// Below docker/registry/v2 it has
//
//	blobs/ALGORITHM/xx/HEX/data                                      bytes, also those of manifests
//	repositories/NAME/_layers/ALGORITHM/HEX/link                     a blob of the repository
//	repositories/NAME/_manifests/revisions/ALGORITHM/HEX/link        a manifest
//	repositories/NAME/_manifests/tags/TAG/current/link               what a tag points at
//	repositories/NAME/_manifests/tags/TAG/index/ALGORITHM/HEX/link   what it has pointed at, ordered only by the files' times
//
// A link is a file with a digest. Deleting removes the file and leaves its folder; a crash may leave it empty.
package distribution

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/transfer"
)

// maxLinkBytes is more than the longest digest has.
const maxLinkBytes = 256

// Folder is a transfer.Files.
type Folder struct {
	root      string
	referrers transfer.ReferrerIndex
}

// Open takes docker-registry's root directory, or a folder on the way from there to v2. It returns nil for any other.
func Open(dir string) *Folder {
	for _, below := range []string{"docker/registry/v2", "registry/v2", "v2", "."} {
		root := filepath.Join(dir, below)
		if isFolder(filepath.Join(root, "repositories")) && isFolder(filepath.Join(root, "blobs")) {
			return &Folder{root: root}
		}
	}
	return nil
}

func isFolder(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.IsDir()
}

// IsCache reports whether the registry was a pull-through cache, which has only the layers that somebody has pulled.
func (f *Folder) IsCache() bool {
	_, err := os.Stat(filepath.Join(f.root, "../../../scheduler-state.json"))
	return err == nil
}

func (f *Folder) in(repository string, parts ...string) string {
	return filepath.Join(f.root, "repositories", repository, filepath.Join(parts...))
}

// folders returns the names of the folders in one, links to folders included; none if it does not exist.
func folders(dir string) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, entry := range entries {
		if entry.IsDir() || isFolder(filepath.Join(dir, entry.Name())) {
			names = append(names, entry.Name())
		}
	}
	return names, err
}

// Repositories returns the folders with _manifests in them. They nest.
func (f *Folder) Repositories(ctx context.Context) (found []string, err error) {
	for queue := []string{""}; len(queue) > 0 && ctx.Err() == nil; queue = queue[1:] {
		if f.leadsBack(queue[0]) {
			continue
		}
		names, err := folders(f.in(queue[0]))
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			if name == "_manifests" {
				found = append(found, queue[0])
			} else if !strings.HasPrefix(name, "_") && !strings.HasPrefix(name, ".") && name != "lost+found" {
				queue = append(queue, path.Join(queue[0], name))
			}
		}
	}
	return found, ctx.Err()
}

// leadsBack reports whether a name is a link to one of the folders that it is in.
func (f *Folder) leadsBack(name string) bool {
	own, err := os.Stat(f.in(name))
	for above := path.Clean(name); err == nil && above != "."; {
		above = path.Dir(above)
		if other, err := os.Stat(f.in(above)); err == nil && os.SameFile(own, other) {
			return true
		}
	}
	return false
}

// Tags returns a repository's tags.
func (f *Folder) Tags(_ context.Context, repository string) ([]string, error) {
	names, err := folders(f.in(repository, "_manifests/tags"))
	return slices.DeleteFunc(names, func(name string) bool { return !reference.ValidTag(name) }), err
}

// Resolve does not guess for a tag whose link is damaged: times don't survive every copy. Its error names the likely image.
func (f *Folder) Resolve(ctx context.Context, repository, tag string) (transfer.Head, error) {
	digest, err := readLink(f.in(repository, "_manifests/tags", tag, "current/link"))
	if err != nil {
		if past, _ := f.Past(ctx, repository, tag); len(past.Earlier) > 0 { // only a hint
			err = fmt.Errorf("%w; the newest image in its history is %s", err, past.Earlier[len(past.Earlier)-1])
		}
	}
	return transfer.Head{Digest: digest}, err
}

func readLink(name string) (string, error) {
	file, _, err := transfer.OpenFile(name)
	if err != nil {
		return "", err
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, maxLinkBytes))
	digest := strings.TrimSpace(string(content))
	if err == nil && reference.CheckDigest(digest) != nil {
		return "", transfer.Errorf(transfer.ErrDamaged, "%s has no digest in it", name)
	}
	return digest, err
}

// links returns the digests that have a link below a folder, the oldest first.
func links(dir string) ([]string, error) {
	written := map[string]time.Time{}
	for _, algorithm := range []string{reference.SHA256, reference.SHA512} {
		names, err := folders(filepath.Join(dir, algorithm))
		if err != nil {
			return nil, err
		}
		for _, hex := range names {
			info, err := os.Stat(filepath.Join(dir, algorithm, hex, "link"))
			if err == nil {
				written[algorithm+":"+hex] = info.ModTime()
			} else if !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
		}
	}
	digests := slices.Sorted(maps.Keys(written))
	slices.SortStableFunc(digests, func(a, b string) int { return written[a].Compare(written[b]) })
	return digests, nil
}

// Past goes by the times of files.
func (f *Folder) Past(_ context.Context, repository, tag string) (past transfer.Past, err error) {
	if info, err := os.Stat(f.in(repository, "_manifests/tags", tag, "current/link")); err == nil { // or Resolve tells
		past.Pushed = info.ModTime()
	}
	past.Earlier, err = links(f.in(repository, "_manifests/tags", tag, "index"))
	return past, err
}

// Manifests returns a repository's revisions.
func (f *Folder) Manifests(_ context.Context, repository string) ([]string, error) {
	return links(f.in(repository, "_manifests/revisions"))
}

// Manifest reads a revision.
func (f *Folder) Manifest(_ context.Context, repository, digest string) (transfer.Manifest, error) {
	content, _, err := f.data(f.in(repository, "_manifests/revisions"), digest)
	if err != nil {
		return transfer.Manifest{}, err
	}
	return transfer.ReadManifest(digest, "", content)
}

// Referrers reads them from the manifests, since docker-registry does not list them.
func (f *Folder) Referrers(ctx context.Context, repository, digest string) ([]string, error) {
	return f.referrers.Find(ctx, f, repository, digest)
}

// Blob reads a blob.
func (f *Folder) Blob(_ context.Context, repository, digest string) (io.ReadCloser, int64, error) {
	return f.data(f.in(repository, "_layers"), digest)
}

// BlobSize returns the size of a blob's file.
func (f *Folder) BlobSize(ctx context.Context, repository, digest string) (int64, error) {
	return transfer.SizeOf(f.Blob(ctx, repository, digest))
}

// data opens the bytes that a link in dir leads to. Without one they are deleted, or another repository's. Its name says
// enough, except for what was pushed as sha512: that is stored as sha256.
func (f *Folder) data(dir, digest string) (io.ReadCloser, int64, error) {
	algorithm, hex, ok := reference.SplitDigest(digest)
	if !ok {
		return nil, 0, transfer.Errorf(transfer.ErrDamaged, "%q is not a digest", digest)
	}
	stored, err := readLink(filepath.Join(dir, algorithm, hex, "link"))
	if err == nil && algorithm != reference.SHA256 {
		algorithm, hex, _ = reference.SplitDigest(stored)
	} else if err != nil && !errors.Is(err, transfer.ErrDamaged) {
		return nil, 0, err
	}
	return transfer.OpenFile(filepath.Join(f.root, "blobs", algorithm, hex[:2], hex, "data"))
}
