package retention

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/oci/smallblob"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/metadata/retention"
	"github.com/atollregistry/atoll/proto"
)

// Labels and build times are in configs, which the state machine does not parse. They are read for each look at a repository, as
// far as its rules depend on them. The state has most configs itself.

const (
	expiryLabel  = "quay.expires-after"
	createdLabel = "org.opencontainers.image.created"
	// maxConfigBytes is the size of the largest config that is read.
	maxConfigBytes = 4 << 20
	// maxParts bounds the manifests that are read for one image, with those of indexes within its index.
	maxParts = 1000
)

// firstBuild is before the first container image. Reproducible builds claim times like 1970 and 1980.
var firstBuild = time.Date(2010, 1, 1, 0, 0, 0, 0, time.UTC)

// Blobs reads the bytes of blobs. *blobstore.Store is one.
type Blobs interface {
	Read(ctx context.Context, extents []*proto.Extent, offset, length uint64) (io.ReadCloser, error)
}

// ReadFrom gives the Keeper the cluster's blobs, before its first use. Without them it keeps the tags whose configs it needs and
// the state does not have.
func (k *Keeper) ReadFrom(blobs Blobs) { k.blobs = blobs }

// contentReader reads what the images of one repository say of themselves.
type contentReader struct {
	*Keeper
	repository string
	rules      *policy.Retention
}

// image returns an error only for a failure of the metadata. What can't be read of the image makes it Unread.
func (r contentReader) image(ctx context.Context, digest string, into *retention.Content) error {
	whole, err := metadata.Walk([]string{digest}, maxParts, func(part string) ([]string, error) {
		manifest, err := r.store.Manifest(ctx, r.repository, part)
		if errors.Is(err, metadata.ErrManifestUnknown) || errors.Is(err, metadata.ErrRepositoryUnknown) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		r.manifest(ctx, manifest, into)
		return metadata.DirectParts(manifest), nil
	})
	into.Unread = into.Unread || !whole
	return err
}

// manifest adds what one manifest and its config say.
func (r contentReader) manifest(ctx context.Context, manifest *proto.Manifest, into *retention.Content) {
	var document struct {
		Annotations map[string]string
		Config      struct{ MediaType, Digest string }
		Manifests   []struct{ Annotations map[string]string }
	}
	content, err := smallblob.Manifest(ctx, r.store, r, r.repository, manifest)
	if err != nil {
		into.Unread = true
	}
	_ = json.Unmarshal(content, &document) // It was checked when it was pushed.
	labels := map[string]string{}
	maps.Copy(labels, document.Annotations)
	annotations := []map[string]string{document.Annotations}
	for _, listed := range document.Manifests {
		annotations = append(annotations, listed.Annotations)
	}
	if artifact.IsImageConfig(document.Config.MediaType) {
		if created := r.config(ctx, document.Config.Digest, into); created != "" {
			labels[createdLabel] = created
		}
	}
	if built, err := time.Parse(time.RFC3339, labels[createdLabel]); err == nil && built.After(firstBuild) && built.After(into.Built) {
		into.Built = built
	}
	r.addLabels(into, annotations...)
}

// config adds the labels of an image's config, and returns when it says that the image was built.
func (r contentReader) config(ctx context.Context, digest string, into *retention.Content) (created string) {
	blob, err := r.store.Blob(ctx, r.repository, digest)
	if errors.Is(err, metadata.ErrBlobUnknown) { // as in a cached repository
		return ""
	}
	var content []byte
	if err == nil {
		content, err = smallblob.Read(ctx, r, blob, maxConfigBytes)
	}
	if err != nil {
		into.Unread = true
	}
	var config struct {
		Created string
		Config  struct{ Labels map[string]string }
	}
	_ = json.Unmarshal(content, &config) // Anybody can push anything as a config.
	r.addLabels(into, config.Config.Labels)
	return config.Created
}

// Read implements smallblob.Source. Without the cluster's blobs, it has only the bytes that are inline in the metadata.
func (r contentReader) Read(ctx context.Context, extents []*proto.Extent, offset, length uint64) (io.ReadCloser, error) {
	if r.blobs != nil {
		return r.blobs.Read(ctx, extents, offset, length)
	}
	var inline []byte
	for _, extent := range extents {
		inline = append(inline, extent.GetContent()...)
	}
	return io.NopCloser(io.NewSectionReader(bytes.NewReader(inline), int64(offset), int64(length))), nil
}

// maxLabelSteps bounds the work of matching the labels of one manifest or config. Beyond it they count as unread, which keeps the tag.
const maxLabelSteps = 1 << 24

func (r contentReader) addLabels(into *retention.Content, sets ...map[string]string) {
	steps := 0
	for _, labels := range sets {
		for name, value := range labels {
			steps += r.labelSteps(name, value)
			if steps > maxLabelSteps {
				into.Unread = true
				return
			}
			into.Kept = into.Kept || r.rules.KeepsLabel(name, value)
		}
		into.ExpiresAfter = max(into.ExpiresAfter, parseExpiry(labels[expiryLabel]))
	}
}

// labelSteps returns how many comparisons the rules take at most for one label.
func (r contentReader) labelSteps(name, value string) int {
	steps := len(r.rules.Labels)
	for _, label := range r.rules.Labels {
		if wanted, pattern, _ := strings.Cut(label, "="); wanted == name {
			steps += len(pattern) * len(value)
		}
	}
	return steps
}

var expiryForm = regexp.MustCompile(`^([0-9]{1,9})([smhdw])$`)

// parseExpiry reads a time as Quay has it, like 12h, 3d or 2w. It returns 0 for anything else, such as "never".
func parseExpiry(text string) time.Duration {
	const day, century = 24 * time.Hour, 100 * 365 * 24 * time.Hour
	match := expiryForm.FindStringSubmatch(text)
	if match == nil {
		return 0
	}
	count, _ := strconv.ParseInt(match[1], 10, 64) // nine digits at most
	unit := map[string]time.Duration{"s": time.Second, "m": time.Minute, "h": time.Hour, "d": day, "w": 7 * day}[match[2]]
	return min(time.Duration(count), century/unit) * unit
}

// readContent fills in the content of the images whose tags are wanted.
func (r contentReader) readContent(ctx context.Context, tags []retention.Tag, images []retention.Image, wanted func(retention.Tag) bool) error {
	digests := map[string]bool{}
	for _, tag := range tags {
		if wanted(tag) {
			digests[tag.Digest] = true
		}
	}
	ctx = metadata.WithBarrier(ctx) // Content never changes, so one read index does for all.
	for i := range images {
		if image := &images[i]; digests[image.Digest] {
			if err := errors.Join(r.image(ctx, image.Digest, &image.Content), ctx.Err()); err != nil {
				return err
			}
		}
	}
	return nil
}
