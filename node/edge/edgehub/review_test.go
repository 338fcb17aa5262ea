package edgehub

import (
	"testing"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/node/edge/edgewire"
	"github.com/atollregistry/atoll/proto"
)

func (f *fixture) moveTag(tag string) {
	f.Manifest(app, v1.Manifest{Layers: []v1.Descriptor{f.Blob(app, v1.MediaTypeImageLayer, "another layer")}}, tag)
}

func (f *fixture) review(held edgewire.Holdings, wantCode string) edgewire.Holdings {
	f.Helper()
	return f.call[edgewire.Holdings](f.e1.Pass, edgewire.PathReview, held, wantCode)
}

func TestReviewOfManifests(t *testing.T) {
	type scene struct {
		*fixture
		image, sbom v1.Descriptor
	}
	all := []string{"tag", "image", "sbom"}
	for _, test := range []struct {
		name    string
		change  func(scene)
		dropped []string
	}{
		{"the tag moves", func(s scene) { s.moveTag("v1") }, nil},
		{"the tag is deleted", func(s scene) { s.Must(s.Store.DeleteTag(s.Context(), app, "v1", nil)) }, []string{"tag"}},
		{"the repository is deleted", func(s scene) { s.Must(s.Store.DeleteRepository(s.Context(), app)) }, all},
		{"the repository is closed", func(s scene) { s.edit(func(g *proto.EdgeGroup) { g.Open = []string{"base/**"} }) }, all},
		{"no more time offline", scene.endOffline, all},
		{"the image is banned", func(s scene) { s.Ban(s.image) }, []string{"tag", "image"}},
		{"evidence is banned", func(s scene) { s.Ban(s.sbom) }, []string{"sbom"}},
		{"a gate spares evidence", func(s scene) {
			s.SetPolicy(`gates: [{repositories: ["apps/**"], signed-by: [release], mode: enforce}]`)
		}, []string{"tag", "image"}},
	} {
		run(t, test.name, func(f *fixture) {
			image := f.Image(app, "v1")
			sbom := f.Manifest(app, v1.Manifest{Layers: []v1.Descriptor{f.Blob(app, "application/spdx+json", "sbom")}})
			test.change(scene{f, image, sbom})
			held := edgewire.Holdings{Manifests: []edgewire.HeldManifest{
				{Key: "tag", Repository: app, Digest: image.Digest.String(), Tag: "v1"},
				{Key: "image", Repository: app, Digest: image.Digest.String()},
				{Key: "sbom", Repository: app, Digest: sbom.Digest.String()},
			}}
			var dropped []string
			for _, manifest := range f.review(held, accepted).Manifests {
				dropped = append(dropped, manifest.Key)
			}
			f.equal("dropped", dropped, test.dropped)
		})
	}
}

func TestReview(t *testing.T) {
	run(t, "blobs stay while any repository has them", func(f *fixture) {
		gone := digest.FromString("gone").String()
		held := edgewire.Holdings{Blobs: []string{f.Blob("closed/app", "", "layer").Digest.String(), gone}}
		f.equal("dropped", f.review(held, accepted).Blobs, []string{gone})
		f.review(edgewire.Holdings{Blobs: make([]string, edgewire.MaxHoldings+1)}, "invalid")
		f.loseQuorum()
		f.review(held, unavailable)
	})
	run(t, "an offline pull is a use for retention", func(f *fixture) {
		image := f.Image(app, "v1").Digest.String()
		for _, used := range []bool{false, true} {
			f.review(edgewire.Holdings{Manifests: []edgewire.HeldManifest{{Repository: app, Digest: image, Used: used}}}, accepted)
			f.Must(f.Store.FlushPulls(f.Context()))
			pulls, err := f.Store.Pulls(f.Context(), app, image)
			f.Must(err)
			f.equal("it has a last use", !pulls[image].Last.IsZero(), used)
		}
	})
}
