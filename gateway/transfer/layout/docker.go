package layout

import (
	"runtime"
	"strings"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/proto"
)

// dockerFile lists the images for 'docker load', which reads index.json only with containerd's image store, and for
// 'podman load', which reads it only if there is one image. It knows neither platforms nor artifacts.
const dockerFile = "manifest.json"

type dockerImage struct {
	Config   string
	RepoTags []string
	Layers   []string
}

func (w *Writer) dockerImages(index v1.Index) []*dockerImage {
	images, byManifest := []*dockerImage{}, map[*written]*dockerImage{}
	for _, entry := range index.Manifests {
		manifest := w.runnable(entry.Digest.String())
		if _, tag := nameOf(entry); manifest == nil || isSignature(tag, entry) {
			continue
		}
		image := byManifest[manifest]
		if image == nil {
			image = &dockerImage{Config: blobPath(manifest.Config.Digest)}
			for _, layer := range manifest.Layers {
				image.Layers = append(image.Layers, blobPath(layer.Digest))
			}
			images, byManifest[manifest] = append(images, image), image
		}
		if tagged := entry.Annotations[v1.AnnotationRefName]; tagged != "" {
			image.RepoTags = append(image.RepoTags, tagged)
		}
	}
	return images
}

// isSignature reports whether a tag of an image that looks runnable is attached to another. No index of referrers looks so.
func isSignature(tag string, entry v1.Descriptor) bool {
	if entry.MediaType == manifests.OCIIndexType || entry.MediaType == manifests.DockerListType {
		return false
	}
	subject, _ := attachment.Subject(tag, &proto.Manifest{Digest: entry.Digest.String()}, nil) // which has no parts to fail on
	return subject != ""
}

// runnable returns a manifest if it is a container's image. Of an index it is that for Linux on this machine's processor, or
// else the first.
func (w *Writer) runnable(digest string) (found *written) {
	manifest := w.manifests[digest]
	if manifest == nil || manifest.isImage() {
		return manifest
	}
	for _, child := range manifest.Manifests {
		switch image := w.manifests[child.Digest]; {
		case image == nil || !image.isImage():
		case child.Platform.OS == "linux" && child.Platform.Architecture == runtime.GOARCH:
			return image
		case found == nil:
			found = image
		}
	}
	return found
}

// isImage goes by the layers too, since signatures and attestations have the config of an image.
func (m *written) isImage() bool {
	for _, layer := range m.Layers {
		if !strings.Contains(layer.MediaType, ".tar") {
			return false
		}
	}
	return artifact.IsImageConfig(m.Config.MediaType)
}

// dockerName returns the name under which docker and containerd look for a repository.
func dockerName(repository string) string {
	switch first, _, nested := strings.Cut(repository, "/"); {
	case !nested:
		return "docker.io/library/" + repository
	case strings.Contains(first, ".") || first == "localhost":
		return repository
	default:
		return "docker.io/" + repository
	}
}
