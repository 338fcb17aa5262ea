package gate

import (
	"encoding/json"
	"slices"
)

// exemptLayers are the media types of layers that hold signatures, attestations and SBOMs. No runtime unpacks them.
var exemptLayers = []string{
	"application/vnd.dev.sigstore.bundle.v0.3+json", "application/vnd.dev.sigstore.bundle+json;version=0.3",
	"application/vnd.dev.sigstore.bundle+json;version=0.2", "application/vnd.dev.sigstore.bundle+json;version=0.1",
	"application/vnd.dev.cosign.simplesigning.v1+json", "application/vnd.dsse.envelope.v1+json",
	"application/jose+json", "application/cose",
	"application/vnd.in-toto+json", "application/vnd.openvex+json",
	"application/spdx+json", "text/spdx", "text/spdx+json", "text/spdx+xml",
	"application/vnd.cyclonedx", "application/vnd.cyclonedx+json", "application/vnd.cyclonedx+xml", "application/vnd.syft+json",
}

// IsEvidence reports whether a manifest holds nothing but signatures, attestations and SBOMs, which gates let pass. It takes the
// manifest's bytes, since its record names a blob only once, even if the manifest lists it under several types.
func IsEvidence(content []byte) bool {
	var manifest struct {
		Layers []struct{ MediaType string }
	}
	if json.Unmarshal(content, &manifest) != nil {
		return false
	}
	for _, layer := range manifest.Layers {
		if !slices.Contains(exemptLayers, layer.MediaType) {
			return false
		}
	}
	return len(manifest.Layers) > 0
}
