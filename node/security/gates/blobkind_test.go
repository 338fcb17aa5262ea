package gates

import (
	"archive/zip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/advisories"
	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/gateway/transfer"
)

// zipOf returns an archive whose files all have the same content.
func zipOf(t *testing.T, content string, names ...string) string {
	var packed strings.Builder
	archive := zip.NewWriter(&packed)
	for _, name := range names {
		file, err := archive.CreateHeader(&zip.FileHeader{Name: name})
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(file, content)
	}
	archive.Close()
	return packed.String()
}

func (f *fixture) expectEvidence(content []byte, want bool) {
	f.Helper()
	manifest, err := manifests.Parse(content, v1.MediaTypeImageManifest)
	f.Must(err)
	manifest.Content = content
	if got, err := f.keeper.IsEvidence(f.Context(), app, manifest); got != want || err != nil {
		f.Errorf("evidence is %t: %v", got, err)
	}
}

func TestEvidenceIsKnownByItsBlobs(t *testing.T) {
	const sbom, feed, rootfs = `{"spdxVersion": "SPDX-2.3"}`, `"date": "2030", "tables": [{}]`, `"rootfs": {"type": "layers"}`
	table := zipOf(t, strings.Repeat("line\n", 50_000), "NOTICE", "0007")
	for name, test := range map[string]struct {
		config string
		layers []string
		want   bool
	}{
		"SBOMs":                         {"{}", []string{sbom, `{"bomFormat": "CycloneDX"}`}, true},
		"SBOMs in other forms":          {"{}", []string{"SPDXVersion: SPDX-2.3", `<bom xmlns="http://cyclonedx.org/schema/bom/1.6"/>`}, true},
		"other JSON":                    {"{}", []string{`{"kind": "Pod"}`}, false},
		"a script beside an SBOM":       {"{}", []string{sbom, "#!/bin/sh"}, false},
		"a script behind an SBOM":       {"{}", []string{sbom + "\necho"}, false},
		"an SBOM with an image config":  {"{" + rootfs + "}", []string{sbom}, false},
		"too many SBOMs":                {"{}", strings.Split(strings.Repeat(sbom+"|", maxDocuments)+sbom, "|"), false},
		"no layers":                     {"{}", nil, false},
		"a feed":                        {"{" + feed + "}", []string{table}, true},
		"a feed with an image config":   {"{" + feed + "," + rootfs + "}", []string{table}, false},
		"a jar in a feed":               {"{" + feed + "}", []string{table, zipOf(t, "", "NOTICE", "Main.class")}, false},
		"a script that ends in a table": {"{" + feed + "}", []string{"#!/bin/sh\n" + table}, false},
	} {
		run(t, name, requireSignature, func(f *fixture) {
			manifest := v1.Manifest{Config: f.Blob(app, "application/octet-stream", test.config), SchemaVersion: 2}
			for _, layer := range test.layers {
				manifest.Layers = append(manifest.Layers, f.Blob(app, v1.MediaTypeImageLayer, layer))
			}
			content, err := json.Marshal(manifest)
			f.Must(err)
			f.expectEvidence(content, test.want)
		})
	}
}

// feedJudge is an advisories.Registry that expects evidence.
type feedJudge struct{ *fixture }

func (j feedJudge) PutBlob(_ context.Context, _ string, blob transfer.Blob) error {
	body, err := blob.Open()
	j.Must(err)
	defer body.Close()
	content, err := io.ReadAll(body)
	j.Blob(app, "", string(content))
	return err
}

func (j feedJudge) PutManifest(_ context.Context, _ string, manifest transfer.Manifest, _ transfer.Tagging) error {
	j.expectEvidence(manifest.Content, true)
	return nil
}

func TestACompiledFeedIsEvidence(t *testing.T) {
	const record = `{"id": "PYSEC-1", "modified": "1999-01-01T00:00:00Z", "affected": [{"package": {"ecosystem": "PyPI", "name": "kelp"}, "versions": ["1"]}]}`
	run(t, "one record", requireSignature, func(f *fixture) {
		compiler, err := advisories.NewCompiler(f.TempDir(), nil, time.Now())
		f.Must(err)
		defer compiler.Close()
		archive := strings.NewReader(zipOf(f.T, record, "1.json"))
		f.Must(compiler.Add(f.Context(), archive, archive.Size()))
		_, err = compiler.Push(f.Context(), feedJudge{f})
		f.Must(err)
	})
}

func TestAProgramWithTheTypeOfAnSBOM(t *testing.T) {
	run(t, "is no evidence", requireSignature, func(f *fixture) {
		manifest := v1.Manifest{
			Config: f.Blob(app, v1.MediaTypeEmptyJSON, "{}"), Layers: []v1.Descriptor{f.Blob(app, "application/spdx+json", "\x7fELF")},
			SchemaVersion: 2,
		}
		content, err := json.Marshal(manifest)
		f.Must(err)
		f.expectEvidence(content, false)
	})
}
