package transfer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/proto"
)

// maxDepth bounds indexes within indexes.
const maxDepth = 16

var (
	errSchema1 = errors.New("a manifest of schema 1, which today's clients refuse: convert it with 'skopeo copy --format v2s2'")
	// errAbsent tells a manifest that is missing from one whose parts are.
	errAbsent = Errorf(ErrMissing, "absent")
)

// node is a manifest whose parts the target has.
type node struct {
	digest   string
	children []*node
	// lacking counts the manifests that it lists and that are not copied.
	lacking int

	// The repository's manifestLocks guard the rest. stored says that the target has the manifest too.
	// Until then it is kept here, to spare the source a request.
	stored   bool
	manifest Manifest
}

func (r *repository) forget(n *node) {
	unlock := r.manifestLocks.lock(n.digest)
	defer unlock()
	n.manifest = Manifest{}
}

// store copies a manifest by its digest, with its parts.
func (r *repository) store(ctx context.Context, digest string, depth int) (*node, error) {
	n, err := r.prepare(ctx, digest, Head{}, depth)
	if err != nil {
		return nil, err
	}
	defer r.forget(n)
	return n, r.put(ctx, n, Tagging{})
}

// prepare copies the parts of a manifest. there may tell that the target has it. Waiting for others is safe: manifests are
// compared with their digests, so none is a part of itself.
func (r *repository) prepare(ctx context.Context, digest string, there Head, depth int) (*node, error) {
	if !isDigest(digest) {
		return nil, Errorf(ErrDamaged, "%.80q is not a sha256 or sha512 digest", digest)
	}
	if depth > maxDepth {
		return nil, fmt.Errorf("indexes are nested deeper than %d", maxDepth)
	}
	return r.nodes.do(digest, func() (_ *node, err error) {
		if there.Digest != digest {
			if there, err = r.askTarget(ctx, digest); err != nil {
				return nil, err
			}
		}
		n := &node{digest: digest, stored: there.Digest == digest}
		// Who insists, or names a repository in a backup, may be after a layer that was lost at the target.
		whole := n.stored && !r.Overwrite && !(r.Named && r.files != nil)
		if whole && isImage(there.MediaType) {
			return n, nil
		}
		parsed, err := r.read(ctx, n)
		if err == nil && !whole {
			err = r.copyBlobs(ctx, parsed)
		}
		if err == nil {
			err = r.copyChildren(ctx, n, parsed.GetManifests(), depth)
		}
		if err != nil {
			return nil, err
		}
		return n, nil
	})
}

// copyChildren copies what an index lists. A source may hold only some platforms; one that it holds must be whole.
func (r *repository) copyChildren(ctx context.Context, index *node, listed []*proto.Descriptor, depth int) error {
	if len(listed) == 0 {
		return nil
	}
	excluded, all := r.excludeFrom(index)
	if all {
		return r.Platforms.Check(index.manifest.Content)
	}
	var absent []string
	for _, d := range listed {
		if excluded[d.GetDigest()] {
			continue
		}
		child, err := r.store(ctx, d.GetDigest(), depth+1)
		switch {
		case errors.Is(err, errAbsent), errors.Is(err, errSchema1):
			absent = append(absent, d.GetDigest())
		case errors.Is(err, errExcluded):
		case err != nil:
			return err
		default:
			index.children = append(index.children, child)
		}
	}
	switch index.lacking = len(listed) - len(index.children); {
	case len(index.children) == 0 && len(absent) > 0:
		return Errorf(ErrMissing, "the source has none of the %d manifests that index %s lists", len(absent), index.digest)
	case len(index.children) == 0:
		return errExcluded
	case len(absent) > 0:
		r.note(Partial, index.digest, "the source lacks %d of the %d manifests that this index lists, such as %s", len(absent), len(listed), absent[0])
	}
	return nil
}

