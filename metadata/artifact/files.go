package artifact

import (
	"cmp"
	"io/fs"
	"strings"
)

// titleAnnotation has the name under which oras saves a layer.
const titleAnnotation = "org.opencontainers.image.title"

// Name returns the name that a layer gives its file; empty if it gives none. It is any text, and may be no path at all.
func (d Descriptor) Name() string {
	return cmp.Or(d.Annotations[titleAnnotation], d.Annotations["org.cncf.model.filepath"], d.Annotations["org.cnai.model.filepath"])
}

// Titled reports whether oras pull would save all layers: it passes over those without a title, and refuses a title that is there
// twice or leads out of its folder.
func (m *Manifest) Titled() bool {
	seen := make(map[string]bool, len(m.Layers))
	for _, layer := range m.Layers {
		title := strings.TrimPrefix(layer.Annotations[titleAnnotation], "./")
		if !fs.ValidPath(title) || strings.ContainsAny(title, "\\\x00") || seen[title] {
			return false
		}
		seen[title] = true
	}
	return len(seen) > 0
}

// The conventions by which models are put into manifests.
const (
	ModelPack   = "ModelPack"
	DockerModel = "Docker"
	Ollama      = "Ollama"
	KitOps      = "KitOps"
)

func packagingOf(mediaType string) string {
	switch {
	case strings.HasPrefix(mediaType, "application/vnd.cncf.model."), strings.HasPrefix(mediaType, "application/vnd.cnai.model."):
		return ModelPack
	case strings.HasPrefix(mediaType, "application/vnd.docker.ai."):
		return DockerModel
	case strings.HasPrefix(mediaType, "application/vnd.ollama.image."):
		return Ollama
	case strings.HasPrefix(mediaType, "application/vnd.kitops.modelkit."):
		return KitOps
	}
	return ""
}

// Packaging returns the convention that a model follows; empty for plain files.
func (m *Manifest) Packaging() string {
	packaging := cmp.Or(packagingOf(m.ArtifactType), packagingOf(m.Config.MediaType))
	for _, layer := range m.Layers {
		packaging = cmp.Or(packaging, packagingOf(layer.MediaType))
	}
	return packaging
}

// WeightsFormat returns the format of the weights that a layer holds, by its name or type; empty if it is not known to hold any.
func (d Descriptor) WeightsFormat() string {
	name := strings.ToLower(d.Name())
	for _, format := range []string{"GGUF", "Safetensors", "ONNX"} {
		if lower := strings.ToLower(format); strings.HasSuffix(name, "."+lower) || strings.Contains(d.MediaType, "."+lower) {
			return format
		}
	}
	return ""
}
