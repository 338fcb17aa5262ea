package metadata

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func (k *keeper) plans(query DeletionQuery) *DeletionPlan {
	k.t.Helper()
	query.Repository, query.References = "app", slices.Clone(query.References)
	for i, reference := range query.References {
		query.References[i] = k.resolve(reference)
	}
	plan, err := k.PlanDeletion(k.t.Context(), query)
	noError(k.t, err)
	return plan
}

func (k *keeper) carriesOut(plan *DeletionPlan, forever bool) (*DeletionPlan, error) {
	return k.DeleteAll(k.t.Context(), DeletionQuery{Repository: "app", References: plan.References, Forever: forever}, plan.ClockUnixMs)
}

func TestDeletionsDoWhatTheirPlanSays(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		query DeletionQuery
		tags  string
		// spared counts the manifests that are named because they stay.
		spared int
	}{
		{DeletionQuery{References: []string{"1"}}, "1", 0},
		{DeletionQuery{References: []string{"@1"}}, "1 1-amd64 1-arm64", 2},
		{DeletionQuery{References: []string{"@arm64", "@1"}}, "1 1-amd64 1-arm64", 2},
		{DeletionQuery{References: []string{"1"}, Forever: true}, "1 1-amd64 1-arm64", 2},
		{DeletionQuery{References: []string{"1", "@1"}, Forever: true}, "1 1-amd64 1-arm64", 2},
		{DeletionQuery{References: []string{"1", "2"}, Forever: true}, "1 1-amd64 1-arm64 2 2-amd64 2-riscv64 signature", 1},
		{DeletionQuery{References: []string{"@2", "prod-2"}}, "2 2-amd64 2-riscv64 prod-2", 3},
		{DeletionQuery{Patterns: []string{"2*"}, Forever: true}, "2 2-amd64 2-riscv64", 3},
		{DeletionQuery{Patterns: []string{"*"}, Forever: true}, "1 1-amd64 1-arm64 2 2-amd64 2-riscv64 prod-2 signature", 0},
	} {
		k := openKeeper(t, releasesLevel)
		all := append(slices.Concat(k.matrix("1", "amd64", "arm64"), k.matrix("2", "amd64", "riscv64")), "prod-2")
		k.image("app", "riscv64", "prod-2")
		plan := k.plans(test.query)
		tags := strings.Join(plan.Tags, " ")
		if at := strings.Index(tags, "sha256-"); at >= 0 {
			tags = tags[:at] + "signature"
		}
		name := fmt.Sprint(test.query)
		expect(t, name+": tags", tags, test.tags)
		expect(t, name+": spared "+fmt.Sprint(plan.Spared), len(plan.Spared), test.spared)
		done, err := k.carriesOut(plan, test.query.Forever)
		noError(t, err)
		expect(t, name+": the answer", fmt.Sprint(done.Tags, done.Manifests, done.Spared, done.Refused), fmt.Sprint(plan.Tags, plan.Manifests, plan.Spared, plan.Refused))
		for _, reference := range all {
			isPlanned := slices.Contains(plan.Tags, reference) || slices.Contains(plan.Manifests, reference)
			expect(t, name+": "+reference+" is gone", k.pullable("app", reference) == 0, isPlanned)
		}
	}
}

func TestPlanForeseesRefusals(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, releasesLevel)
	k.matrix("1", "amd64", "arm64")
	k.image("app", "single", "v1")
	k.setPolicy(`immutable: [{repositories: [app], tags: ["v*"]}]`)
	plan := k.plans(DeletionQuery{References: []string{"v1", "none", k.digest("amd64")}, Patterns: []string{"v*", "1-arm*"}})
	expect(t, "references", fmt.Sprint(plan.References, plan.Immutable, plan.Unmatched), "[1-arm64] [v1] [v*]")
	expect(t, "refusals", len(plan.Refused), 3)
	for _, refused := range plan.Refused {
		_, err := k.Delete(t.Context(), Deletion{Repository: "app", Reference: refused.Reference})
		expect(t, refused.Reference, fmt.Sprint(err), refused.Err.Error())
	}
	_, isListed := errors.AsType[*ListedError](plan.Refused[2].Err)
	expect(t, "the platform is refused for its index", isListed, true)
	_, err := k.PlanDeletion(t.Context(), DeletionQuery{Repository: "app", Patterns: []string{"v[*"}})
	expectError(t, "a bad pattern", err, ErrInvalid)
}

func TestDeletionTakesNothingThatCameAfterItsPlan(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, releasesLevel)
	all := k.matrix("1", "amd64", "arm64")
	plan := k.plans(DeletionQuery{References: []string{k.digest("1")}})
	noError(t, k.list("1", []string{"amd64", "arm64"}, "prod"))
	_, err := k.carriesOut(plan, false)
	expectError(t, "the deletion", err, ErrChanged)
	expect(t, "left", k.pullable("app", all...), len(all))
}

func TestForeverFindsWhatIsInHistory(t *testing.T) {
	t.Parallel()
	for _, query := range []DeletionQuery{
		{References: []string{"1", "2"}}, {References: []string{"@2", "@1"}}, {Patterns: []string{"?"}},
	} {
		k := openKeeper(t, releasesLevel)
		k.matrix("1", "amd64", "arm64")
		k.matrix("2", "amd64", "riscv64")
		k.deletes(k.digest("1"), false)
		k.deletes(k.digest("2"), false)
		k.advance(time.Minute)
		query.Forever = true
		plan := k.plans(query)
		expect(t, "planned", len(plan.Manifests), k.inHistory())
		_, err := k.carriesOut(plan, true)
		noError(t, err)
		expect(t, fmt.Sprint("in history after ", query), k.inHistory(), 0)
	}
}

func TestTagsOfOneIndexTakeItsPlatformsTogether(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, releasesLevel)
	all := k.matrix("1", "amd64", "arm64")
	noError(t, k.list("1", []string{"amd64", "arm64"}, "latest"))
	_, err := k.carriesOut(k.plans(DeletionQuery{References: []string{"1", "latest"}, Forever: true}), true)
	noError(t, err)
	expect(t, "left", k.pullable("app", all...)+k.inHistory(), 0)
}

func TestPatternLeavesADeletedTagWhoseImageRuns(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, releasesLevel)
	for _, tag := range []string{"pr-1", "pr-2"} {
		k.runnable(tag, tag)
		k.deletes(tag, false)
	}
	k.download("layer of pr-1")
	plan := k.plans(DeletionQuery{Patterns: []string{"pr-*"}, Forever: true})
	expect(t, "references and pinned tags", fmt.Sprint(plan.References, plan.Pinned), "[pr-2] [pr-1]")
}

// Only the tag of a platform ceases to count when a rule takes it, however the others end.
func TestPromotedPlatformOutlivesItsIndexAfterARule(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, releasesLevel)
	promoted, plain := k.image("app", "amd64", "prod-amd64"), k.image("app", "arm64", "0-arm64")
	noError(t, k.list("1", []string{"amd64", "arm64"}, "1"))
	options := RetireOptions{Now: true, PlatformTags: map[string]bool{"0-arm64": true}}
	_, err := k.Retire(t.Context(), k.inventory("app"), []string{"prod-amd64", "0-arm64"}, options)
	noError(t, err)
	k.deletes(k.digest("1"), true)
	expect(t, "the promoted platform", k.pullable("app", promoted), 1)
	expect(t, "the other", k.pullable("app", plain), 0)
}
