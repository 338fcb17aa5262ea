package pull

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/metadata/artifact"
)

// Result is what a pull prints as JSON.
type Result struct {
	Digest      string `json:"digest"`
	Files       []file `json:"files"`
	FromEdge    uint64 `json:"from_edge_bytes"`
	FromCluster uint64 `json:"from_cluster_bytes"`
}

// file is a file in the folder. Its name has slashes on every system.
type file struct {
	Name   string `json:"name"`
	Digest string `json:"digest"`
	Size   int64  `json:"size"`
}

// layer is a file, or an archive of files.
type layer struct {
	file
	// archive is the result of artifact.Descriptor.Archive.
	archive string
}

// key begins the names of the layer's work files. Two files may have the same content, so the digest alone would not do.
func (l layer) key() string {
	return strings.TrimPrefix(reference.DigestOf(reference.SHA256, []byte(l.Digest+" "+l.Name)), "sha256:")
}

// job is one pull.
type job struct {
	*source
	folder *folder
	names  *names
}

func (o *options) pull(ctx context.Context, from *source, name string, platforms transfer.Platforms) (*Result, error) {
	manifest, digest, err := from.manifest(ctx, name, platforms)
	if err != nil {
		return nil, err
	}
	j := &job{source: from, names: newNames()}
	layers, err := plan(manifest, j.names)
	if err != nil {
		return nil, err
	}
	if j.folder, err = openFolder(o.to, o.overwrite); err != nil {
		return nil, err
	}
	defer j.folder.close()
	if err := j.folder.forgetAllBut(layers); err != nil {
		return nil, err
	}
	defer loop.Start(ctx, func(ctx context.Context) { j.progress.show(ctx, layers) })()
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(o.parallel)
	for _, l := range layers {
		group.Go(func() error {
			if err := j.pullLayer(ctx, l); err != nil {
				return fmt.Errorf("%.200q: %w", l.Name, err)
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	return &Result{Digest: digest, Files: j.names.files(), FromEdge: j.fromEdge.Load(), FromCluster: j.fromCluster.Load()}, nil
}

// plan returns the layers to fetch. It claims the names that the manifest tells, so that a bad one is refused before any is written.
func plan(manifest *artifact.Manifest, claimed *names) (layers []layer, err error) {
	if len(manifest.Layers) == 0 {
		return nil, errors.New("it has no files: 'atoll image show' says what it is")
	}
	if manifest.Kind() == artifact.Image && !manifest.Titled() {
		return nil, errors.New("it is a container image, not a set of files: pull it with a container runtime, or write it to a folder with 'atoll image export'")
	}
	seen := map[file]bool{}
	for i, name := range manifest.FileNames() {
		d := manifest.Layers[i]
		if reference.CheckDigest(d.Digest) != nil || d.Size > math.MaxInt64 {
			return nil, fmt.Errorf("its layer %d has no valid digest and size: push it again", i+1)
		}
		l := layer{file{Name: strings.TrimPrefix(name, "./"), Digest: d.Digest, Size: int64(d.Size)}, d.Archive()}
		if l.archive == "" {
			if err := claimed.claim(l.file); err != nil {
				return nil, err
			}
		}
		if id := (file{Name: l.Name, Digest: l.Digest}); !seen[id] {
			seen[id], layers = true, append(layers, l)
		}
	}
	return layers, nil
}

func (j *job) pullLayer(ctx context.Context, l layer) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if there, err := j.isThere(ctx, l); err != nil {
		return err
	} else if there {
		j.progress.done.Add(l.Size)
		return nil
	}
	algorithm, _, _ := reference.SplitDigest(l.Digest)
	download, err := j.folder.openPart(ctx, l.key()+partSuffix, algorithm, fileMode, &j.progress.done)
	if err != nil {
		return err
	}
	defer download.file.Close()
	if err := j.fetch(ctx, l.file, download); err != nil {
		return err
	}
	if l.archive == "" {
		return j.folder.place(download, l.Name)
	}
	files, err := j.unpack(ctx, l, download.file)
	if err != nil {
		return err
	}
	return errors.Join(j.folder.remember(l, files), j.folder.discard(download))
}

// isThere reports whether the folder has all files of a layer.
func (j *job) isThere(ctx context.Context, l layer) (bool, error) {
	if l.archive == "" {
		return j.folder.has(ctx, l.file)
	}
	files := j.folder.recall(l)
	for _, f := range files {
		if err := j.names.claim(f); err != nil {
			return false, err
		}
		if there, err := j.folder.has(ctx, f); !there {
			return false, err
		}
	}
	return len(files) > 0, nil
}
