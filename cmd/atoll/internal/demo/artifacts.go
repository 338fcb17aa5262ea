package demo

import (
	"context"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"go.yaml.in/yaml/v3"
)

// artifact is a push of something that is no image.
type artifact struct {
	who, repository, description string
	artifactType                 string
	config                       blob
	files                        []blob
	tags                         []string
}

// anyFile is the type that oras gives to a file unless told otherwise.
const anyFile = ocispec.MediaTypeImageLayer

func (f *filler) pushArtifacts(ctx context.Context) error {
	const plain = "application/vnd.unknown.artifact.v1"
	embeddings := []blob{titled("model.onnx", anyFile, noise("embeddings", 4300)), titled("vocabulary.txt", anyFile, []byte("[PAD]\n[UNK]\nshirt\nshoe\n"))}
	till := []blob{titled("till.cdx.json", "application/vnd.cyclonedx+json", encode(cycloneDX("till", f.now, slices.Concat(debian.packages, webPackages))))}
	for i, a := range []artifact{
		{"chen", "ml/product-embeddings", "Finds similar products by their descriptions", plain, noConfig, embeddings, []string{"2026.11", "latest"}},
		assistant(),
		{"ann", "tools/shopctl", "The command line for the shop's API", plain, noConfig, shopctl("1.7.2"), []string{"1.7.2"}},
		{"ann", "tools/shopctl", "The command line for the shop's API", plain, noConfig, shopctl("1.8.0"), []string{"1.8.0", "latest"}},
		{"ben", "shop/sboms/till", "What is installed on the tills in the stores", "application/vnd.cyclonedx+json", noConfig, till, []string{"5.1.0"}},
	} {
		f.pushedAt = f.now.AddDate(0, 0, 14*i-68)
		manifest := ocispec.Manifest{ArtifactType: a.artifactType, Annotations: map[string]string{ocispec.AnnotationDescription: a.description}}
		if _, err := f.push(ctx, f.repository(a.who, a.repository), manifest, a.config, a.files, a.tags...); err != nil {
			return fmt.Errorf("%s: %w", a.repository, err)
		}
	}
	return nil
}

// assistant is a model as CNCF ModelPack has it.
func assistant() artifact {
	files := []blob{
		titled("assistant-q4_k_m.gguf", "application/vnd.cncf.model.weight.v1.raw", noise("assistant", 11_800)),
		titled("config.json", "application/vnd.cncf.model.weight.config.v1.raw", encode(object{"context_length": 4096, "temperature": 0.2})),
		titled("README.md", "application/vnd.cncf.model.doc.v1.raw", text("assistant.md")),
	}
	var digests []digest.Digest
	for _, file := range files {
		file.Annotations["org.cncf.model.filepath"] = file.Annotations[ocispec.AnnotationTitle]
		digests = append(digests, file.Digest)
	}
	config := newBlob("application/vnd.cncf.model.config.v1+json", encode(object{
		"descriptor": object{"name": "support-assistant", "family": "llama", "licenses": []string{"Apache-2.0"}},
		"config":     object{"architecture": "transformer", "format": "gguf", "paramSize": "20m", "quantization": "Q4_K_M"},
		"modelfs":    object{"type": "layers", "diffIds": digests},
	}))
	return artifact{
		"chen", "ml/support-assistant", "Drafts answers to customers' questions", "application/vnd.cncf.model.manifest.v1+json", config, files, []string{"q4", "latest"},
	}
}

// shopctl is a release of a program, with its checksums.
func shopctl(version string) (files []blob) {
	var sums strings.Builder
	for i, name := range []string{"shopctl-linux-amd64", "shopctl-darwin-arm64", "shopctl-windows-amd64.exe"} {
		file := titled(name, "application/octet-stream", noise(name+version, 610+40*i))
		files = append(files, file)
		fmt.Fprintf(&sums, "%s  %s\n", file.Digest.Encoded(), name)
	}
	return append(files, titled("SHA256SUMS", "text/plain", []byte(sums.String())))
}

func (f *filler) pushCharts(ctx context.Context) error {
	for _, versions := range [][2]string{{"1.3.2", "2.3.5"}, {"1.4.0", "2.4.1"}} {
		var files []file
		var about object
		fill := strings.NewReplacer("CHART_VERSION", versions[0], "APP_VERSION", versions[1], "REGISTRY", f.Host)
		err := fs.WalkDir(texts, "texts/chart", func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			name := strings.TrimPrefix(path, "texts/chart/")
			content := []byte(fill.Replace(string(text("chart/" + name))))
			if files = append(files, file{"shop/" + name, content}); name == "Chart.yaml" {
				return yaml.Unmarshal(content, &about)
			}
			return nil
		})
		if err != nil {
			return err
		}
		packed, _ := archive(files...)
		manifest := ocispec.Manifest{Annotations: map[string]string{
			ocispec.AnnotationTitle: "shop", ocispec.AnnotationVersion: versions[0], ocispec.AnnotationDescription: fmt.Sprint(about["description"]),
		}}
		config, chart := newBlob("application/vnd.cncf.helm.config.v1+json", encode(about)), newBlob("application/vnd.cncf.helm.chart.content.v1.tar+gzip", packed)
		if _, err := f.push(ctx, f.repository(shopCI, "shop/charts/shop"), manifest, config, []blob{chart}, versions[0]); err != nil {
			return err
		}
	}
	return nil
}

func spdx(name string, now time.Time, packages []software) object {
	var listed []object
	for i, p := range packages {
		listed = append(listed, object{
			"SPDXID": fmt.Sprintf("SPDXRef-Package-%d", i), "name": p.name, "versionInfo": p.version, "licenseDeclared": p.license, "downloadLocation": "NOASSERTION",
			"externalRefs": []object{{"referenceCategory": "PACKAGE-MANAGER", "referenceType": "purl", "referenceLocator": p.purl()}},
		})
	}
	return object{
		"spdxVersion": "SPDX-2.3", "SPDXID": "SPDXRef-DOCUMENT", "dataLicense": "CC0-1.0", "name": name, "documentNamespace": "https://ci.example.com/sboms/" + name,
		"creationInfo": object{"created": now, "creators": []string{"Tool: atoll-demo"}}, "packages": listed,
	}
}

func cycloneDX(name string, now time.Time, packages []software) object {
	var listed []object
	for _, p := range packages {
		listed = append(listed, object{"type": "library", "name": p.name, "version": p.version, "purl": p.purl(), "licenses": []object{{"expression": p.license}}})
	}
	return object{
		"bomFormat": "CycloneDX", "specVersion": "1.6", "version": 1, "components": listed,
		"metadata": object{"timestamp": now, "component": object{"type": "firmware", "name": name}},
	}
}
