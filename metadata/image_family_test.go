package metadata

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/proto"
)

// digest returns that of an index that list has pushed, or else of a manifest or blob whose content is its name.
func (k *keeper) digest(name string) string { return cmp.Or(k.indexes[name], digestOf(name)) }

// resolve turns @NAME into a digest, and leaves a tag alone.
func (k *keeper) resolve(reference string) string {
	if name, isDigest := strings.CutPrefix(reference, "@"); isDigest {
		return k.digest(name)
	}
	return reference
}

func (k *keeper) described(names ...string) (descriptors []*proto.Descriptor) {
	for _, name := range names {
		descriptors = append(descriptors, &proto.Descriptor{Digest: k.digest(name)})
	}
	return descriptors
}

// list pushes an index of manifests that may be there, a second later. The name of each is its architecture.
func (k *keeper) list(name string, parts []string, tags ...string) error {
	k.advance(time.Second)
	var entries []string
	for _, part := range parts {
		entries = append(entries, fmt.Sprintf(`{"digest":%q,"platform":{"os":"linux","architecture":%q}}`, k.digest(part), part))
	}
	index := manifestOf(fmt.Sprintf(`{"name":%q,"manifests":[%s]}`, name, strings.Join(entries, ",")))
	k.indexes[name] = index.GetDigest()
	index.Manifests = k.described(parts...)
	return k.put("app", index, tags...)
}

// matrix pushes a release as the jobs of a matrix build do, and signs one platform. It returns all tags and digests.
func (k *keeper) matrix(release string, platforms ...string) (all []string) {
	k.t.Helper()
	for _, platform := range platforms {
		tag := release + "-" + platform
		all = append(all, tag, k.image("app", platform, tag))
		noError(k.t, k.list("job of "+tag, []string{platform}))
		all = append(all, k.digest("job of "+tag))
	}
	noError(k.t, k.list(release, platforms, release))
	referrer := manifestOf("sbom of " + platforms[0])
	referrer.Subject = k.digest(platforms[0])
	noError(k.t, k.put("app", referrer))
	signature := attachment.Tags(k.digest(platforms[0]))[1]
	return append(all, release, k.digest(release), referrer.GetDigest(), signature, k.image("app", "signature of "+platforms[0], signature))
}

// deletes returns what a deletion in "app" has spared, in words.
func (k *keeper) deletes(reference string, forever bool) string {
	k.t.Helper()
	done, err := k.Delete(k.t.Context(), Deletion{Repository: "app", Reference: reference, Forever: forever})
	noError(k.t, err)
	return fmt.Sprint(done.Spared)
}

func (k *keeper) isBroken(name string) bool {
	k.t.Helper()
	index, err := k.Manifest(k.t.Context(), "app", k.digest(name))
	noError(k.t, err)
	broken, err := k.IsBroken("app", index)
	noError(k.t, err)
	return broken
}

func (k *keeper) inHistory() int {
	k.t.Helper()
	deleted, _, err := k.DeletedImages(k.t.Context(), "app", "", 100)
	noError(k.t, err)
	return len(deleted)
}

func TestImageGoesAndReturnsWithItsMembers(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, familyLevel)
	all := k.matrix("1", "amd64", "arm64")
	expect(t, "spared", k.deletes(k.digest("1"), false), "[]")
	expect(t, "left", k.pullable("app", all...), 0)
	k.restores(TagRestore{Tag: "1"}, k.digest("1"), nil)
	expect(t, "restored", k.pullable("app", all...), len(all))
}

func TestUndoBringsWhatASharedPlatformHad(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, familyLevel)
	all := k.matrix("1", "amd64", "arm64")
	k.deletes(k.digest("1"), false)
	k.index("2", "amd64", "riscv64")
	k.restores(TagRestore{Tag: "1"}, k.digest("1"), nil)
	expect(t, "restored", k.pullable("app", all...), len(all))
}

func TestUndoLeavesATagThatSomebodyHasDeleted(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, familyLevel)
	k.matrix("1", "amd64", "arm64")
	k.deletes("1-amd64", false)
	k.deletes(k.digest("1"), false)
	k.restores(TagRestore{Tag: "1"}, k.digest("1"), nil)
	expect(t, "tags of platforms", k.pullable("app", "1-amd64", "1-arm64"), 1)
}

func TestForeverLeavesNothingInAnyOrder(t *testing.T) {
	t.Parallel()
	byProtocol := func(name string) func(*keeper) {
		return func(k *keeper) { noError(k.t, k.DeleteManifest(k.t.Context(), "app", k.digest(name), nil)) }
	}
	for before, do := range map[string]func(*keeper){
		"nothing":            func(*keeper) {},
		"the image":          func(k *keeper) { k.deletes(k.digest("1"), false) },
		"its tag":            func(k *keeper) { k.deletes("1", false) },
		"a platform's tag":   func(k *keeper) { k.deletes("1-amd64", false) },
		"the index alone":    byProtocol("1"),
		"a platform alone":   byProtocol("arm64"),
		"the index of a job": byProtocol("job of 1-amd64"),
		"the repository":     func(k *keeper) { noError(k.t, k.DeleteRepository(k.t.Context(), "app")) },
	} {
		for _, reference := range []string{"1", "@1"} {
			t.Run(before+" before "+reference[:1], func(t *testing.T) {
				k := openKeeper(t, familyLevel)
				all := k.matrix("1", "amd64", "arm64")
				do(k)
				expect(t, "spared", k.deletes(k.resolve(reference), true), "[]")
				expect(t, "left", k.pullable("app", all...), 0)
				expect(t, "in history", k.inHistory(), 0)
			})
		}
	}
}

