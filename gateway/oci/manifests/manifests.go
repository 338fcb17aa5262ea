// Package manifests parses and validates manifests, and lists what they refer to.
package manifests

import (
	"encoding/json/jsontext"
	"fmt"
	"mime"
	"strings"

	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/proto"
)

// Supported manifest types.
const (
	OCIManifestType    = "application/vnd.oci.image.manifest.v1+json"
	OCIIndexType       = "application/vnd.oci.image.index.v1+json"
	DockerManifestType = "application/vnd.docker.distribution.manifest.v2+json"
	DockerListType     = "application/vnd.docker.distribution.manifest.list.v2+json"
)

// MaxBytes is the largest manifest. Registries must accept 4 MiB, and clients refuse more (containerd,
// containers/image).
const MaxBytes = 4 << 20

// Limits on what one manifest may add to the log and the index of links.
const (
	// MaxReferences is how many descriptors a manifest may have.
	MaxReferences = 4096
	// MaxMediaTypeBytes is the longest media type (RFC 6838 section 4.2).
	MaxMediaTypeBytes = 255
)

// isIndexType reports whether manifests of the type list other manifests.
func isIndexType(mediaType string) bool {
	return mediaType == OCIIndexType || mediaType == DockerListType
}

// isManifestType reports whether a descriptor in an image index refers to a manifest. That includes unsupported types
// that old indexes list.
func isManifestType(mediaType string) bool {
	switch mediaType {
	case OCIManifestType, OCIIndexType, DockerManifestType, DockerListType,
		"application/vnd.oci.artifact.manifest.v1+json",
		"application/vnd.docker.distribution.manifest.v1+json",
		"application/vnd.docker.distribution.manifest.v1+prettyjws":
		return true
	default:
		return false
	}
}

// isNonDistributable reports whether a layer may be missing from the registry.
func isNonDistributable(mediaType string) bool {
	return strings.HasPrefix(mediaType, "application/vnd.oci.image.layer.nondistributable.v1.") ||
		mediaType == "application/vnd.docker.image.rootfs.foreign.diff.tar.gzip" ||
		mediaType == "application/vnd.docker.image.rootfs.foreign.diff.tar"
}

// parsedManifest is the part of a manifest's JSON that the registry needs. A field with null counts as missing.
type parsedManifest struct {
	SchemaVersion int64              `json:"schemaVersion"`
	MediaType     parsedType         `json:"mediaType"`
	ArtifactType  parsedType         `json:"artifactType"`
	Config        *parsedDescriptor  `json:"config"`
	Layers        []parsedDescriptor `json:"layers"`
	Manifests     parsedList         `json:"manifests"`
	// FSLayers are those of docker's schema 1.
	FSLayers    *jsontext.Value   `json:"fsLayers"`
	Subject     *parsedDescriptor `json:"subject"`
	Annotations map[string]string `json:"annotations"`
	Others      otherFields       `json:",embed"`
}

// parsedDescriptor is a descriptor; external says that it has URLs.
type parsedDescriptor struct {
	mediaType string
	digest    string
	size      int64
	external  bool
}

func (d *parsedDescriptor) record() *proto.Descriptor {
	return &proto.Descriptor{MediaType: d.mediaType, Digest: d.digest, Size: uint64(d.size)}
}

// Parse parses a manifest pushed with a Content-Type. It fails with ErrManifestInvalid and the reason, unless all
// clients must read the bytes the same way. The caller sets digest and content.
func Parse(content []byte, contentType string) (*proto.Manifest, error) {
	parsed, err := decodeManifest(content)
	if err != nil {
		return nil, Invalid(err.Error())
	}
	mediaType, problem := parsed.resolveType(contentType)
	if problem == "" {
		problem = parsed.checkShape(mediaType)
	}
	if problem != "" {
		return nil, Invalid(problem)
	}
	manifest := &proto.Manifest{
		MediaType: mediaType, Size: uint64(len(content)), ArtifactType: string(parsed.ArtifactType), Annotations: parsed.Annotations,
	}
	if parsed.Subject != nil {
		manifest.Subject = parsed.Subject.digest
	}
	if isIndexType(mediaType) {
		parsed.linkIndex(manifest)
	} else {
		parsed.linkImage(manifest)
	}
	if manifest.Subject == "" {
		// Only the list of referrers needs these, so keep them out of the log.
		manifest.Annotations = nil
	}
	return manifest, nil
}

