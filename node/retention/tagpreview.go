package retention

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/projects"
	"github.com/atollregistry/atoll/gateway/api/retention"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// sampledTags is how many tags of each kind a preview names in a repository.
const sampledTags = 8

func (k *Keeper) registerPreview(a *api.API) {
	g := api.Group{API: a, Store: k.store}
	projects.PreviewTags.HandlePointer(g, func(ctx context.Context, in *projects.PreviewTagsInput) (*api.List[projects.TagPreview], error) {
		rules, err := policy.ParseProjectRules(in.Name, []byte(in.Body.Rules))
		if err != nil {
			return nil, api.Invalid("%v", err)
		}
		names, err := k.store.RepositoryNames(ctx)
		if err != nil {
			return nil, err
		}
		names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name <= in.After || !policy.InProject(name, in.Name) })
		project := &proto.Project{Name: in.Name, Rules: rules}
		compiled := k.store.LocalPolicy().WithProjects(policy.Projects{}.With(policy.CompileProject(project)))
		return k.preview(ctx, compiled, func(found *metadata.Inventory) { found.Project = project }, a.Readable(ctx, names), in.Limit)
	})
	retention.PreviewPolicyTags.HandlePointer(g, func(
		ctx context.Context, in *retention.PreviewPolicyTagsInput,
	) (*api.List[projects.TagPreview], error) {
		rules, err := policy.Parse([]byte(in.Body.Text))
		scope, scopeErr := policy.ParseRepositories(in.Body.Pattern)
		if err := errors.Join(err, scopeErr); err != nil {
			return nil, api.Invalid("%v", err)
		}
		names, err := k.store.RepositoryNames(ctx)
		if err != nil {
			return nil, err
		}
		names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name <= in.After || !scope.Has(name) })
		return k.preview(ctx, k.store.LocalPolicy().WithRules(rules), func(found *metadata.Inventory) { found.Policy = rules }, names, in.Limit)
	})
}

// preview returns a page of the repositories in which the rules of a draft protect or delete something. useDraft puts those rules into an
// inventory.
func (k *Keeper) preview(
	ctx context.Context, rules *policy.Compiled, useDraft func(*metadata.Inventory), names []string, limit int,
) (*api.List[projects.TagPreview], error) {
	turn, err := k.plans.Acquire(ctx, 1)
	if err != nil {
		return nil, err
	}
	defer turn.Release()
	_ = k.FlushPulls(ctx) // Without it, the preview only shows too much.
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !rules.AnyImmutable(name) && !rules.Retention(name).Any() })
	page := &api.List[projects.TagPreview]{Items: []projects.TagPreview{}}
	began := time.Now()
	for i, name := range names {
		found, err := k.store.Inventory(ctx, name)
		if err != nil {
			return nil, err
		}
		useDraft(found)
		v, err := k.judgeInventory(ctx, found, true)
		if err != nil {
			return nil, err
		}
		if item := v.preview(rules); item.Immutable.Count > 0 || len(v.decisions) > 0 {
			page.Items = append(page.Items, item)
		}
		if i < len(names)-1 && (len(page.Items) == limit || time.Since(began) > planTime) {
			page.Next = name
			break
		}
	}
	return page, nil
}

func (v *verdict) preview(rules *policy.Compiled) projects.TagPreview {
	plan := v.plan(sampledTags)
	item := projects.TagPreview{Repository: plan.Repository, Tags: len(v.inventory.Tags), Doubtful: plan.Doubtful, Manifests: plan.Images}
	item.Deleted.Count = plan.Tags
	item.InUse, item.OnlyImmutable = plan.InUse, plan.Immutable
	for _, entry := range plan.Entries {
		if entry.Tag != "" {
			item.Deleted.Names = append(item.Deleted.Names, entry.Tag)
		}
	}
	for _, tag := range v.inventory.Tags {
		if rules.Immutable(plan.Repository, tag.Name) {
			addToSample(&item.Immutable, tag.Name)
		}
	}
	return item
}