// read fills in a node's manifest. Registries limit and count such reads, so a target that has it is asked in their place.
func (r *repository) read(ctx context.Context, n *node) (*proto.Manifest, error) {
	end, patience, name := r.source, &r.reads, r.From
	if target, ok := r.target.(Source); ok && n.stored && r.files == nil && !r.SameRegistry && !r.AskSource {
		end, patience, name = target, &r.writes, r.To
	}
	manifest, err := patience.ask(ctx, end.Manifest, name, n.digest)
	if errors.Is(err, ErrNotAdmitted) && patience == &r.writes { // A gate keeps nothing from coming in.
		manifest, err = r.reads.ask(ctx, r.source.Manifest, r.From, n.digest)
	}
	if errors.Is(err, ErrMissing) {
		return nil, Errorf(errAbsent, "manifest %s: %v", n.digest, err)
	}
	if err != nil {
		return nil, fmt.Errorf("manifest %s: %w", n.digest, err)
	}
	manifest.Digest = n.digest
	parsed, err := Parse(manifest)
	if err != nil {
		return nil, err
	}
	n.manifest = Manifest{n.digest, parsed.GetMediaType(), manifest.Content}
	return parsed, nil
}

// put gives the target a manifest that it lacks, or a tag for one.
func (r *repository) put(ctx context.Context, n *node, as Tagging) error {
	unlock := r.manifestLocks.lock(n.digest)
	defer unlock()
	if n.stored && as.Tag == "" {
		return nil
	}
	if !r.DryRun {
		if n.manifest.Content == nil {
			if _, err := r.read(ctx, n); err != nil {
				return err
			}
		}
		as.Use, as.Copied = r.uses[n.digest], !r.BringsBack
		err := r.writes.do(ctx, func() error { return r.target.PutManifest(ctx, r.To, n.manifest, as) })
		if errors.Is(err, ErrRejected) && n.lacking > 0 {
			return fmt.Errorf("the target refuses the incomplete index, of whose manifests %d were not copied; atoll never rewrites an index, "+
				"so copy all platforms, or let the target accept incomplete ones: %w", n.lacking, err)
		}
		if err != nil {
			return err
		}
	}
	if !n.stored {
		n.stored = true
		r.count(func(n *Counts) { n.Manifests++ })
	}
	return nil
}

// Parse compares a manifest with its digest, and returns its type and what it refers to.
func Parse(manifest Manifest) (*proto.Manifest, error) {
	var shape struct {
		SchemaVersion int
		MediaType     string
		Manifests     []struct{}
	}
	_ = json.Unmarshal(manifest.Content, &shape) // what is wrong with it is told below
	if shape.SchemaVersion == 1 {                // Its digest leaves its signatures out.
		return nil, errSchema1
	}
	if !reference.HasDigest(manifest.Content, manifest.Digest) {
		return nil, Errorf(ErrDamaged, "manifest %s: its %d bytes have another digest", manifest.Digest, len(manifest.Content))
	}
	mediaType := manifests.OCIManifestType
	switch {
	case isImage(manifest.MediaType), manifest.MediaType == manifests.OCIIndexType, manifest.MediaType == manifests.DockerListType:
		mediaType = manifest.MediaType
	case shape.Manifests != nil:
		mediaType = manifests.OCIIndexType
	}
	parsed, err := manifests.Parse(manifest.Content, cmp.Or(shape.MediaType, mediaType))
	if err != nil {
		return nil, fmt.Errorf("manifest %s: %w", manifest.Digest, err)
	}
	return parsed, nil
}

func isImage(mediaType string) bool {
	return mediaType == manifests.OCIManifestType || mediaType == manifests.DockerManifestType
}

// ReadManifest reads and closes the bytes of a manifest, for a Source.
func ReadManifest(digest, mediaType string, body io.ReadCloser) (Manifest, error) {
	defer body.Close()
	content, err := io.ReadAll(io.LimitReader(body, manifests.MaxBytes+1))
	if len(content) > manifests.MaxBytes {
		return Manifest{}, Errorf(ErrDamaged, "it has more than %d bytes", manifests.MaxBytes)
	}
	return Manifest{digest, mediaType, content}, err
}
