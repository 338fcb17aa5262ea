package artifact

import (
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/atollregistry/atoll/node/nodetest/alloctest"
	"github.com/atollregistry/atoll/proto"
)

const (
	ociConfig    = "application/vnd.oci.image.config.v1+json"
	dockerConfig = "application/vnd.docker.container.image.v1+json"
	noConfig     = "application/vnd.oci.empty.v1+json"
	tarLayer     = "application/vnd.oci.image.layer.v1.tar"
	bundle       = "application/vnd.dev.sigstore.bundle.v0.3+json"
	unknown      = "application/vnd.unknown.artifact.v1"
)

// layer has a type and annotations, which come in pairs.
func layer(mediaType string, pairs ...string) Descriptor {
	d := Descriptor{MediaType: mediaType, Digest: "sha256:0123456789abcdef", Annotations: map[string]string{}}
	for i := 0; i < len(pairs); i += 2 {
		d.Annotations[pairs[i]] = pairs[i+1]
	}
	return d
}

func titled(name string) Descriptor { return layer(tarLayer, titleAnnotation, name) }

func manifest(artifactType, config string, layers ...Descriptor) *Manifest {
	return &Manifest{ArtifactType: artifactType, Config: Descriptor{MediaType: config}, Layers: layers}
}

func bundled(predicateType string) *Manifest {
	m := manifest(bundle, noConfig, layer(bundle))
	m.Annotations = map[string]string{"dev.sigstore.bundle.content": "dsse-envelope", "dev.sigstore.bundle.predicateType": predicateType}
	return m
}

func TestKindsAndNames(t *testing.T) {
	const envelope, spdx, provenance = "application/vnd.dsse.envelope.v1+json", "https://spdx.dev/Document", "https://slsa.dev/provenance/v1"
	for what, c := range map[string]struct {
		manifest *Manifest
		kind     Kind
		// name is that of the first layer.
		name string
	}{
		"OCI image":       {manifest("", ociConfig, layer(tarLayer+"+gzip")), Image, "0123456789ab.tar.gz"},
		"Docker image":    {manifest("", dockerConfig, layer("application/vnd.docker.image.rootfs.diff.tar.gzip")), Image, "0123456789ab.tar.gz"},
		"empty image":     {manifest("", ociConfig), Image, ""},
		"image of models": {manifest("", ociConfig, titled("a.gguf")), Image, "a.gguf"},
		"index":           {&Manifest{Manifests: []Descriptor{{}, {ArtifactType: bundle}}}, Image, ""},
		"referrers":       {&Manifest{Manifests: []Descriptor{{ArtifactType: bundle}, {ArtifactType: "application/spdx+json"}}}, Attestation, ""},
		"index of files":  {&Manifest{ArtifactType: unknown, Manifests: []Descriptor{{}}}, Files, ""},
		"chart":           {manifest("", "application/vnd.cncf.helm.config.v1+json", layer("application/vnd.cncf.helm.chart.content.v1.tar+gzip")), Chart, "chart.tgz"},
		"ModelPack": {manifest("application/vnd.cncf.model.manifest.v1+json", "application/vnd.cncf.model.config.v1+json",
			layer("application/vnd.cncf.model.weight.v1.tar", "org.cncf.model.filepath", "a.safetensors")), Model, "a.safetensors.tar"},
		"Docker model":     {manifest("", "application/vnd.docker.ai.model.config.v0.1+json", layer("application/vnd.docker.ai.gguf.v3")), Model, "model-0123456789ab.gguf"},
		"ollama":           {manifest("", dockerConfig, layer("application/vnd.ollama.image.template"), layer("application/vnd.ollama.image.model")), Model, "template-0123456789ab"},
		"KitOps":           {manifest("", "application/vnd.kitops.modelkit.config.v1+json", layer("application/vnd.kitops.modelkit.dataset.v1.tar")), Model, "dataset-0123456789ab.tar"},
		"weights by oras":  {manifest(unknown, noConfig, titled("LICENSE"), titled("A.ONNX")), Model, "LICENSE"},
		"SBOM by type":     {manifest("application/spdx+json", noConfig, titled("a.json")), SBOM, "a.json"},
		"SBOM by name":     {manifest(unknown, noConfig, titled("a.cdx.json")), SBOM, "a.cdx.json"},
		"cosign's SBOM":    {manifest("", ociConfig, layer("text/spdx+json")), SBOM, "0123456789ab.json"},
		"attested SBOM":    {bundled(spdx), SBOM, "sbom-0123456789ab.sigstore.json"},
		"files and SBOM":   {manifest(unknown, noConfig, titled("app"), titled("a.cdx.json")), Files, "app"},
		"folder by oras":   {manifest(unknown, noConfig, layer(tarLayer+"+gzip", titleAnnotation, "docs", "io.deis.oras.content.unpack", "true")), Files, "docs.tar.gz"},
		"cosign 3 signs":   {bundled(signaturePredicate), Signature, "signature-0123456789ab.sigstore.json"},
		"cosign 2 signs":   {manifest("", ociConfig, layer("application/vnd.dev.cosign.simplesigning.v1+json")), Signature, "0123456789ab.json"},
		"notation signs":   {manifest("", "application/vnd.cncf.notary.signature", layer("application/cose")), Signature, "0123456789ab"},
		"cosign 3 attests": {bundled(provenance), Attestation, "attestation-0123456789ab.sigstore.json"},
		"cosign 2 attests": {manifest("", ociConfig, layer(envelope, "predicateType", spdx), layer(envelope, "predicateType", provenance)), Attestation, "0123456789ab.json"},
		"BuildKit attests": {manifest("", ociConfig, layer("application/vnd.in-toto+json", "in-toto.io/predicate-type", provenance)), Attestation, "0123456789ab.json"},
	} {
		name := ""
		if len(c.manifest.Layers) > 0 {
			name = c.manifest.FileNames()[0]
		}
		if kind := c.manifest.Kind(); kind != c.kind || name != c.name {
			t.Errorf("%s: %s with %q, want %s with %q", what, kind, name, c.kind, c.name)
		}
	}
	for artifactType, want := range map[string]Kind{"": Image, ociConfig: Image, "application/vnd.cncf.helm.config.v1+json": Chart, unknown: Files} {
		if got := KindOf(&proto.Manifest{ArtifactType: artifactType, StoredAsBlob: true}); got != want {
			t.Errorf("a record of the type %q without content is %s, want %s", artifactType, got, want)
		}
	}
}

