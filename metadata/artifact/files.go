package artifact

import (
	"cmp"
	"io/fs"
	"strings"
	"unicode"
)

// titleAnnotation has the name under which oras saves a layer.
const titleAnnotation = "org.opencontainers.image.title"

// Name returns the name that a layer gives its file; empty if it gives none. It is any text, and may be no path at all.
func (d Descriptor) Name() string {
	return cmp.Or(d.Annotations[titleAnnotation], d.Annotations["org.cncf.model.filepath"], d.Annotations["org.cnai.model.filepath"])
}

// maxChartName bounds what a manifest's annotations add to the name of each layer, in bytes.
const maxChartName = 200

// FileNames returns what to call each of the manifest's layers: its own name, or else one that is made from its type. The name of a
// layer that packs its file into an archive ends as that archive's would.
func (m *Manifest) FileNames() []string {
	chart := strings.Trim(m.Annotations[titleAnnotation]+"-"+m.Annotations["org.opencontainers.image.version"], "-")
	if chart == "" || len(chart) > maxChartName {
		chart = "chart"
	}
	kind, names := m.Kind(), make([]string, len(m.Layers))
	for i, layer := range m.Layers {
		names[i] = fileName(layer, kind, chart)
	}
	return names
}

// fileName names a layer of an artifact of a kind. chart is the name and version of that artifact, if it is one.
func fileName(layer Descriptor, kind Kind, chart string) string {
	if layer.Name() == "" {
		return madeUpName(layer, kind, chart)
	}
	return strings.TrimSuffix(layer.Name(), layer.Archive()) + layer.Archive()
}

// Archive returns ".tar", ".tar.gz" or ".tar.zst" for a layer into which a tool has packed files; empty for one that is a file itself.
func (d Descriptor) Archive() string {
	if packagingOf(d.MediaType) == "" && d.Annotations["io.deis.oras.content.unpack"] != "true" {
		return "" // Unless told otherwise, oras calls any file a tar.
	}
	return archiveSuffix(d.MediaType)
}

func madeUpName(layer Descriptor, kind Kind, chart string) string {
	_, encoded, _ := strings.Cut(layer.Digest, ":")
	id, mediaType := encoded[:min(len(encoded), 12)], layer.MediaType
	switch {
	case strings.HasPrefix(mediaType, "application/vnd.cncf.helm.chart.provenance."):
		return chart + ".tgz.prov"
	case layer.IsChart() && kind == Chart:
		return chart + ".tgz"
	case layer.WeightsFormat() != "":
		return "model-" + id + "." + strings.ToLower(layer.WeightsFormat()) + archiveSuffix(mediaType)
	case packagingOf(mediaType) != "": // such as application/vnd.ollama.image.template, or application/vnd.kitops.modelkit.code.v1.tar
		words := strings.SplitN(mediaType, ".", 5)
		return words[3] + "-" + id + archiveSuffix(mediaType)
	case strings.Contains(mediaType, "sigstore.bundle"):
		return string(kind) + "-" + id + ".sigstore.json"
	case strings.HasSuffix(mediaType, "json"):
		return id + ".json"
	}
	return id + archiveSuffix(mediaType)
}

func archiveSuffix(mediaType string) string {
	switch {
	case strings.HasSuffix(mediaType, ".tar"):
		return ".tar"
	case hasSuffix(mediaType, "tar+gzip", "tar.gzip"):
		return ".tar.gz"
	case strings.HasSuffix(mediaType, "tar+zstd"):
		return ".tar.zst"
	}
	return ""
}

// maxSafeName is the length of the longest safe name, in characters. File systems allow 255 bytes.
const maxSafeName = 60

// SafeName returns the end of a file's name as it can be saved anywhere, and stand in a shell's command without quotes. It names no
// folder, no hidden file and no flag.
func SafeName(name string) string {
	safe := []rune(name[strings.LastIndexAny(name, `/\`)+1:])
	safe = safe[max(0, len(safe)-maxSafeName):]
	for i, c := range safe {
		if !unicode.IsLetter(c) && !unicode.IsDigit(c) && !strings.ContainsRune(".-+", c) {
			safe[i] = '_'
		}
	}
	return cmp.Or(strings.TrimLeft(string(safe), ".-"), "file")
}

// IsChart reports whether a layer is the archive of a Helm chart. The second type is that of helm before 3.7.
func (d Descriptor) IsChart() bool {
	return d.MediaType == "application/vnd.cncf.helm.chart.content.v1.tar+gzip" || d.MediaType == "application/tar+gzip"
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
	if d.MediaType == "application/vnd.ollama.image.model" {
		return "GGUF"
	}
	name := strings.ToLower(d.Name())
	for _, format := range []string{"GGUF", "Safetensors", "ONNX"} {
		if lower := strings.ToLower(format); strings.HasSuffix(name, "."+lower) || strings.Contains(d.MediaType, "."+lower) {
			return format
		}
	}
	return ""
}
