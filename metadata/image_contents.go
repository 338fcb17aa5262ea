package metadata

import (
	"context"
	"errors"
	"strings"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// What people are shown of a repository comes from many records. They are read here in one view, so that they fit together and cost
// one read index; what they mean is up to the caller, since a panic in a view ends the node.

// ImageRecords is a manifest with what the state alone knows of its parts.
type ImageRecords struct {
	// Manifest has its bytes, unless it is stored as a blob.
	Manifest *proto.Manifest
	// Config are the bytes of an image's config if the state has them, which is so for most.
	Config []byte
	// Parts are the manifests that an index lists and the repository has, by digest.
	Parts map[string]*ImageRecords
	// Partial says that there are further parts, which would have been too much to read.
	Partial bool
}

// TagRecords is a tag with what it points at. Tags that point at the same manifest share that.
type TagRecords struct {
	Name  string
	Tag   *proto.Tag
	Image *ImageRecords
	// Subject is the digest of the image that the tag is attached to, as package attachment says.
	Subject string
}

// TagPage says which tags of a repository are wanted.
type TagPage struct {
	// After is where the page before ended; empty for the first.
	After string
	// Prefix is what names begin with. It counts only in the order of names.
	Prefix string
	// Contains is a part of the names, in any case. Unattached leaves out the tags that only carry what is attached to an image.
	Contains   string
	Unattached bool
	Limit      int
	// Newest wants the tags that were pushed last first, Highest the highest versions. Otherwise they are in the order of names.
	Newest, Highest bool
}

const (
	// tagPageBytes bounds what one page of tags reads, in bytes of manifests and configs.
	tagPageBytes = 4 << 20
	// partBytes is what the record of a manifest counts for at least.
	partBytes = 1 << 10
	// maxParts is how many manifests of an index come with their content.
	maxParts = 64
	// imageBytes bounds what one image has of manifests and configs.
	imageBytes = 8 << 20
)

// TagPage returns some tags, and where the next page begins; empty after the last tag. A page has fewer tags than wanted if their images
// are large, or if very many were left out. Errors: ErrRepositoryUnknown, ErrUnavailable; ErrLevel or ErrTagsUnsorted for the newest or
// highest tags of a cluster that was upgraded.
func (s *Store) TagPage(ctx context.Context, repository string, page TagPage) (tags []TagRecords, next string, err error) {
	if !isName(repository) {
		return nil, "", ErrRepositoryUnknown
	}
	limit := max(1, pageLimit(page.Limit))
	err = s.readNamed(ctx, func(v view) error {
		places, after, err := v.tagPlaces(repository, page, limit)
		if next = after; err == nil && len(places) == 0 {
			err = v.notFound(repository, nil)
		}
		if err != nil {
			return err
		}
		r := imageReader{view: v, repository: repository, left: tagPageBytes, known: map[string]*ImageRecords{}}
		for i, place := range places {
			if i > 0 && r.left <= 0 {
				next = places[i-1]
				break
			}
			tag := TagRecords{Name: string(page.tagAt([]byte(place))), Tag: &proto.Tag{}}
			if err := v.MustRecord(bucketTags, keyOf(repository, tag.Name), tag.Tag); err != nil {
				return err
			}
			if tag.Image, err = r.image(tag.Tag.GetDigest(), false); err != nil {
				return err
			}
			if tag.Subject, err = v.tagSubject(repository, tag.Name, tag.Tag.GetDigest()); err != nil {
				return err
			}
			tags = append(tags, tag)
		}
		return nil
	})
	return tags, next, err
}

// ImageRecords returns the image that a tag or digest names, with the content of at most maxParts of its parts. With a tag, it
// comes with the tag's record. Errors: ErrManifestUnknown, ErrRepositoryUnknown, ErrUnavailable.
func (s *Store) ImageRecords(ctx context.Context, repository, reference string) (image *ImageRecords, tag *proto.Tag, err error) {
	if !isName(repository) || !isName(reference) {
		return nil, nil, ErrManifestUnknown
	}
	err = s.readNamed(ctx, func(v view) error {
		digest := reference
		if !strings.Contains(reference, ":") {
			tag = &proto.Tag{}
			found, err := v.Record(bucketTags, keyOf(repository, reference), tag)
			if err == nil && !found {
				err = v.notFound(repository, ErrManifestUnknown)
			}
			if err != nil {
				return err
			}
			digest = tag.GetDigest()
		}
		found, err := v.Has(bucketManifestAges, keyOf(repository, digest))
		if err == nil && !found {
			err = v.notFound(repository, ErrManifestUnknown)
		}
		if err != nil {
			return err
		}
		r := imageReader{view: v, repository: repository, left: imageBytes, known: map[string]*ImageRecords{}}
		image, err = r.image(digest, true)
		return err
	})
	return image, tag, s.explainAbsence(repository, reference, err)
}

// imageReader reads images of a repository until it has read enough.
type imageReader struct {
	view
	repository string
	// left is how many bytes may still be read. An image that was begun may take up to imageBytes more.
	left  int
	known map[string]*ImageRecords
}

// image reads a manifest that exists. If whole is set, its parts come with their content.
func (r *imageReader) image(digest string, whole bool) (*ImageRecords, error) {
	if known := r.known[digest]; known != nil {
		return known, nil
	}
	manifest, err := r.manifest(r.repository, digest)
	if err != nil {
		return nil, errors.Join(ErrCorrupt, err)
	}
	image := &ImageRecords{Manifest: manifest, Parts: map[string]*ImageRecords{}}
	r.known[digest] = image
	r.left -= max(partBytes, int(manifest.GetSize()))
	for _, part := range manifest.GetManifests() {
		if r.left <= -imageBytes {
			image.Partial = true
			break
		}
		if err := r.part(image, part.GetDigest(), whole && len(image.Parts) < maxParts && r.left > 0); err != nil {
			return nil, err
		}
	}
	if len(manifest.GetManifests()) == 0 {
		image.Config, err = r.config(manifest)
	}
	return image, err
}

// part reads a manifest that an index lists, unless it is missing.
func (r *imageReader) part(of *ImageRecords, digest string, whole bool) error {
	key := keyOf(r.repository, digest)
	manifest := &proto.Manifest{}
	found, err := r.Record(bucketManifests, key, manifest)
	if err != nil || !found {
		return err
	}
	r.left -= max(partBytes, pb.Size(manifest))
	part := &ImageRecords{Manifest: manifest}
	of.Parts[digest] = part
	if !whole {
		return nil
	}
	if part.Manifest, err = r.manifest(r.repository, digest); err != nil {
		return err
	}
	r.left -= int(manifest.GetSize())
	part.Config, err = r.config(manifest)
	return err
}

// config returns the bytes of an image's config, the first blob that its manifest has, or nil if they are not in the state.
func (r *imageReader) config(manifest *proto.Manifest) ([]byte, error) {
	if len(manifest.GetBlobs()) == 0 || manifest.GetBlobs()[0].GetSize() > MaxInlineExtentEnd {
		return nil, nil
	}
	digest := manifest.GetBlobs()[0].GetDigest()
	if linked, err := r.Has(bucketLinks, keyOf(r.repository, digest)); err != nil || !linked {
		return nil, err
	}
	blob, err := r.blob(digest)
	if err != nil || blob.GetSize() > MaxInlineExtentEnd {
		return nil, err
	}
	var content []byte
	for _, extent := range blob.GetExtents() {
		if !isInline(extent) {
			return nil, nil
		}
		content = append(content, extent.GetContent()...)
	}
	r.left -= len(content)
	return content, nil
}

// TaggedManifests returns the manifests that some tags point at, by tag. Unknown tags are left out. Error: ErrUnavailable.
func (s *Store) TaggedManifests(ctx context.Context, repository string, tags ...string) (manifests map[string]*proto.Manifest, err error) {
	err = s.readNamed(ctx, func(v view) error {
		manifests = map[string]*proto.Manifest{}
		for _, name := range tags {
			var tag proto.Tag
			found, err := v.Record(bucketTags, keyOf(repository, name), &tag)
			if err != nil || !found {
				if err != nil {
					return err
				}
				continue
			}
			if manifests[name], err = v.manifest(repository, tag.GetDigest()); err != nil {
				return err
			}
		}
		return nil
	})
	return manifests, err
}

// ManifestsFrom returns at most limit digests of a repository's manifests that begin with a text. Error: ErrUnavailable.
func (s *Store) ManifestsFrom(ctx context.Context, repository, text string, limit int) ([]string, error) {
	return s.namesFrom(ctx, bucketManifests, repository, text, limit)
}

// TagsFrom returns at most limit tags of a repository that begin with a text. Error: ErrUnavailable.
func (s *Store) TagsFrom(ctx context.Context, repository, text string, limit int) ([]string, error) {
	return s.namesFrom(ctx, bucketTags, repository, text, limit)
}

func (s *Store) namesFrom(ctx context.Context, b bucket, repository, text string, limit int) (names []string, err error) {
	err = s.readNamed(ctx, func(v view) error {
		names, _, err = v.Suffixes(b, span{Prefix: keyOf(repository, text)}, limit)
		return err
	})
	for i := range names {
		names[i] = text + names[i]
	}
	return names, err
}
