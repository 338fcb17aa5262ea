package transfer

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/metadata/attachment"
)

const (
	// maxPlatforms can be chosen, and a message names maxPlatformsNamed.
	maxPlatforms, maxPlatformsNamed = 32, 8
	// attestedImage is the annotation by which BuildKit's attestations name their image. Their own platform is unknown/unknown.
	attestedImage = "vnd.docker.reference.digest"
)

var (
	errExcluded = Errorf(ErrExcluded, "the index has none of the chosen platforms, and is left out")

	platformForm = regexp.MustCompile(`^[a-z0-9]{1,32}/[a-z0-9_]{1,32}(/[a-z0-9.]{1,32})?$`)
	// kernelNames are what uname calls the architectures.
	kernelNames = map[string]string{"x86_64": "amd64", "aarch64": "arm64", "i386": "386", "i686": "386"}
	// usualVariants are meant where an image names none.
	usualVariants = map[string]string{"amd64": "v1", "arm64": "v8", "arm": "v7"}
)

// Platforms are names like linux/amd64 and linux/arm/v7. One without a variant stands for all variants.
type Platforms []string

// ParsePlatforms checks what people have typed, and writes it as images do. It returns nil for "all", and for no names.
func ParsePlatforms(typed []string) (Platforms, error) {
	if len(typed) > maxPlatforms {
		return nil, fmt.Errorf("give at most %d platforms", maxPlatforms)
	}
	var platforms Platforms
	for _, text := range typed {
		name := strings.ToLower(strings.TrimSpace(text))
		if name == "all" && len(typed) == 1 {
			return nil, nil
		}
		if !platformForm.MatchString(name) {
			return nil, fmt.Errorf("%.80q is not a platform: give names like linux/amd64 and linux/arm/v7 with commas between them, or only the word all", text)
		}
		parts := strings.Split(name, "/")
		parts[1] = cmp.Or(kernelNames[parts[1]], parts[1])
		platforms = append(platforms, strings.Join(parts, "/"))
	}
	return platforms, nil
}

// Has reports whether a platform is among them.
func (p Platforms) Has(platform *v1.Platform) bool {
	architecture := cmp.Or(kernelNames[platform.Architecture], platform.Architecture)
	name := platform.OS + "/" + architecture
	return slices.Contains(p, name) || slices.Contains(p, name+"/"+cmp.Or(platform.Variant, usualVariants[architecture]))
}

// exclude returns the digests that an index lists only for other platforms, with their attestations, and whether that leaves no
// platform. Entries that name no platform stay.
func (p Platforms) exclude(index []byte) (excluded map[string]bool, all bool) {
	var listed v1.Index
	if len(p) == 0 || json.Unmarshal(index, &listed) != nil {
		return nil, false
	}
	excluded, chosen := map[string]bool{}, map[string]bool{}
	for _, entry := range listed.Manifests {
		switch digest := entry.Digest.String(); {
		case entry.Platform == nil || entry.Platform.OS == "" || entry.Platform.OS == "unknown":
		case p.Has(entry.Platform):
			chosen[digest] = true
			delete(excluded, digest)
		case !chosen[digest]:
			excluded[digest] = true
		}
	}
	for _, entry := range listed.Manifests {
		if excluded[entry.Annotations[attestedImage]] {
			excluded[entry.Digest.String()] = true
		}
	}
	return excluded, len(excluded) > 0 && len(chosen) == 0
}

// Check returns an error if a manifest is an index with none of the platforms, and names those that it has.
func (p Platforms) Check(manifest []byte) error {
	var index v1.Index
	if _, all := p.exclude(manifest); !all || json.Unmarshal(manifest, &index) != nil {
		return nil
	}
	var names []string
	for _, entry := range index.Manifests {
		if at := entry.Platform; at != nil && at.OS != "unknown" && len(names) < maxPlatformsNamed {
			names = append(names, path.Join(at.OS, at.Architecture, at.Variant))
		}
	}
	return fmt.Errorf("%w: it has %.200s", errExcluded, strings.Join(names, ", "))
}

// excludesTag reports whether a tag is named after the image of another platform. Its manifest must then not come as an untagged one.
func (r *repository) excludesTag(ctx context.Context, j job) bool {
	if !r.isExcluded(AttachedTo(j.Tag)) {
		return false
	}
	if len(r.all) > 0 {
		if head, err := r.resolve(ctx, j.Reference); err == nil {
			r.excluded.Store(attachment.InTags(head.Digest), nil)
		}
	}
	return true
}

// withoutExcluded returns the untagged manifests that belong to no other platform, neither as part of an index nor as a referrer.
func (r *repository) withoutExcluded(ctx context.Context, untagged []string) []string {
	if len(r.Platforms) == 0 {
		return untagged
	}
	subjects := map[string]string{}
	for _, digest := range untagged {
		n := &node{digest: digest}
		if parsed, err := r.read(ctx, n); err == nil { // Otherwise its copy reports the error.
			subjects[digest] = parsed.GetSubject()
			r.excludeFrom(n)
		}
	}
	return slices.DeleteFunc(untagged, func(digest string) bool { return r.isExcluded(digest) || r.isExcluded(subjects[digest]) })
}

// excludeFrom is Platforms.exclude for a manifest that has been read, and remembers the digests.
func (r *repository) excludeFrom(index *node) (excluded map[string]bool, all bool) {
	excluded, all = r.Platforms.exclude(index.manifest.Content)
	for digest := range excluded {
		r.excluded.Store(attachment.InTags(digest), nil)
	}
	return excluded, all
}

// isExcluded reports whether a manifest is known to belong to another platform, and was not copied for another reason.
func (r *repository) isExcluded(digest string) bool {
	_, excluded := r.excluded.Load(attachment.InTags(digest))
	return excluded && !r.nodes.has(digest)
}
