package edgehub

import (
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/containerd/platforms"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/node/edge/edgewire"
)

const (
	bundleType = "application/vnd.dev.sigstore.bundle.v0.3+json"
	reportType = "application/sarif+json"
)

func (f *fixture) refer(subject v1.Descriptor, artifactType, content string) v1.Descriptor {
	layer := f.Blob(app, artifactType, content)
	return f.Manifest(app, v1.Manifest{ArtifactType: artifactType, Subject: &subject, Layers: []v1.Descriptor{layer}})
}

func tagAfter(image v1.Descriptor, suffix string) string {
	return "sha256-" + image.Digest.Encoded() + suffix
}

// matrix pushes an index of two platforms.
func (f *fixture) matrix() (index, amd64, arm64 v1.Descriptor) {
	amd64 = f.Image(app, "amd64")
	amd64.Platform = new(platforms.MustParse("linux/amd64"))
	arm64 = f.Image(app, "arm64")
	arm64.Platform = new(platforms.MustParse("linux/arm64"))
	return f.Index(app, amd64, arm64), amd64, arm64
}

func has(contents edgewire.Contents, d v1.Descriptor) bool {
	return slices.ContainsFunc(contents.Manifests, func(m edgewire.Manifest) bool { return m.Digest == d.Digest.String() })
}

func TestResolveAttachments(t *testing.T) {
	run(t, "those of the index and of the edge's platform", func(f *fixture) {
		index, amd64, arm64 := f.matrix()
		tags := map[string]string{}
		for _, tag := range []string{tagAfter(index, ".sig"), tagAfter(index, ".att"), tagAfter(amd64, ".sig")} {
			tags[f.Image(app, tag).Digest.String()] = tag
		}
		f.Image(app, tagAfter(arm64, ".sig"))
		ofIndex := f.refer(index, bundleType, "of the index")
		ofOwn := f.refer(amd64, bundleType, "of amd64")
		ofOther := f.refer(arm64, bundleType, "of arm64")
		id := f.warm("", index)
		contents := f.resolve(id, "linux/amd64", accepted)
		got := map[string]string{}
		for _, manifest := range contents.Manifests {
			if manifest.Tag != "" {
				got[manifest.Digest] = manifest.Tag
			}
		}
		f.equal("tags", got, tags)
		f.equal("referrers", []bool{has(contents, ofIndex), has(contents, ofOwn), has(contents, ofOther)}, []bool{true, true, false})
		f.equal("grants", len(contents.Grants), 7)
		f.resolve(id, "linux/s390x", "invalid")
		f.endOffline()
		f.equal("manifests without time offline", len(f.resolve(id, "linux/amd64", accepted).Manifests), 0)
		f.equal("grants without time offline", len(f.resolve(id, "linux/amd64", accepted).Grants), 7)
	})
	run(t, "reports hide no signature", func(f *fixture) {
		index, amd64, _ := f.matrix()
		for i := range 70 {
			f.refer(index, reportType, fmt.Sprint("report ", i))
		}
		signature := f.refer(amd64, bundleType, "signed")
		contents := f.resolve(f.warm("", index), "linux/amd64", accepted)
		f.equal("it has the signature", has(contents, signature), true)
		f.equal("manifests", len(contents.Manifests), 2+16)
	})
	run(t, "a banned or large one is left out", func(f *fixture) {
		image := f.Image(app, "v1")
		f.Ban(f.Image(app, tagAfter(image, ".sig")))
		f.refer(image, reportType, string(make([]byte, 64<<20+1)))
		contents := f.resolve(f.warm("v1", image), "linux/amd64", accepted)
		f.equal("manifests", len(contents.Manifests), 1)
		f.equal("grants", len(contents.Grants), 2)
	})
	run(t, "a list that fails stops no warming", func(f *fixture) {
		id := f.warm("v1", f.Image(app, "v1"))
		f.listStatus = http.StatusBadGateway
		f.resolve(id, "linux/amd64", accepted)
	})
}
