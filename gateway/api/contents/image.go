package contents

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/proto"
)

// Image is what a tag or digest names.
type Image struct {
	Repository    string `json:"repository"`
	Digest        string `json:"digest"`
	MediaType     string `json:"media_type"`
	ArtifactType  string `json:"artifact_type,omitempty" doc:"The type of the artifact, if it is not a runnable image."`
	Kind          string `json:"kind" enum:"image,chart,model,sbom,files,signature,attestation,build-cache,lazy-index" doc:"What it is, according to its manifest."`
	Titled        bool   `json:"titled,omitempty" doc:"It is no image, and each of its layers has a title under which oras pull saves it."`
	ManifestBytes uint64 `json:"manifest_bytes"`
	Bytes         uint64 `json:"bytes" doc:"The size of all its platforms, with each blob counted once."`
	// Created is when the manifest was first pushed to the repository.
	Created *time.Time `json:"created,omitempty" doc:"When it was first pushed to the repository."`
	// Pushed and By are about the tag.
	Pushed *time.Time `json:"pushed,omitempty" doc:"When the tag was pushed or restored last, if it was asked for by tag."`
	By     string     `json:"by,omitempty" doc:"Who pushed it."`
	Origin
	Subject     string            `json:"subject,omitempty" doc:"The digest of the image that it refers to."`
	Annotations map[string]string `json:"annotations,omitempty"`
	Standing
	// Artifact is nil for an image to run, and for an index.
	Artifact *Artifact `json:"artifact,omitempty" doc:"What it holds, unless it is a runnable image or an index."`
	// Platforms has one entry for an image that is no index: itself.
	Platforms []Platform `json:"platforms" doc:"What an index lists, or the image itself."`
	// Omitted is how many manifests of an index are not in platforms.
	Omitted int `json:"omitted,omitempty" doc:"How many more an index lists."`
	// Verification is nil in a comparison.
	Verification *Verification `json:"verification,omitempty" doc:"What the cluster has verified of its signatures and attestations."`
	Broken       bool          `json:"broken,omitempty" doc:"A layer is lost or a platform was deleted, so pulls fail. Pushing the image again heals it."`
	Withdrawn    bool          `json:"withdrawn,omitempty" doc:"Its upstream, or the source of its mirror, has withdrawn it."`
	Refusal      *Refusal      `json:"refusal,omitempty" doc:"Why pulls of it are refused. Absent if it is served."`

	Vulnerabilities *vulnerabilities.Overview `json:"vulnerabilities,omitempty" doc:"As in the list of tags. Absent without advisories, and for what is no image."`
}

// MainPlatforms returns the platforms without the attestations and tables that only serve them.
func (i *Image) MainPlatforms() []Platform {
	return slices.DeleteFunc(slices.Clone(i.Platforms), func(p Platform) bool {
		return p.Attests != "" || p.Kind == string(artifact.LazyIndex) && i.Kind == string(artifact.Image)
	})
}

// Standing is what ties an image to the rest of its repository.
type Standing struct {
	Tags       []string `json:"tags,omitempty" doc:"The tags that point at it, by name. There are at most 20."`
	MoreTags   bool     `json:"more_tags,omitempty"`
	Index      string   `json:"index,omitempty" doc:"The digest of an index that lists it."`
	AttachedTo string   `json:"attached_to,omitempty" doc:"The digest of the image that it belongs to, by its subject or by a tag like sha256-HEX.sig."`
	Immutable  bool     `json:"immutable,omitempty" doc:"It can't be deleted, because of an immutable tag: its own, an index's, or that of the image that it belongs to."`
}

