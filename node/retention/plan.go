package retention

import (
	"context"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	retentionapi "github.com/atollregistry/atoll/gateway/api/retention"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/metadata/retention"
)

// A page of a plan ends with the repository at which it has taken planTime, or has planEntries.
const (
	planTime    = time.Second
	planEntries = 10_000
)

// Register adds the plan to the API. Everybody sees it for what they may pull: that is the notice they get.
func (k *Keeper) Register(a *api.API) {
	k.registerPreview(a)
	g := api.Group{API: a}
	retentionapi.PlanRetention.HandlePointer(g, func(
		ctx context.Context, in *retentionapi.PlanRetentionInput,
	) (*retentionapi.RetentionPlan, error) {
		among, err := policy.ParseRepositories(in.Repository)
		if err != nil {
			return nil, api.Invalid("%v", err)
		}
		names, err := k.ruled(ctx, among, k.store.UntaggedRepositories)
		if err != nil {
			return nil, err
		}
		return k.plan(ctx, a.Readable(ctx, names), in, a.HidesSharing(ctx))
	})
}

func (k *Keeper) plan(
	ctx context.Context, names []string, in *retentionapi.PlanRetentionInput, hidesSharing bool,
) (*retentionapi.RetentionPlan, error) {
	turn, err := k.plans.Acquire(ctx, 1)
	if err != nil {
		return nil, err
	}
	defer turn.Release()
	if len(names) > 0 {
		_ = k.FlushPulls(ctx) // As a run does. Without it, the plan only shows too much.
	}
	page := &retentionapi.RetentionPlan{
		Items: []retentionapi.RepositoryPlan{}, Paused: k.store.LocalSettings().GetRetentionPaused(),
	}
	began, entries, frees := time.Now(), 0, k.store.Frees
	if hidesSharing {
		frees = k.store.FreesAtMost
	}
	for i, name := range names {
		if name <= in.After {
			continue
		}
		v, err := k.judge(ctx, k.store.Inventory, name, true)
		if err != nil {
			return nil, err
		}
		if len(v.decisions) > 0 || v.spared != "" || v.immutable.Count > 0 {
			plan := v.plan(in.Entries)
			if plan.Bytes, err = frees(ctx, v.inventory, v.references(true)); err != nil {
				return nil, err
			}
			page.Items, entries = append(page.Items, plan), entries+len(plan.Entries)
		}
		if i < len(names)-1 && (len(page.Items) == in.Limit || entries >= planEntries || time.Since(began) > planTime) {
			page.Next = name
			break
		}
	}
	return page, nil
}

// plan counts all decisions, and lists the first ones.
func (v *verdict) plan(entries int) retentionapi.RepositoryPlan {
	plan := retentionapi.RepositoryPlan{
		Repository: v.inventory.Repository, Entries: []retentionapi.PlanEntry{}, Kept: v.kept(), Immutable: v.immutable,
	}
	rules := map[retention.Reason][]int{retention.NotKept: v.rules.TagRules, retention.Untagged: {v.rules.UntaggedRule}, retention.Expired: v.rules.ExpiryRules}
	if v.rules.UntaggedRule == 0 {
		delete(rules, retention.Untagged)
	}
	pulls, goes := v.lastPulls(), map[string]bool{}
	var striking, others []retention.Decision
	for _, d := range v.decisions {
		goes[d.Reference()] = true
		_, isInUse := pulls[d.Tag]
		if isInUse {
			plan.InUse++
		}
		if d.Doubt != "" {
			plan.Doubtful++
		}
		if isInUse || d.Doubt != "" {
			striking = append(striking, d)
		} else {
			others = append(others, d)
		}
	}
	for i, d := range append(striking, others...) {
		if d.Tag != "" {
			plan.Tags++
		}
		if i < entries {
			entry := retentionapi.PlanEntry{
				Tag: d.Tag, Digest: d.Digest, Reason: string(d.Reason), Doubt: string(d.Doubt), With: d.With,
				Due: v.due(d).UTC(),
			}
			entry.Rules, entry.ProjectRules = v.rules.Split(rules[d.Reason])
			entry.ImageStays = !goes[d.Digest]
			if last, isInUse := pulls[d.Tag]; isInUse {
				entry.Pulled = new(last.UTC())
			}
			plan.Entries = append(plan.Entries, entry)
		}
	}
	plan.Images = len(v.decisions) - plan.Tags
	return plan
}
