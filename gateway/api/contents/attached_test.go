package contents

import (
	"testing"

	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/proto"
)

func TestOnlySoManyReferrersAreParsed(t *testing.T) {
	manifest := &proto.Manifest{ArtifactType: "text/x", Content: []byte(`{"artifactType":"text/x","layers":[{"mediaType":"text/spdx"}]}`)}
	left := len(manifest.GetContent())
	for _, want := range []artifact.Kind{artifact.SBOM, artifact.Files} {
		if got := kindWithin(manifest, &left); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