// Annotations returns the annotations of a manifest that Parse has accepted.
func Annotations(content []byte) (map[string]string, error) {
	parsed, err := decodeManifest(content)
	if err != nil {
		return nil, err
	}
	return parsed.Annotations, nil
}

// Invalid returns an ErrManifestInvalid with a message for the client.
func Invalid(problem string) error { return refusal.New(refusal.ErrManifestInvalid, problem, nil) }

// resolveType returns the manifest's type. Content-Type and mediaType must agree, so that nobody reads it as something
// else.
func (m *parsedManifest) resolveType(contentType string) (mediaType, problem string) {
	mediaType = string(m.MediaType)
	if contentType != "" {
		sent, _, err := mime.ParseMediaType(contentType)
		if err != nil {
			return "", fmt.Sprintf("Content-Type %q is not a media type", clip(contentType))
		}
		if mediaType != "" && mediaType != sent {
			return "", fmt.Sprintf("mediaType is %q but Content-Type is %q", clip(mediaType), clip(sent))
		}
		mediaType = sent
	}
	switch mediaType {
	case OCIManifestType, OCIIndexType, DockerManifestType, DockerListType:
		return mediaType, ""
	case "":
		return "", "neither Content-Type nor mediaType gives the manifest's type"
	default:
		return "", fmt.Sprintf("manifests of type %q are not supported", clip(mediaType))
	}
}

// checkShape refuses a manifest that does not fit its type, or fits two (CVE-2021-41190).
func (m *parsedManifest) checkShape(mediaType string) (problem string) {
	index, foreign := isIndexType(mediaType), ""
	switch {
	case m.FSLayers != nil:
		foreign = "fsLayers"
	case index && m.Config != nil:
		foreign = "config"
	case index && m.Layers != nil:
		foreign = "layers"
	case !index && m.Manifests.entries != nil:
		foreign = "manifests"
	}
	switch descriptors := len(m.Layers) + len(m.Manifests.entries); {
	case foreign != "":
		return fmt.Sprintf("a manifest of type %q has no %q", mediaType, foreign)
	case m.SchemaVersion != 2:
		return "schemaVersion is not 2"
	case index && !m.Manifests.named:
		return `"manifests" is missing`
	case !index && m.Config == nil:
		return `"config" is missing`
	case descriptors > MaxReferences:
		return fmt.Sprintf("a manifest may have at most %d descriptors; this one has %d", MaxReferences, descriptors)
	}
	return ""
}

// linkImage records what an image manifest refers to: config and layers.
func (m *parsedManifest) linkImage(manifest *proto.Manifest) {
	seen := make(map[string]struct{}, len(m.Layers)+1)
	for _, d := range append([]parsedDescriptor{*m.Config}, m.Layers...) {
		if _, twice := seen[d.digest]; twice {
			continue
		}
		seen[d.digest] = struct{}{}
		d.link(manifest)
	}
	if manifest.ArtifactType == "" {
		// "Listing Referrers" of the OCI distribution specification.
		manifest.ArtifactType = m.Config.mediaType
	}
}

// linkIndex records what an image index lists: manifests, which may be missing (sparse indexes are allowed), and blobs,
// which must exist, as in the cache indexes of BuildKit. A descriptor without a type may be either, and is recorded as
// both.
func (m *parsedManifest) linkIndex(manifest *proto.Manifest) {
	seen := make(map[string]struct{}, len(m.Manifests.entries))
	for _, d := range m.Manifests.entries {
		if _, twice := seen[d.digest]; twice {
			continue
		}
		seen[d.digest] = struct{}{}
		switch {
		case d.mediaType == "":
			manifest.Manifests = append(manifest.Manifests, d.record())
			manifest.OptionalBlobs = append(manifest.OptionalBlobs, d.record())
		case isManifestType(d.mediaType):
			manifest.Manifests = append(manifest.Manifests, d.record())
		default:
			d.link(manifest)
		}
	}
}

// link records a blob that a manifest refers to: a required one, or one that may be stored elsewhere.
func (d *parsedDescriptor) link(manifest *proto.Manifest) {
	if d.external || isNonDistributable(d.mediaType) {
		manifest.OptionalBlobs = append(manifest.OptionalBlobs, d.record())
	} else {
		manifest.Blobs = append(manifest.Blobs, d.record())
	}
}
