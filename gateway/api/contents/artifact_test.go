package contents

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

const chartArchiveType = "application/vnd.cncf.helm.chart.content.v1.tar+gzip"

// showArtifact pushes a config and layers, whose types and contents come in turn, and returns what the API tells of them.
func (r *registry) showArtifact(configType, config string, layers ...string) Image {
	r.Helper()
	manifest := ocispec.Manifest{SchemaVersion: 2, Config: r.pushBlob("app", configType, []byte(config), 0)}
	for i := 0; i < len(layers); i += 2 {
		manifest.Layers = append(manifest.Layers, r.pushBlob("app", layers[i], []byte(layers[i+1]), 0))
	}
	r.putManifest("app", manifest, ocispec.MediaTypeImageManifest, "v1")
	image := r.get[Image]("/image", "repository", "app", "reference", "v1")
	if image.Artifact == nil {
		r.Fatalf("it is shown as no artifact: %+v", image)
	}
	return image
}

// chartArchive packs files, whose names and contents come in turn.
func chartArchive(files ...string) string {
	return string(filetest.Gzip(filetest.Tar(files...)))
}

func TestChartFiles(t *testing.T) {
	r := open(t, nil)
	archive := chartArchive("shop/charts/db/values.yaml", "of another", "shop/charts/db/README.md", "of another",
		"shop/values.yaml", "a: <b>", "shop/README.md", "# Shop")
	image := r.showArtifact(chartType, `{"name":"shop","version":"1.0.0"}`, chartArchiveType, archive)
	if a := image.Artifact; image.Kind != "chart" || a.Chart.Name != "shop" || a.Values != "a: <b>" || a.Readme != "# Shop" || a.Problems != nil || a.Files[0].SaveAs != "chart.tgz" {
		t.Errorf("%s: %+v", image.Kind, a)
	}
	for archive, problem := range map[string]string{
		"no archive at all":                   "invalid header",
		archive[:60]:                          "unexpected EOF",
		strings.Repeat("x", maxPackedBytes+1): "only up to 16777216 are read",
		chartArchive("shop/values.yaml", strings.Repeat("#", maxTextBytes+1)): "only the first 262144 are shown",
	} {
		a := r.showArtifact(chartType, `{"name":"shop"}`, chartArchiveType, archive).Artifact
		if len(a.Problems) != 1 || !strings.Contains(a.Problems[0], problem) || a.Chart.Name != "shop" || len(a.Values) > maxTextBytes {
			t.Errorf("%q, want %q", a.Problems, problem)
		}
	}
}