// Platform is an image for one platform.
type Platform struct {
	Name      string `json:"name,omitempty" doc:"Such as linux/arm64/v8."`
	OSVersion string `json:"os_version,omitempty"`
	Digest    string `json:"digest"`
	MediaType string `json:"media_type"`
	Kind      string `json:"kind,omitempty" doc:"What it is, as the kind of an image."`
	// Attests is the digest of the platform that this says something about.
	Attests     string            `json:"attests,omitempty" doc:"Set for a build attestation: the digest of the image that it describes."`
	Annotations map[string]string `json:"annotations,omitempty" doc:"The annotations in the index, or else the image's own."`
	// Missing says that the repository does not have it.
	Missing bool   `json:"missing,omitempty" doc:"The index lists it, and the repository does not have it."`
	Bytes   uint64 `json:"bytes"`
	// Problem says why something is not shown.
	Problem      string  `json:"problem,omitempty" doc:"Why something is not shown, for people."`
	ConfigType   string  `json:"config_type,omitempty" doc:"The config's media type."`
	ConfigDigest string  `json:"config_digest,omitempty" doc:"docker calls it the image's id."`
	Config       *Config `json:"config,omitempty" doc:"How to run the image. Absent if it is not a runnable image."`
	Layers       []Layer `json:"layers"`
	Steps        []Step  `json:"steps,omitempty" doc:"How it was built, as far as it says."`
	// Statements are nil for an image to run.
	Statements []Statement `json:"statements,omitempty" doc:"The parsed content of its files, if it is not a runnable image."`
}

// Layer is a layer of an image, or a file of an artifact.
type Layer struct {
	Digest      string            `json:"digest"`
	MediaType   string            `json:"media_type"`
	Bytes       uint64            `json:"bytes" doc:"The stored size. Most layers are stored compressed."`
	Command     string            `json:"command,omitempty" doc:"What made it."`
	Annotations map[string]string `json:"annotations,omitempty"`
}

func checkReference(text string) error {
	if reference.ValidTag(text) || reference.CheckDigest(text) == nil {
		return nil
	}
	return api.Invalid("the reference is neither a tag nor a digest")
}

// GetImageInput is the input of GetImage.
type GetImageInput struct {
	Repository string `query:"repository" required:"true" maxLength:"255" doc:"The repository's name." example:"team/app"`
	Reference  string `query:"reference" required:"true" maxLength:"255" doc:"A tag or a digest." example:"latest"`
	Package    string `query:"package" maxLength:"255" doc:"Of an SBOM, list only the packages whose name or package URL has this text."`
}

func (c *Contents) getImage(ctx context.Context, in *GetImageInput) (*Image, error) {
	end, err := c.takeTurn(ctx)
	if err != nil {
		return nil, err
	}
	defer end()
	image, err := c.image(ctx, in.Repository, in.Reference)
	if err != nil {
		return nil, err
	}
	standing, err := c.store.Standing(ctx, in.Repository, image.Digest)
	if err != nil {
		return nil, err
	}
	if image.Standing = Standing(standing); image.Subject != "" {
		image.AttachedTo = image.Subject
	}
	if err := c.verifyImage(ctx, image); err != nil {
		return nil, err
	}
	manifest, err := c.store.Manifest(ctx, in.Repository, image.Digest)
	if err != nil {
		return nil, err
	}
	image.Broken = c.isBroken(in.Repository, manifest)
	image.Withdrawn = c.isWithdrawn(in.Repository, manifest.GetDigest())
	image.Refusal = c.refusals(ctx, in.Repository, manifest)[image.Digest]
	if c.findings != nil && image.Kind == string(artifact.Image) {
		image.Vulnerabilities = c.findings.Overviews(ctx, in.Repository, []*proto.Manifest{manifest})[image.Digest]
	}
	if image.Kind != string(artifact.Image) && !isIndex(image.MediaType) {
		image.Artifact, err = c.newReader(in.Repository).artifact(ctx, image, in.Package)
	}
	return image, err
}

