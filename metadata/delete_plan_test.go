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

// The references of a plan, deleted one after the other, take what the plan has said.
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
		for _, reference := range plan.References {
			_, err := k.Delete(t.Context(), Deletion{Repository: "app", Reference: reference, Forever: test.query.Forever, PlannedUnixMs: plan.ClockUnixMs})
			noError(t, err)
		}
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
	_, err := k.Delete(t.Context(), Deletion{Repository: "app", Reference: k.digest("1"), PlannedUnixMs: plan.ClockUnixMs})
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
		for _, reference := range plan.References {
			k.deletes(reference, true)
		}
		expect(t, fmt.Sprint("in history after ", query), k.inHistory(), 0)
	}
}
