package contents

import (
	"fmt"
	"slices"
	"testing"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/api"
)

func TestKinds(t *testing.T) {
	for artifactType, want := range map[string]string{
		"application/vnd.dev.cosign.artifact.sig.v1+json":  kindSignature,
		"application/vnd.cncf.notary.signature":            kindSignature,
		"application/vnd.dev.sigstore.bundle.v0.3+json":    kindSignature,
		"application/vnd.dev.cosign.artifact.sbom.v1+json": kindSBOM,
		"application/spdx+json":                            kindSBOM,
		"application/vnd.cyclonedx+json":                   kindSBOM,
		"application/vnd.syft+json":                        kindSBOM,
		"application/vnd.in-toto+json":                     kindAttestation,
		"application/vnd.dsse.envelope.v1+json":            kindAttestation,
		"application/vnd.cncf.helm.config.v1+json":         kindChart,
		"application/vnd.example":                          kindOther,
		"":                                                 kindOther,
	} {
		if got := kindOf(artifactType, nil); got != want {
			t.Errorf("%q is a %s, want %s", artifactType, got, want)
		}
	}
	if got := kindOf("application/vnd.dev.sigstore.bundle.v0.3+json", map[string]string{"dev.sigstore.bundle.content": "dsse-envelope"}); got != kindAttestation {
		t.Errorf("a bundle with an envelope is a %s", got)
	}
}

func TestReferrers(t *testing.T) {
	r := open(t, nil)
	image := r.pushImage("app", []byte(`{}`), nil, "v1")
	empty := r.pushBlob("app", ocispec.MediaTypeEmptyJSON, []byte(`{}`), 0)
	for i := range 5 {
		r.putManifest("app", ocispec.Manifest{
			SchemaVersion: 2, Config: empty, ArtifactType: "application/spdx+json", Subject: &image,
			Annotations: map[string]string{"n": fmt.Sprint(i)}, Layers: []ocispec.Descriptor{r.pushBlob("app", "text/spdx", []byte("0123456789"), 0)},
		}, ocispec.MediaTypeImageManifest)
	}
	signature := r.pushBlob("app", "application/vnd.dev.cosign.simplesigning.v1+json", []byte(`{"critical":{}}`), 0)
	signature.Annotations = map[string]string{"dev.cosignproject.cosign/signature": "MEUC"}
	tag := "sha256-" + image.Digest.Encoded() + ".sig"
	r.putManifest("app", ocispec.Manifest{SchemaVersion: 2, Config: empty, Layers: []ocispec.Descriptor{signature}}, ocispec.MediaTypeImageManifest, tag)

	for _, named := range []string{"v1", string(image.Digest)} {
		var kinds []string
		for after := ""; ; {
			page := r.get[api.List[Referrer]]("/referrers", "repository", "app", "reference", named, "limit", "2", "after", after)
			for _, referrer := range page.Items {
				kinds = append(kinds, referrer.Kind)
				switch {
				case referrer.Kind == kindSBOM && (referrer.Annotations["n"] == "" || referrer.Bytes < 12):
					t.Errorf("%+v", referrer)
				case referrer.Kind == kindSignature && (referrer.Tag != tag || len(referrer.Files) != 1 || referrer.Files[0].Annotations["dev.cosignproject.cosign/signature"] != "MEUC"):
					t.Errorf("%+v", referrer)
				}
			}
			if after = page.Next; after == "" {
				break
			}
		}
		if want := []string{kindSignature, kindSBOM, kindSBOM, kindSBOM, kindSBOM, kindSBOM}; !slices.Equal(kinds, want) {
			t.Errorf("%s has %q", named, kinds)
		}
	}
}