// image describes an image to somebody who may pull it.
func (c *Contents) image(ctx context.Context, repository, named string) (*Image, error) {
	if err := checkReference(named); err != nil {
		return nil, err
	}
	records, tag, err := c.store.ImageRecords(ctx, repository, named)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", named, err)
	}
	manifest, r := records.Manifest, c.newReader(repository)
	image := &Image{
		Repository: repository, Digest: manifest.GetDigest(), MediaType: manifest.GetMediaType(), ArtifactType: artifactType(manifest),
		ManifestBytes: manifest.GetSize(), Bytes: bytesOf(records), Created: api.OptionalTime(manifest.GetCreatedUnixMs()),
		Pushed: api.OptionalTime(tag.GetUpdatedUnixMs()), By: tag.GetAccount(), Origin: originOf(tag), Subject: manifest.GetSubject(),
	}
	content, err := r.manifest(ctx, manifest)
	if err != nil {
		return nil, fmt.Errorf("read manifest %s: %w", manifest.GetDigest(), err)
	}
	var parsed manifestJSON
	if err := json.Unmarshal(content, &parsed); err != nil {
		return nil, fmt.Errorf("read manifest %s: %w", manifest.GetDigest(), err)
	}
	image.Annotations = parsed.Annotations
	image.Kind, image.Titled = kindAndTitled(artifact.Parse(content))
	if !isIndex(manifest.GetMediaType()) || image.Kind == string(artifact.BuildCache) && len(manifest.GetManifests()) == 0 {
		parsed.Layers = append(parsed.Layers, parsed.Manifests...) // The index of a cache lists blobs.
		only := Platform{Digest: manifest.GetDigest(), MediaType: manifest.GetMediaType()}
		err := r.describe(ctx, &only, records, &parsed)
		image.Platforms = []Platform{only}
		return image, err
	}
	listed := parsed.Manifests[:min(len(parsed.Manifests), maxPlatforms)]
	image.Platforms, image.Omitted = make([]Platform, 0, len(listed)), len(parsed.Manifests)-len(listed)
	for i := range listed {
		part := records.Parts[listed[i].Digest]
		if part == nil && records.Partial {
			image.Omitted++
			continue
		}
		platform, err := r.platform(ctx, &listed[i], part)
		if err != nil {
			return nil, err
		}
		image.Platforms = append(image.Platforms, platform)
	}
	return image, nil
}

// platform describes what an index lists. records is nil if the repository does not have it.
func (r *reader) platform(ctx context.Context, d *descriptorJSON, records *metadata.ImageRecords) (Platform, error) {
	p := Platform{Name: d.Platform.name(), Digest: d.Digest, MediaType: d.MediaType, Annotations: d.Annotations, Layers: []Layer{}}
	if d.Platform != nil {
		p.OSVersion = d.Platform.OSVersion
	}
	p.Kind = string(d.EntryKind())
	if d.EntryKind() == artifact.Attestation {
		p.Attests = d.Annotations[referenceDigestAnnotation]
	}
	if records == nil {
		p.Missing = true
		return p, nil
	}
	content, err := r.manifest(ctx, records.Manifest)
	if isOurs(ctx, err) {
		return p, err
	}
	if err != nil {
		p.Bytes, p.Problem = bytesOf(records), err.Error()
		return p, nil
	}
	var parsed manifestJSON
	if err := json.Unmarshal(content, &parsed); err != nil {
		return p, fmt.Errorf("read manifest %s: %w", d.Digest, err)
	}
	return p, r.describe(ctx, &p, records, &parsed)
}

// describe adds what the manifest and its config say.
func (r *reader) describe(ctx context.Context, p *Platform, records *metadata.ImageRecords, manifest *manifestJSON) error {
	p.Bytes, p.ConfigType, p.ConfigDigest = bytesOf(records), manifest.Config.MediaType, manifest.Config.Digest
	if p.Annotations == nil {
		p.Annotations = manifest.Annotations
	}
	p.Layers = make([]Layer, len(manifest.Layers))
	for i, d := range manifest.Layers {
		p.Layers[i] = Layer{Digest: d.Digest, MediaType: d.MediaType, Bytes: d.Size, Annotations: d.Annotations}
	}
	kind := artifact.KindOf(records.Manifest)
	p.Kind = string(kind)
	if kind == artifact.BuildCache || kind == artifact.LazyIndex {
		return nil
	}
	if p.Attests != "" || !artifact.IsImageConfig(manifest.Config.MediaType) || kind != artifact.Image {
		var err error
		p.Statements, err = r.statements(ctx, records.Manifest.GetArtifactType(), manifest)
		return err
	}
	content := records.Config
	if !reference.HasDigest(content, manifest.Config.Digest) {
		var err error
		if content, err = r.file(ctx, "config", manifest.Config.Digest); isOurs(ctx, err) {
			return err
		} else if err != nil {
			p.Problem = err.Error()
			return nil
		}
	}
	parsed, problem := parseConfig(content, len(p.Layers))
	if p.Config, p.Steps, p.Problem = parsed.config, parsed.steps, problem; p.Name == "" {
		p.Name, p.OSVersion = parsed.platform.name(), parsed.platform.OSVersion
	}
	for _, step := range p.Steps {
		if step.Layer > 0 {
			p.Layers[step.Layer-1].Command = step.Command
		}
	}
	return nil
}
