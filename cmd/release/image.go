package main

import (
	"archive/tar"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"
	oci "github.com/opencontainers/image-spec/specs-go/v1"
)

// imageUser runs the node, and owns imageFolders.
const imageUser = 65532

var imageFolders = []string{"backup/", "certs/", "data/", "tmp/"}

// image is what deploy/Dockerfile describes, with the licences, for one architecture.
type image struct {
	manifest, config, layer oci.Descriptor
	blobs                   tree
}

// imageConfig has Docker's health check, for which the OCI has only reserved the name.
type imageConfig struct {
	oci.ImageConfig
	Healthcheck healthcheck
}

type healthcheck struct {
	Test                           []string
	Interval, Timeout, StartPeriod time.Duration
}

func (r *release) imageConfig() imageConfig {
	return imageConfig{
		oci.ImageConfig{
			User: fmt.Sprintf("%d:%[1]d", imageUser), Entrypoint: []string{"/atoll"}, Cmd: []string{"serve"}, Labels: r.labels(),
			ExposedPorts: map[string]struct{}{"5000/tcp": {}, "5100/tcp": {}, "5200/tcp": {}},
		},
		healthcheck{
			Test:     []string{"CMD", "/atoll", "node", "health", "--probe=read"},
			Interval: 10 * time.Second, Timeout: 5 * time.Second, StartPeriod: 10 * time.Minute,
		},
	}
}

func (r *release) labels() map[string]string {
	return map[string]string{
		oci.AnnotationTitle: "atoll", oci.AnnotationDescription: "A replicated container registry",
		oci.AnnotationSource: "https://github.com/atollregistry/atoll", oci.AnnotationLicenses: "Apache-2.0",
		oci.AnnotationVersion: r.version, oci.AnnotationRevision: r.commit, oci.AnnotationCreated: r.time.Format(time.RFC3339),
	}
}

func (r *release) newImage(arch string, program []byte, common tree) image {
	files := tree{"atoll": program, "licenses/LICENSE": common["LICENSE"], "licenses/" + noticesFile: common[noticesFile]}
	folders := []tar.Header{{Name: "licenses/", Mode: 0o755}}
	for _, name := range imageFolders {
		folders = append(folders, tar.Header{Name: name, Mode: 0o755, Uid: imageUser, Gid: imageUser})
	}
	layer, platform := r.tar(files, folders...), oci.Platform{OS: "linux", Architecture: arch}
	i := image{blobs: tree{}}
	i.layer = i.blobs.addBlob(oci.MediaTypeImageLayerGzip, r.compress(layer))
	i.config = i.blobs.addBlob(oci.MediaTypeImageConfig, encode(struct {
		oci.Image
		Config imageConfig `json:"config"`
	}{
		oci.Image{
			Created: &r.time, Platform: platform, RootFS: oci.RootFS{Type: "layers", DiffIDs: []digest.Digest{digest.FromBytes(layer)}},
			History: []oci.History{{Created: &r.time, CreatedBy: "go run ./cmd/release"}},
		},
		r.imageConfig(),
	}))
	i.manifest = i.blobs.addBlob(oci.MediaTypeImageManifest, encode(oci.Manifest{
		SchemaVersion: 2, MediaType: oci.MediaTypeImageManifest, Config: i.config, Layers: []oci.Descriptor{i.layer},
	}))
	i.manifest.Platform = &platform
	return i
}

// addImages adds an OCI layout with all architectures, and a file for each that every release of Docker loads.
func (r *release) addImages(images []image) {
	tag := r.tag()
	layout := tree{oci.ImageLayoutFile: encode(oci.ImageLayout{Version: oci.ImageLayoutVersion})}
	var manifests []oci.Descriptor
	for _, i := range images {
		maps.Copy(layout, i.blobs)
		manifests = append(manifests, i.manifest)
		list := []map[string]any{{"Config": blobPath(i.config), "Layers": []string{blobPath(i.layer)}, "RepoTags": []string{"atoll:" + tag}}}
		r.made[r.name("docker_"+i.manifest.Platform.Architecture+".tar")] = r.tar(i.blobs.with("manifest.json", encode(list)))
	}
	all := layout.addBlob(oci.MediaTypeImageIndex, index(r.labels(), manifests...))
	all.Annotations = map[string]string{
		oci.AnnotationRefName: tag, "io.containerd.image.name": "docker.io/library/atoll:" + tag,
		"io.github.atollregistry.repository": "atoll", // or 'atoll image import' would call it library/atoll
	}
	// Without the folders, skopeo can unpack it only as root.
	r.made[r.name("oci.tar")] = r.tar(layout.with(oci.ImageIndexFile, index(nil, all)), tar.Header{Name: "blobs/", Mode: 0o755}, tar.Header{Name: "blobs/sha256/", Mode: 0o755})
}

// tag is the image's.
func (r *release) tag() string { return strings.ReplaceAll(r.version, "+", "_") + r.flavor }

func index(annotations map[string]string, manifests ...oci.Descriptor) []byte {
	return encode(oci.Index{SchemaVersion: 2, MediaType: oci.MediaTypeImageIndex, Manifests: manifests, Annotations: annotations})
}

func (t tree) addBlob(mediaType string, content []byte) oci.Descriptor {
	blob := oci.Descriptor{MediaType: mediaType, Digest: digest.FromBytes(content), Size: int64(len(content))}
	t[blobPath(blob)] = content
	return blob
}

func blobPath(blob oci.Descriptor) string {
	return path.Join(oci.ImageBlobsDir, blob.Digest.Algorithm().String(), blob.Digest.Encoded())
}

func encode(value any) []byte {
	content, err := json.Marshal(value)
	inMemory(err)
	return content
}
