package metadata

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/proto"
)

// runnable pushes an image with a config and two layers, of which all such images share the first.
func (k *keeper) runnable(name string, tags ...string) {
	k.t.Helper()
	k.advance(time.Second)
	manifest := manifestOf(name)
	blobs := []string{"config of " + name, "base", "layer of " + name}
	manifest.Blobs = described(blobs...)
	for _, blob := range blobs {
		noError(k.t, k.layer("app", blob))
	}
	noError(k.t, k.put("app", manifest, tags...))
}

func (k *keeper) download(blob string) {
	k.NoteDownload(k.t.Context(), "user:ann", "app", k.digest(blob))
}

func TestReleaseOfItsOwnOutlivesAnIndex(t *testing.T) {
	t.Parallel()
	build := func(k *keeper) { noError(k.t, k.list("sha-1", []string{"amd64"}, "sha-1")) }
	for _, test := range []struct {
		name string
		do   func(*keeper)
		// why is empty if the platform goes.
		why string
	}{
		{"nothing", build, ""},
		{"its platform's tag", func(k *keeper) { k.runnable("amd64", "sha-1.x86_64"); build(k) }, ""},
		{"a promotion", func(k *keeper) { build(k); k.runnable("amd64", "prod-sha-1") }, "it has the tag prod-sha-1"},
		{"a tag that moved on long ago", func(k *keeper) {
			k.runnable("amd64", "stable")
			k.runnable("next", "stable")
			k.pass(200 * day)
			build(k)
		}, "it had the tag stable"},
		{"many later tags", func(k *keeper) {
			k.runnable("amd64", "stable")
			k.runnable("next", "stable")
			for i := range 2 * maxFormerTags {
				k.matrix(fmt.Sprint(i), "amd64")
				k.deletes(k.digest(fmt.Sprint(i)), false)
			}
			k.pass(200 * day)
			build(k)
		}, "it had the tag stable"},
		{"a tag that was deleted for good", func(k *keeper) {
			build(k)
			k.runnable("amd64", "try")
			k.runnable("next", "try")
			k.deletes("try", true)
			k.pass(200 * day)
		}, ""},
		{"a download before the index", func(k *keeper) { k.download("layer of amd64"); build(k) }, "pulled by its digest"},
		{"a download after it", func(k *keeper) { build(k); k.download("layer of amd64") }, ""},
		{"a merge, which reads the config", func(k *keeper) { k.download("config of amd64"); build(k) }, ""},
		{"a download of its base", func(k *keeper) { k.download("base"); build(k) }, ""},
		{"a download through the index of a job", func(k *keeper) {
			noError(k.t, k.list("job", []string{"amd64"}))
			k.download("layer of amd64")
			build(k)
		}, "pulled by its digest"},
		{"a download of the release after its tag has moved", func(k *keeper) {
			noError(k.t, k.list("job", []string{"amd64"}))
			build(k)
			k.runnable("next", "sha-1")
			k.download("layer of amd64")
		}, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			k := openKeeper(t, releasesLevel)
			k.runnable("amd64")
			test.do(k)
			k.advance(2 * time.Hour)
			spared := k.deletes(k.digest("sha-1"), true)
			if !strings.Contains(spared, test.why) || test.why == "" && spared != "[]" {
				t.Errorf("spared %s, want %q", spared, test.why)
			}
			expect(t, "the platform is there", k.pullable("app", k.digest("amd64")) == 1, test.why != "")
		})
	}
}

func TestOnlyWhatNobodyHasUsedIsGarbage(t *testing.T) {
	t.Parallel()
	for _, level := range []uint32{familyLevel, releasesLevel} {
		k, ctx := openKeeper(t, level), t.Context()
		for _, name := range []string{"stray", "pulled"} {
			k.image("app", name)
		}
		k.image("app", "moved", "stable")
		k.image("app", "tagged", "stable")
		k.image("app", "platform")
		noError(t, k.list("hollow", []string{"platform"}))
		k.CountPull("user:ann", "app", "", k.digest("pulled"))
		k.CountPull("user:ann", "app", "", k.digest("hollow"))
		noError(t, errors.Join(k.FlushPulls(ctx), k.DeleteManifest(ctx, "app", k.digest("platform"), nil)))
		inventory, err := k.Inventory(ctx, "app")
		noError(t, err)
		for _, image := range inventory.Images {
			isUnwanted := image.Digest == k.digest("stray") || image.Digest == k.digest("hollow")
			if image.Digest != k.digest("tagged") && image.Unwanted != isUnwanted {
				t.Errorf("level %d: %s is unwanted: %t", level, image.Digest, image.Unwanted)
			}
		}
		use, err := k.UntaggedUse(ctx, func(string) bool { return true })
		noError(t, err)
		expect(t, "the use", use, UntaggedUse{Images: 2, Largest: "app", Bytes: uint64(len("pulled") + len("moved") + 2*layerBytes)})
	}
}