func TestTitled(t *testing.T) {
	for titles, want := range map[string]bool{"a b/c ./d": true, "": false, "a a": false, "a ./a": false, "../a": false, "/etc/a": false, `a\b`: false} {
		m := &Manifest{}
		for title := range strings.FieldsSeq(titles) {
			m.Layers = append(m.Layers, titled(title))
		}
		if m.Titled() != want {
			t.Errorf("%q: want %v", titles, want)
		}
	}
	if manifest(unknown, noConfig, titled("a"), layer(tarLayer)).Titled() {
		t.Error("oras would pass over the second layer")
	}
}

func TestSafeName(t *testing.T) {
	for name, want := range map[string]string{
		"a-1.0+b.tgz": "a-1.0+b.tgz", "größe.txt": "größe.txt", "../../.bashrc": "bashrc", `C:\a\b`: "b", "--force": "force", "..": "file", "a/": "file",
		"$(reboot) `x`;\r\n\"'": "__reboot___x______", "\u202egpj.exe": "_gpj.exe", strings.Repeat("a", 300) + ".gguf": strings.Repeat("a", 55) + ".gguf",
	} {
		if got := SafeName(name); got != want {
			t.Errorf("%q is saved as %q, want %q", name, got, want)
		}
	}
}

func TestNamesDoNotRepeatALongTitle(t *testing.T) {
	m := manifest("", "application/vnd.cncf.helm.config.v1+json", slices.Repeat([]Descriptor{layer("application/tar+gzip")}, 100)...)
	for title, want := range map[string]string{"shop": "shop-1.0.0.tgz", strings.Repeat("x", 1<<20): "chart.tgz"} {
		m.Annotations = map[string]string{titleAnnotation: title, "org.opencontainers.image.version": "1.0.0"}
		if names := m.FileNames(); !slices.Equal(names, slices.Repeat([]string{want}, 100)) {
			t.Errorf("%d names, the first of %d bytes, want %s", len(names), len(names[0]), want)
		}
	}
}

func FuzzNames(f *testing.F) {
	f.Add(`{"layers":[{"mediaType":"application/vnd.cncf.model.","digest":":"}]}`)
	f.Add(`{"config":{"mediaType":"application/vnd.cncf.helm.config.v1+json"},"layers":[{"mediaType":"application/tar+gzip"}],"annotations":{"org.opencontainers.image.title":"-a /.b"}}`)
	f.Add(`{"layers":[` + strings.Repeat(`{},`, 4000) + `{}]}`)
	f.Fuzz(func(t *testing.T, content string) {
		alloctest.Limit(t, 500*len(content))
		m := Parse([]byte(content))
		for _, given := range m.FileNames() {
			name := SafeName(given)
			if name == "" || len(name) > 255 || !utf8.ValidString(name) || strings.ContainsAny(name[:1], ".-") || strings.ContainsAny(name, "/\\ \t\r\n\x00\"'`$;&|<>()*?~#!") {
				t.Errorf("a layer of %s is saved as %q", m.Kind(), name)
			}
		}
	})
}