// These take so long on a slow machine that the API might name the time as the limit, so they are read without one.
func TestChartBombs(t *testing.T) {
	large := chartArchive("shop/zeros", string(make([]byte, maxChartBytes)), "shop/README.md", "late")
	crowded := chartArchive(append(slices.Repeat([]string{"shop/a", ""}, maxChartEntries), "shop/README.md", "late")...)
	for archive, problem := range map[string]string{
		large:   "unpacks to more than",
		crowded: "more than 10000 files",
	} {
		var a Artifact
		if err := a.readChartArchive(t.Context(), []byte(archive)); err == nil || !strings.Contains(err.Error(), problem) || a.Readme != "" {
			t.Errorf("%v, want %q", err, problem)
		}
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	late := []byte(chartArchive("shop/README.md", "late"))
	if err := new(Artifact).readChartArchive(ended, late); !errors.Is(err, context.Canceled) {
		t.Errorf("after the time is up: %v", err)
	}
}

func TestModels(t *testing.T) {
	r := open(t, nil)
	for _, c := range []struct {
		configType, config, layerType string
		want                          ArtifactModel
	}{
		{"application/vnd.cncf.model.config.v1+json", `{"descriptor":{"licenses":["MIT"]},"config":{"architecture":"transformer","format":"pt","paramSize":"8b","quantization":"gptq"}}`,
			"application/vnd.cncf.model.weight.v1.raw", ArtifactModel{"ModelPack", "pt", "transformer", "8b", "gptq", "MIT"}},
		{"application/vnd.docker.ai.model.config.v0.1+json", `{"config":{"format":"gguf","quantization":"Q4_0","parameters":"361.82 M","architecture":"llama"},"descriptor":7}`,
			"application/vnd.docker.ai.gguf.v3", ArtifactModel{"Docker", "GGUF", "llama", "361.82 M", "Q4_0", ""}},
		{dockerConfigType, `{"model_format":"gguf","model_family":"qwen2","model_type":"7.6B","file_type":"Q4_K_M","architecture":"amd64","os":"linux"}`,
			"application/vnd.ollama.image.model", ArtifactModel{"Ollama", "GGUF", "qwen2", "7.6B", "Q4_K_M", ""}},
		{"application/vnd.kitops.modelkit.config.v1+json", `{"package":{"license":"MIT"},"model":{"path":"a.onnx","format":"onnx"}}`,
			"application/vnd.kitops.modelkit.model.v1.tar", ArtifactModel{"KitOps", "onnx", "", "", "", "MIT"}},
	} {
		image := r.showArtifact(c.configType, c.config, c.layerType, "weights")
		if a := image.Artifact; image.Kind != "model" || *a.Model != c.want || a.Problems != nil || a.Files[0].Bytes != 7 || image.Platforms[0].Config != nil {
			t.Errorf("%s: %+v with %q, want %+v", image.Kind, a.Model, a.Problems, c.want)
		}
	}
}

func TestSBOMsAndPredicates(t *testing.T) {
	r := open(t, nil)
	const document = `{"spdxVersion":"SPDX-2.3","packages":[{"name":"zlib"},{"name":"musl","versionInfo":"1.2"}]}`
	statement := func(predicateType, predicate string) string {
		return `{"predicateType":"` + predicateType + `","predicate":` + predicate + `}`
	}
	envelope := func(statement string) string {
		return `{"payload":"` + base64.StdEncoding.EncodeToString([]byte(statement)) + `"}`
	}
	attested := statement("https://spdx.dev/Document", document)
	want := &ArtifactSBOM{"SPDX 2.3", 2, 2, []ArtifactPackage{{Name: "musl", Version: "1.2"}, {Name: "zlib"}}}
	for mediaType, content := range map[string]string{
		"text/spdx+json": document, "application/vnd.in-toto+json": attested,
		"application/vnd.dsse.envelope.v1+json":         envelope(statement("https://spdx.dev/Document", `"SPDXVersion: SPDX-2.3\nPackageName: zlib\nPackageName: musl\nPackageVersion: 1.2"`)),
		"application/vnd.dev.sigstore.bundle.v0.3+json": `{"dsseEnvelope":` + envelope(attested) + `}`,
	} {
		if a := r.showArtifact(ociConfigType, `{}`, mediaType, content).Artifact; !reflect.DeepEqual(a.SBOM, want) || a.Problems != nil {
			t.Errorf("%s: %+v with %q", mediaType, a.SBOM, a.Problems)
		}
	}
	if a := r.showArtifact(ociConfigType, `{}`, "text/spdx+json", document[:60]).Artifact; a.SBOM != nil || len(a.Problems) != 1 {
		t.Errorf("half an SBOM is shown as %+v with %q", a.SBOM, a.Problems)
	}

	var many []string
	for i := 2500; i > 0; i-- {
		many = append(many, fmt.Sprintf(`{"name":"p%04d"}`, i))
	}
	all := r.showArtifact(ociConfigType, `{}`, "text/spdx+json", `{"spdxVersion":"SPDX-2.3","packages":[`+strings.Join(many, ",")+`]}`).Artifact.SBOM
	if all.Total != 2500 || all.Matching != 2500 || len(all.Packages) != maxPackages || all.Packages[0].Name != "p0001" || all.Packages[499].Name != "p0500" {
		t.Errorf("%d of %d, from %v", len(all.Packages), all.Total, all.Packages[0])
	}
	some := r.get[Image]("/image", "repository", "app", "reference", "v1", "package", "P249").Artifact.SBOM
	if some.Total != 2500 || some.Matching != 10 || some.Packages[0].Name != "p2490" {
		t.Errorf("%+v", some)
	}

	deep := strings.Repeat("[", 5000) + strings.Repeat("]", 5000)
	for predicate, want := range map[string]string{`{"a":1}`: "{\n  \"a\": 1\n}", deep: deep, `"` + strings.Repeat("x", maxPredicateBytes) + `"`: `"` + strings.Repeat("x", maxPredicateBytes-1)} {
		a := r.showArtifact(ociConfigType, `{}`, "application/vnd.in-toto+json", statement("https://slsa.dev/provenance/v1", predicate)).Artifact
		if a.Files[0].Says != want || (a.Problems != nil) != (len(predicate) > maxPredicateBytes) {
			t.Errorf("%.40q says %.40q with %q", predicate, a.Files[0].Says, a.Problems)
		}
	}
}

func TestSBOMsOfCosign1(t *testing.T) {
	for _, data := range []string{`{"spdxVersion":"SPDX-2.2","packages":[{"name":"zlib"}]}`, `"SPDXVersion: SPDX-2.2\nPackageName: zlib"`} {
		var a Artifact
		statement := `{"predicateType":"https://spdx.dev/Document","predicate":{"Data":` + data + `,"Timestamp":""}}`
		if err := a.readAttestation(t.Context(), &ArtifactFile{}, []byte(statement), ""); err != nil || a.SBOM.Total != 1 {
			t.Errorf("%s: %+v, %v", data, a.SBOM, err)
		}
	}
}

func TestAnSBOMIsReadOnce(t *testing.T) {
	r := openAt(t, nil, 6) // There a client can delete a layer under its manifest.
	document := `{"spdxVersion":"SPDX-2.3","packages":[{"name":"zlib"}]}` + strings.Repeat(" ", 20<<10)
	file := r.pushBlob("app", "text/spdx+json", []byte(document), 0).Digest.String()
	show := func() *Artifact { return r.get[Image]("/image", "repository", "app", "reference", "v1").Artifact }
	r.putManifest("app", ocispec.Manifest{
		SchemaVersion: 2, Config: r.pushBlob("app", ociConfigType, []byte(`{}`), 0),
		Layers: []ocispec.Descriptor{r.pushBlob("app", "text/spdx+json", []byte(document), 0)},
	}, ocispec.MediaTypeImageManifest, "v1")

	delete(r.stored, file)
	if a := show(); a.SBOM != nil || len(a.Problems) != 1 {
		t.Fatalf("without its shards: %+v", a)
	}
	r.stored[file] = []byte(document)
	first := show()
	if first.SBOM == nil || first.Problems != nil {
		t.Fatalf("a failed read is remembered: %+v", first)
	}
	delete(r.stored, file)
	if again := show(); !reflect.DeepEqual(again, first) {
		t.Errorf("it is read again: %+v", again)
	}
	r.must(r.store.DeleteBlob(t.Context(), "app", file))
	if a := show(); a.SBOM != nil || len(a.Problems) != 1 {
		t.Errorf("a deleted layer still shows: %+v", a)
	}
}

func TestStanding(t *testing.T) {
	r := open(t, nil)
	part := r.pushImage("app", []byte(`{"n":1}`), nil)
	index := r.putManifest("app", ocispec.Index{SchemaVersion: 2, Manifests: []ocispec.Descriptor{part}}, ocispec.MediaTypeImageIndex, "latest", "release-1")
	signature := olderTag(string(index.Digest), signatureSuffix)
	r.pushImage("app", []byte(`{"n":2}`), nil, signature)
	r.pushImage("app", []byte(`{"n":3}`), nil, "main")
	for reference, want := range map[string]Standing{
		"latest":            {Tags: []string{"latest", "release-1"}, Immutable: true},
		string(part.Digest): {Index: string(index.Digest), Immutable: true},
		signature:           {Tags: []string{signature}, AttachedTo: string(index.Digest), Immutable: true},
		"main":              {Tags: []string{"main"}},
	} {
		if got := r.get[Image]("/image", "repository", "app", "reference", reference).Standing; !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, want %+v", reference, got, want)
		}
	}
}

func FuzzArtifactFiles(f *testing.F) {
	f.Add([]byte(chartArchive("a/README.md", "b", "a/values.yaml", "c")))
	f.Add([]byte(`{"predicateType":"a","predicate":{"b":[1]}}`))
	f.Add([]byte(`{"dsseEnvelope":{"payload":"e30="}}`))
	f.Fuzz(func(t *testing.T, content []byte) {
		var a Artifact
		var file ArtifactFile
		_, _ = a.readChartArchive(t.Context(), content), a.readAttestation(t.Context(), &file, content, "")
		if max(len(a.Readme), len(a.Values), len(file.Says)) > maxTextBytes {
			t.Errorf("%d, %d and %d bytes are shown", len(a.Readme), len(a.Values), len(file.Says))
		}
	})
}