func TestDeletionNamesWhatItSpares(t *testing.T) {
	t.Parallel()
	for why, need := range map[string]func(*keeper){
		"has it too false":        func(k *keeper) { noError(k.t, k.list("2", []string{"amd64", "riscv64"}, "2")) },
		"1-amd64 is immutable":    func(k *keeper) { k.setPolicy(`immutable: [{repositories: [app], tags: ["*-amd64"]}]`) },
		"a push of the last hour": func(k *keeper) { k.image("app", "amd64") },
		"push of the last hour may": func(k *keeper) {
			_, err := k.RetainManifest(k.t.Context(), "app", k.digest("amd64"))
			noError(k.t, err)
		},
		"it has the tag stable":  func(k *keeper) { k.image("app", "amd64", "stable") },
		"it has the tag 2-amd64": func(k *keeper) { k.image("app", "amd64", "2-amd64") },
		"the image app@sha256:":  func(k *keeper) { noError(k.t, k.list("next job", []string{"amd64"})) },
	} {
		k := openKeeper(t, familyLevel)
		k.matrix("1", "amd64", "arm64")
		need(k)
		if spared := k.deletes(k.digest("1"), true); !strings.HasPrefix(spared, "[{"+k.digest("amd64")) || !strings.Contains(spared, why) {
			t.Errorf("spared %s, want amd64 with %q", spared, why)
		}
		ofAMD64 := []string{k.digest("amd64"), k.digest("sbom of amd64"), attachment.Tags(k.digest("amd64"))[1]}
		expect(t, why+": left of amd64", k.pullable("app", ofAMD64...), len(ofAMD64))
		expect(t, why+": left of arm64", k.pullable("app", k.digest("arm64"), "1-arm64", k.digest("job of 1-arm64")), 0)
	}
}

func TestTagDeletedForeverLeavesAnImageThatHasAnotherTag(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, familyLevel)
	all := k.matrix("1", "amd64", "arm64")
	noError(t, k.list("1", []string{"amd64", "arm64"}, "pr-7"))
	expect(t, "spared", k.deletes("pr-7", true), fmt.Sprintf("[{%s it has the tag 1 false}]", k.digest("1")))
	expect(t, "left", k.pullable("app", all...), len(all))
}

func TestIndexIsRefusedAfterItsPartWasDeleted(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, familyLevel)
	k.image("app", "amd64")
	k.deletes(k.digest("amd64"), true)
	expectError(t, "the push", k.list("1", []string{"amd64"}, "1"), ErrReferenceUnknown)
	noError(t, k.list("2", []string{"never pushed"}, "2"))
	k.advance(2 * time.Hour)
	noError(t, k.list("1", []string{"amd64"}, "1"))
	expect(t, "a part that is only not here breaks its index", k.isBroken("1") || k.isBroken("2"), false)
}

func TestTornIndexIsBrokenUntilItsPartIsBack(t *testing.T) {
	t.Parallel()
	for name, mend := range map[string]func(*keeper){
		"restore": func(k *keeper) { k.restores(TagRestore{Digest: k.digest("amd64")}, k.digest("amd64"), nil) },
		"push":    func(k *keeper) { k.index("1", "amd64", "arm64") },
	} {
		k, ctx := openKeeper(t, familyLevel), t.Context()
		k.index("1", "amd64", "arm64")
		noError(t, k.DeleteManifest(ctx, "app", k.digest("amd64"), nil))
		changes, err := k.Trail(ctx, TrailQuery{Repository: "app", Limit: 1})
		noError(t, errors.Join(err, k.DeleteHistory(ctx, "app")))
		expect(t, "the last change", changes[0].GetAction(), proto.ChangeAction_CHANGE_ACTION_IMAGE_BROKEN)
		k.pass(60 * day)
		k.pass(day)
		torn, err := k.LocalTornImages(5)
		noError(t, err)
		expect(t, "torn", fmt.Sprint(torn), fmt.Sprintf("[{{app %s [1]} %s}]", k.digest("1"), k.digest("amd64")))
		expect(t, "broken", k.isBroken("1"), true)
		mend(k)
		expect(t, "broken after the "+name, k.isBroken("1"), false)
		expect(t, "pullable after the "+name, k.pullable("app", k.digest("amd64")), 1)
	}
}

func TestPartOfATornIndexLeavesHistoryWithIt(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, familyLevel)
	k.index("1", "amd64", "arm64")
	noError(t, k.DeleteManifest(t.Context(), "app", k.digest("amd64"), nil))
	k.pass(20 * day)
	k.deletes(k.digest("1"), false)
	k.pass(20 * day)
	expect(t, "in history after 20 days", k.inHistory(), 3)
	k.pass(20 * day)
	expect(t, "in history after 40 days", k.inHistory(), 0)
}

