package contents

import (
	"encoding/json"
	"slices"

	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/proto"
)

// manifestJSON is what is shown of a manifest. The registry has checked its JSON when it was pushed.
type manifestJSON struct {
	Config      descriptorJSON    `json:"config"`
	Layers      []descriptorJSON  `json:"layers"`
	Manifests   []descriptorJSON  `json:"manifests"`
	Annotations map[string]string `json:"annotations"`
}

type descriptorJSON struct {
	artifact.Descriptor
	Platform *platformJSON `json:"platform"`
}

// platformJSON is a platform, in an index or in a config.
type platformJSON struct {
	OS           string `json:"os"`
	Architecture string `json:"architecture"`
	Variant      string `json:"variant"`
	OSVersion    string `json:"os.version"`
}

// name returns a platform as clients write it; empty if it is not known.
func (p *platformJSON) name() string {
	if p == nil || p.OS == "" || p.Architecture == "" || p.OS == "unknown" {
		return ""
	}
	name := p.OS + "/" + p.Architecture
	if p.Variant != "" {
		name += "/" + p.Variant
	}
	return name
}

// referenceDigestAnnotation names the manifest of an index that an attestation of BuildKit is about.
const referenceDigestAnnotation = "vnd.docker.reference.digest"

func isIndex(mediaType string) bool {
	return mediaType == manifests.OCIIndexType || mediaType == manifests.DockerListType
}

// artifactType says what a manifest is, if it is no image to run.
func artifactType(manifest *proto.Manifest) string {
	if artifact.IsImageConfig(manifest.GetArtifactType()) {
		return ""
	}
	return manifest.GetArtifactType()
}

// Kinds returns the values of an image's kind.
func Kinds() []string {
	return []string{"image", "chart", "model", "sbom", "files", "signature", "attestation", "build-cache", "lazy-index"}
}

// kindAndTitled returns Kind and Titled of a tag or an image.
func kindAndTitled(manifest *artifact.Manifest) (kind string, titled bool) {
	is := manifest.Kind()
	return string(is), is != artifact.Image && manifest.Titled()
}

// platformsOf returns the platforms of an image as far as the state alone knows them, never nil.
func platformsOf(image *metadata.ImageRecords) []string {
	platforms := []string{}
	note := func(p *platformJSON) {
		if name := p.name(); name != "" && !slices.Contains(platforms, name) {
			platforms = append(platforms, name)
		}
	}
	if !isIndex(image.Manifest.GetMediaType()) {
		if artifact.IsImageConfig(image.Manifest.GetArtifactType()) {
			var p platformJSON
			_ = json.Unmarshal(image.Config, &p) // What is no JSON has no platform.
			note(&p)
		}
		return platforms
	}
	var index manifestJSON
	_ = json.Unmarshal(image.Manifest.GetContent(), &index) // One that is stored as a blob has none here.
	for _, d := range index.Manifests[:min(len(index.Manifests), maxPlatforms)] {
		if !d.EntryKind().IsAuxiliary() {
			note(d.Platform)
		}
	}
	return platforms
}

// maxPlatforms is how many manifests of an index are looked at.
const maxPlatforms = 256

// bytesOf adds up an image's blobs and manifests, each once.
func bytesOf(image *metadata.ImageRecords) (total uint64) {
	seen := map[string]bool{}
	add := func(digest string, size uint64) {
		if !seen[digest] {
			seen[digest] = true
			total += size
		}
	}
	count := func(manifest *proto.Manifest) {
		add(manifest.GetDigest(), manifest.GetSize())
		for _, d := range slices.Concat(manifest.GetBlobs(), manifest.GetOptionalBlobs()) {
			add(d.GetDigest(), d.GetSize())
		}
	}
	count(image.Manifest)
	for _, part := range image.Parts {
		count(part.Manifest)
	}
	return total
}