func TestUndoLeavesAWithdrawnSignatureOut(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, releasesLevel), t.Context()
	image := k.image("app", "image", "1")
	for _, name := range []string{"withdrawn", "valid"} {
		signature := manifestOf(name)
		signature.Subject = image
		noError(t, k.put("app", signature))
	}
	noError(t, k.list("referrers", []string{"withdrawn", "valid"}, attachment.Tags(image)[0]))
	noError(t, k.DeleteManifest(ctx, "app", k.digest("withdrawn"), nil))
	k.deletes(image, false)
	k.restores(TagRestore{Tag: "1"}, image, nil)
	expect(t, "the valid signature and its list", k.pullable("app", k.digest("valid"), attachment.Tags(image)[0]), 2)
	expect(t, "the withdrawn signature", k.pullable("app", k.digest("withdrawn")), 0)
	expect(t, "the list is broken", k.isBroken("referrers"), false)
	torn, err := k.LocalTornImages(5)
	noError(t, err)
	expect(t, "torn images", len(torn), 0)
}

func TestCleanUpOfAMatrixBuildBreaksNothing(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, releasesLevel), t.Context()
	k.matrix("1", "amd64", "arm64")
	for _, name := range []string{"1", "amd64", "arm64"} {
		noError(t, k.DeleteManifest(ctx, "app", k.digest(name), nil))
	}
	torn, tornErr := k.LocalTornImages(5)
	job, jobErr := k.Manifest(ctx, "app", k.digest("job of 1-amd64"))
	lost, lostErr := k.LostParts("app", job)
	changes, err := k.Trail(ctx, TrailQuery{Repository: "app", Limit: 100})
	noError(t, errors.Join(tornErr, jobErr, lostErr, err))
	expect(t, "torn images and lost parts", len(torn)+len(lost), 0)
	for _, change := range changes {
		if change.GetAction() == proto.ChangeAction_CHANGE_ACTION_IMAGE_BROKEN {
			t.Errorf("%s is announced as broken", change.GetNewDigest())
		}
	}
}

func TestProtocolBreaksNoTagUnseen(t *testing.T) {
	t.Parallel()
	for _, level := range []uint32{familyLevel, releasesLevel} {
		k, ctx := openKeeper(t, level), t.Context()
		k.index("stable", "amd64")
		expectError(t, "the deletion of a layer", k.DeleteBlob(ctx, "app", k.digest("layer of amd64")), ErrBlobInUse)
		expectError(t, "an index without a platform", k.list("elsewhere", []string{"absent"}, "stable"), ErrReferenceUnknown)
		empty := manifestOf("empty")
		empty.MediaType = "application/vnd.oci.image.index.v1+json"
		expectError(t, "an empty index", k.put("app", empty, "stable"), ErrReferenceUnknown)
		noError(t, k.list("elsewhere", []string{"absent"}, "new"))
		noError(t, k.list("other", []string{"also absent"}, "new"))
		noError(t, k.list("fewer", []string{"amd64", "absent"}, "stable"))
		noError(t, k.DeleteManifest(ctx, "app", k.digest("amd64"), nil))
		noError(t, k.DeleteBlob(ctx, "app", k.digest("layer of amd64")))
	}
}

// An operator's collection gives no notice, so it must not come to a repository whose rule is about untagged images.
func TestCollectionLeavesRepositoriesWithARule(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, releasesLevel)
	k.image("app", "stray")
	k.image("ruled", "stray")
	k.setPolicy(`retention: [{repositories: [ruled], untagged-after: 1d}]`)
	k.cfg.UntaggedAge = time.Hour
	k.advance(2 * time.Hour)
	found, err := k.UntaggedRepositories(t.Context())
	noError(t, err)
	expect(t, "repositories", fmt.Sprint(found), "map[app:true]")
}