func TestGapsFromBeforeTheLevelAreFound(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, familyLevel-1), t.Context()
	k.index("1", "amd64", "arm64")
	k.index("2", "s390x", "riscv64")
	noError(t, k.DeleteManifest(ctx, "app", k.digest("amd64"), nil))
	noError(t, k.DeleteForever(ctx, "app", k.digest("s390x"), nil))
	raiseTo(t, k.Store, familyLevel)
	k.pass(time.Minute)
	expect(t, "the index whose part history has is broken", k.isBroken("1"), true)
	for name, part := range map[string]string{"1": "amd64", "2": "s390x"} {
		index, err := k.Manifest(ctx, "app", k.digest(name))
		noError(t, err)
		if lost, err := k.LostParts("app", index); err != nil || !slices.Equal(lost, []string{k.digest(part)}) {
			t.Errorf("%s has lost %v, want %s: %v", name, lost, part, err)
		}
	}
}

func TestBanCoversThePartsOfAnIndexThatArrivesLater(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, familyLevel), t.Context()
	noError(t, k.PutRuling(ctx, &proto.Ruling{Id: "ban", Ban: true, Repositories: "**", Digest: k.digest("1"), Reason: "it has a key"}))
	isBanned := func(name string) bool {
		c, err := k.LocalCase("app", k.digest(name), func(*gate.Case) bool { return true })
		noError(t, err)
		return c.Ban() != nil
	}
	k.image("app", "other")
	k.index("1", "amd64", "arm64")
	expect(t, "the platform is banned", isBanned("amd64"), true)
	noError(t, k.DeleteManifest(ctx, "app", k.digest("1"), nil))
	expect(t, "it is banned while its index is in history", isBanned("amd64"), true)
	expect(t, "another image is banned", isBanned("other"), false)
	parts, err := k.PartsOf(ctx, "app", k.digest("1"), 10)
	noError(t, err)
	expect(t, "parts for a new ban", len(parts), 2)
}

func TestDeletionTakesNoReleaseThatAnIndexLists(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, familyLevel)
	all := append(k.matrix("1", "amd64", "arm64"), k.image("app", "single", "2"), "2")
	noError(t, k.list("all", []string{"1"}, "all"))
	k.deletes("all", true)
	attached := manifestOf("attached")
	attached.Subject, attached.Manifests = k.image("app", "bait"), k.described("1", "single")
	noError(t, k.put("app", attached))
	k.deletes(k.digest("bait"), true)
	expect(t, "left", k.pullable("app", all...), len(all))
}

func TestForeverLeavesWhatAnImageInHistoryShares(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, familyLevel)
	all := k.matrix("1", "amd64", "arm64")
	k.index("2", "amd64", "riscv64")
	k.deletes(k.digest("1"), false)
	const form = "[{%s the image app@%s has it too true} {%s the image app@%[2]s has it too true}]"
	want := fmt.Sprintf(form, k.digest("amd64"), k.digest("1"), k.digest("job of 1-amd64"))
	expect(t, "spared", k.deletes(k.digest("2"), true), want)
	k.restores(TagRestore{Tag: "1"}, k.digest("1"), nil)
	expect(t, "restored", k.pullable("app", all...), len(all))
}

func TestForeverLeavesAPlatformThatWasTaggedSince(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, familyLevel)
	k.matrix("1", "amd64", "arm64")
	k.deletes(k.digest("1"), false)
	k.advance(time.Second)
	k.restores(TagRestore{Tag: "hotfix", Digest: k.digest("amd64")}, k.digest("amd64"), nil)
	k.deletes(k.digest("1"), true)
	expect(t, "left", k.pullable("app", "hotfix"), 1)
}

func TestForeverLeavesWhatAnotherTagCanBeRolledBackTo(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, familyLevel)
	k.image("app", "amd64", "stable")
	k.image("app", "next", "stable")
	k.index("pr-7", "amd64", "arm64")
	expect(t, "spared", k.deletes("pr-7", true), fmt.Sprintf("[{%s it had the tag stable: delete it by its digest if nobody runs it false}]", k.digest("amd64")))
	k.restores(TagRestore{Tag: "stable"}, k.digest("amd64"), nil)
}

func TestSharedPlatformGoesWithItsLastRelease(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, familyLevel)
	all := slices.Concat(k.matrix("1", "amd64", "arm64"), k.matrix("2", "amd64", "riscv64"))
	k.deletes("1", true)
	expect(t, "spared", k.deletes("2", true), "[]")
	expect(t, "left", k.pullable("app", all...)+k.inHistory(), 0)
}

func TestDeletionIsPlannedWithoutHistory(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, OldestLevel)
	digest := k.image("app", "image", "1")
	plan := k.plans(DeletionQuery{References: []string{digest, k.digest("absent")}})
	expect(t, "the plan", fmt.Sprint(plan.References, plan.Tags, len(plan.Refused)), fmt.Sprintf("[%s] [1] 1", digest))
}
