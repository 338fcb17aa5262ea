package space

import (
	"context"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/projects"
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
		return k.preview(ctx, &proto.Project{Name: in.Name, Rules: rules}, a.Readable(ctx, names), in.Limit)
	})
}

// preview returns a page of the repositories in which the rules of a draft protect or delete something.
func (k *Keeper) preview(ctx context.Context, draft *proto.Project, names []string, limit int) (*api.List[projects.TagPreview], error) {
	turn, err := k.plans.Acquire(ctx, 1)
	if err != nil {
		return nil, err
	}
	defer turn.Release()
	_ = k.store.FlushPulls(ctx) // Without it, the preview only shows too much.
	rules := k.store.LocalPolicy().WithProjects(policy.Projects{}.With(policy.CompileProject(draft)))
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !rules.AnyImmutable(name) && !rules.Retention(name).Any() })
	page := &api.List[projects.TagPreview]{Items: []projects.TagPreview{}}
	began := time.Now()
	for i, name := range names {
		found, err := k.store.Inventory(ctx, name)
		if err != nil {
			return nil, err
		}
		found.Project = draft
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
	for _, entry := range plan.Entries {
		if entry.Tag != "" {
			item.Deleted.Names = append(item.Deleted.Names, entry.Tag)
		}
	}
	for _, tag := range v.inventory.Tags {
		if !rules.Immutable(plan.Repository, tag.Name) {
			continue
		}
		item.Immutable.Count++
		if item.Immutable.Count <= sampledTags {
			item.Immutable.Names = append(item.Immutable.Names, tag.Name)
		}
	}
	return item
}
