package contents

import (
	"context"
	"encoding/json"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/proto"
)

// Kinds of referrers.
const (
	kindSignature   = "signature"
	kindSBOM        = "sbom"
	kindAttestation = "attestation"
	kindChart       = "chart"
	kindOther       = "other"
)

// Referrer is something that refers to an image.
type Referrer struct {
	Kind         string            `json:"kind" enum:"signature,sbom,attestation,chart,lazy-index,other" doc:"The kind of artifact that it appears to be. This is not verified."`
	Digest       string            `json:"digest"`
	Tag          string            `json:"tag,omitempty" doc:"The tag by which older clients find it."`
	MediaType    string            `json:"media_type"`
	ArtifactType string            `json:"artifact_type,omitempty"`
	Bytes        uint64            `json:"bytes" doc:"With its blobs."`
	Annotations  map[string]string `json:"annotations,omitempty" doc:"The annotations of very large manifests are left out: see the image."`
	// Files is what a tag of older clients holds.
	Files []Layer `json:"files,omitempty" doc:"What a tag of older clients holds: each may be a signature of its own."`
	// Statements are nil unless they were asked for.
	Statements []Statement `json:"statements,omitempty" doc:"What its files say, if that was asked for."`
}

// fallbackTags are the ends of tags by which older clients of cosign find what refers to an image.
var fallbackTags = []struct{ suffix, kind string }{{signatureSuffix, kindSignature}, {".att", kindAttestation}, {".sbom", kindSBOM}}

const signatureSuffix = ".sig"

// olderTag is the tag by which older clients find what refers to a digest.
func olderTag(digest, suffix string) string { return attachment.Tags(digest)[0] + suffix }

const (
	// referrersAtOnce is how many are read at a time: each may have 128 KiB of annotations.
	referrersAtOnce = 32
	// maxReferrersBytes is from how many bytes of manifests on a page ends.
	maxReferrersBytes = 4 << 20
)

// ListReferrersInput is the input of ListReferrers.
type ListReferrersInput struct {
	Repository string `query:"repository" required:"true" maxLength:"255" doc:"The repository's name." example:"team/app"`
	Reference  string `query:"reference" required:"true" maxLength:"255" doc:"A tag or a digest." example:"latest"`
	api.Page
	Statements bool `query:"statements" doc:"Also read and parse the referrers' files."`
}

func (c *Contents) listReferrers(ctx context.Context, in *ListReferrersInput) (list api.List[Referrer], err error) {
	list.Items = []Referrer{}
	if err := checkReference(in.Reference); err != nil {
		return list, err
	}
	end, err := c.takeTurn(ctx)
	if err != nil {
		return list, err
	}
	defer end()
	digest := in.Reference
	if reference.ValidTag(digest) {
		tagged, err := c.store.TaggedManifests(ctx, in.Repository, digest)
		if err != nil {
			return list, err
		}
		if tagged[in.Reference] == nil {
			return list, metadata.ErrManifestUnknown
		}
		digest = tagged[in.Reference].GetDigest()
	}
	if in.After == "" {
		if list.Items, err = c.byOlderClients(ctx, in.Repository, digest); err != nil {
			return list, err
		}
	}
	if list, err = c.addReferrers(ctx, list, in.Repository, digest, in.Page); err == nil && in.Statements {
		err = c.newReader(in.Repository).addStatements(ctx, list.Items)
	}
	return list, err
}

// addReferrers adds what refers to a digest by its subject. Those of older clients come on top of the limit.
func (c *Contents) addReferrers(ctx context.Context, list api.List[Referrer], repository, digest string, page api.Page) (api.List[Referrer], error) {
	last, read := page.After, uint64(0)
	for left := page.Limit; ; {
		referrers, more, err := c.store.Referrers(ctx, repository, digest, last, min(left, referrersAtOnce))
		if err != nil {
			return list, err
		}
		for _, manifest := range referrers {
			last, read = manifest.GetDigest(), read+manifest.GetSize()
			list.Items = append(list.Items, referrerOf(manifest))
		}
		left -= len(referrers)
		if !more {
			return list, nil
		}
		if left <= 0 || read > maxReferrersBytes {
			list.Next = last
			return list, nil
		}
	}
}

func referrerOf(manifest *proto.Manifest) Referrer {
	return Referrer{
		Kind:   kindOf(manifest.GetArtifactType(), manifest.GetAnnotations()),
		Digest: manifest.GetDigest(), MediaType: manifest.GetMediaType(), ArtifactType: artifactType(manifest),
		Bytes: bytesOf(&metadata.ImageRecords{Manifest: manifest}), Annotations: manifest.GetAnnotations(),
	}
}

// kindOf says what a referrer seems to be. Referrers have fewer kinds than artifacts.
func kindOf(artifactType string, annotations map[string]string) string {
	kind := (&artifact.Manifest{ArtifactType: artifactType, Annotations: annotations}).Kind()
	if kind.IsStatement() || kind == artifact.Chart || kind == artifact.LazyIndex {
		return string(kind)
	}
	return kindOther
}

// byOlderClients returns what the tags hold by which older clients find what refers to a digest.
func (c *Contents) byOlderClients(ctx context.Context, repository, digest string) ([]Referrer, error) {
	referrers := []Referrer{}
	names := make([]string, len(fallbackTags))
	for i, tag := range fallbackTags {
		names[i] = olderTag(digest, tag.suffix)
	}
	tagged, err := c.store.AttachedManifests(ctx, repository, names...)
	if err != nil {
		return nil, err
	}
	for i, tag := range fallbackTags {
		manifest := tagged[names[i]]
		if manifest == nil {
			continue
		}
		r := referrerOf(manifest)
		r.Kind, r.Tag = tag.kind, names[i]
		var parsed manifestJSON
		if json.Unmarshal(manifest.GetContent(), &parsed) == nil { // One that is stored as a blob has no content here.
			r.Annotations = parsed.Annotations
			for _, d := range parsed.Layers {
				r.Files = append(r.Files, Layer{Digest: d.Digest, MediaType: d.MediaType, Bytes: d.Size, Annotations: d.Annotations})
			}
		}
		referrers = append(referrers, r)
	}
	return referrers, nil
}
