package gates

import (
	"encoding/json"
	"fmt"
	"testing"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/proto"
)

const (
	cacheRecords = `{"records": [{}]}`
	gzipped      = "\x1f\x8b"
	sociType     = "application/vnd.amazon.soci.index.v2+json"
)

// artifact pushes one with one layer. The scanner can't examine it.
func (f *fixture) artifact(configType, config, layer string) v1.Descriptor {
	pushed := f.Manifest(app, v1.Manifest{Config: f.Blob(app, configType, config), Layers: []v1.Descriptor{f.Blob(app, v1.MediaTypeImageLayer, layer)}})
	f.set(pushed, facts{scan: gate.Scan{Unknown: "no image"}})
	return pushed
}

// expectListed checks what a list of tags says about an image.
func (f *fixture) expectListed(image v1.Descriptor, want string) {
	f.Helper()
	manifest, err := f.Store.Manifest(f.Context(), app, image.Digest.String())
	f.Must(err)
	said := served
	if refusal := f.keeper.Refusals(f.Context(), app, []*proto.Manifest{manifest})[manifest.GetDigest()]; refusal != nil {
		said = fmt.Sprint(*refusal)
	}
	f.expect(said, want)
}

func TestNothingThatRunsIsABuildCache(t *testing.T) {
	run(t, "by content", requireSignature, func(f *fixture) {
		layer := f.Blob(app, v1.MediaTypeImageLayerGzip, gzipped)
		config := f.Blob(app, artifact.BuildKitConfigType, cacheRecords)
		runnable := f.Blob(app, artifact.BuildKitConfigType, `{"records": [{}], "ROOTFS": {}}`)
		layerAsPart := layer
		layerAsPart.MediaType = v1.MediaTypeImageManifest
		with := func(config v1.Descriptor) map[string]any {
			return map[string]any{"config": config, "layers": []any{layer}}
		}
		listing := func(entries ...v1.Descriptor) map[string]any { return map[string]any{"manifests": entries} }
		for what, c := range map[string]struct {
			mediaType string
			document  map[string]any
			want      bool
		}{
			"a manifest":                  {v1.MediaTypeImageManifest, with(config), true},
			"an index":                    {v1.MediaTypeImageIndex, listing(layer, config), true},
			"Docker's list":               {manifests.DockerListType, listing(layer, config), true},
			"Docker's manifest":           {manifests.DockerManifestType, with(config), false},
			"an image's config":           {v1.MediaTypeImageManifest, with(runnable), false},
			"an image's type":             {v1.MediaTypeImageManifest, with(f.Blob(app, v1.MediaTypeImageConfig, cacheRecords)), false},
			"an empty config":             {v1.MediaTypeImageManifest, with(f.Blob(app, artifact.BuildKitConfigType, "{}")), false},
			"two configs":                 {v1.MediaTypeImageIndex, listing(layer, config, runnable), false},
			"an index with an image":      {v1.MediaTypeImageIndex, listing(f.image, config), false},
			"a layer that is also a part": {v1.MediaTypeImageIndex, listing(layer, layerAsPart, config), false},
		} {
			c.document["schemaVersion"] = 2
			content, err := json.Marshal(c.document)
			f.Must(err)
			manifest, err := manifests.Parse(content, c.mediaType)
			f.Must(err)
			manifest.Content = content
			if got, err := f.keeper.IsBuildCache(f.Context(), app, manifest); got != c.want || err != nil {
				f.Errorf("%s: got %t, %v", what, got, err)
			}
		}
	})
	run(t, "only for those who may push", requireSignature, func(f *fixture) {
		cache := f.artifact(artifact.BuildKitConfigType, cacheRecords, gzipped)
		f.expectListed(cache, served)
		f.expectPull(cache, unsigned)
		f.Ban(cache)
		f.expectListed(cache, banned)
	})
}

func TestAnIndexIsJudgedByItsImages(t *testing.T) {
	run(t, "vulnerabilities", requireClean, func(f *fixture) {
		tables, disguised := f.artifact(sociType, "{}", "\x1c\x00"), f.artifact(sociType, "{}", gzipped)
		index := f.Index(app, f.image, tables, disguised)
		f.expectPull(index, served)
		f.expectListed(index, served)
		f.expectPull(tables, served)
		f.expectPull(disguised, "no image")
		f.expectPull(f.artifact(sociType, `{"rootfs": {}}`, "\x1c\x00"), "no image")
		f.expectPull(f.Index(app, disguised), "no image")
		chunked := f.Blob(app, v1.MediaTypeImageLayer, "\x1c\x00")
		chunked.Annotations = map[string]string{"io.github.containers.zstd-chunked.manifest-position": "2:0:0:1"}
		withFiles := f.Manifest(app, v1.Manifest{Config: f.Blob(app, sociType, "{}"), Layers: []v1.Descriptor{chunked}})
		f.set(withFiles, vulnerable)
		f.expectPull(withFiles, cve)

		flawed := f.Image(app, "flawed")
		f.set(flawed, vulnerable)
		flawed.ArtifactType = sociType
		f.expectListed(f.Index(app, f.image, flawed), cve)
		disguised.URLs = []string{"https://elsewhere.invalid"}
		f.expectPull(f.Index(app, f.image, disguised), "no image")
	})
	run(t, "signatures", requireSignature, func(f *fixture) {
		tables := f.artifact(sociType, "{}", "\x1c\x00")
		f.expectPull(tables, unsigned)
		index := f.Index(app, f.image, tables)
		f.sign(index)
		f.expectListed(index, served)
		f.expectPull(tables, served)
	})
	run(t, "a banned platform", "gates: []", func(f *fixture) {
		f.Ban(f.image)
		f.expectListed(f.Index(app, f.image), "banned on its platform")
	})
}
