package space

import (
	"context"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/projects"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/metadata/retention"
)

// A page of a plan ends with the repository at which it has taken planTime, or has planEntries.
const (
	planTime    = time.Second
	planEntries = 10_000
)

// RetentionPlan is a page of what the rules let go.
type RetentionPlan struct {
	api.List[RepositoryPlan]
	Paused bool `json:"paused" doc:"Nothing is deleted until an operator resumes retention."`
}

// RepositoryPlan is what the rules let go in one repository.
type RepositoryPlan struct {
	Repository string             `json:"repository"`
	Tags       int                `json:"tags"`
	Images     int                `json:"images" doc:"Manifests: each platform and signature counts."`
	Bytes      uint64             `json:"bytes" doc:"The space that is freed once history expires, without parity, and without blobs that other repositories have, unless that would tell you what private projects have."`
	Doubtful   int                `json:"doubtful" doc:"How many of the tags may be newer than every tag that stays."`
	InUse      int                `json:"in_use" doc:"How many of the tags were pulled in the last 30 days."`
	Immutable  projects.TagSample `json:"immutable" doc:"The tags that stay only because they are immutable."`
	Entries    []PlanEntry        `json:"entries" doc:"The tags, those with a doubt or in use first, then the images, as many as were asked for."`
	Kept       *KeptImage         `json:"kept,omitempty" doc:"What stays although the rules let it go."`
}

// PlanEntry is a tag or an image that the rules let go.
type PlanEntry struct {
	Tag          string     `json:"tag,omitempty" doc:"There is none for an image."`
	Digest       string     `json:"digest"`
	Reason       string     `json:"reason" enum:"not_kept,untagged,expired" doc:"No rule keeps its tag; it has none and was not pulled for too long; or the time in its label quay.expires-after is over."`
	Doubt        string     `json:"doubt,omitempty" enum:"higher_version,built_later" doc:"The tag has a higher version, or its image was built later, than every tag that stays."`
	Pulled       *time.Time `json:"pulled,omitempty" doc:"The tag's last pull, by its name or its image's digest, if that was in the last 30 days."`
	ImageStays   bool       `json:"image_stays,omitempty" doc:"The tag's image can still be pulled by its digest."`
	Rules        []int      `json:"rules" doc:"The numbers of the policy's rules of retention, from 1. Without any rule, the setting collect.untagged lets it go."`
	ProjectRules []int      `json:"project_rules,omitempty" doc:"The same for the rules of the repository's project."`
	With         string     `json:"with,omitempty" doc:"The index or subject that it goes with."`
	Due          time.Time  `json:"due" doc:"When retention may delete it automatically."`
}

// PlanRetentionInput is the input of PlanRetention.
type PlanRetentionInput struct {
	api.Page
	Repository string `query:"repository" maxLength:"255" doc:"A repository, a project, or a pattern like ci/**."`
	// hidesSharing is not the caller's to say.
	hidesSharing bool
	Entries      int `query:"entries" minimum:"1" maximum:"250000" default:"1000" doc:"How many tags and images of each repository are listed at most."`
}

// PlanRetention is the route that Register adds.
var PlanRetention = api.Op[PlanRetentionInput, RetentionPlan]{ID: "planRetention", Method: "GET", Path: "/retention/plan",
	Needs: api.NeedsRights, On: api.PullOrFiltered("repository"),
	Summary: "What retention would delete in repositories that you may pull from. A page may have no entries, and yet a next one."}

// Register adds the plan to the API. Everybody sees it for what they may pull: that is the notice they get.
func (k *Keeper) Register(a *api.API) {
	k.registerPreview(a)
	g := api.Group{API: a}
	PlanRetention.HandlePointer(g, func(ctx context.Context, in *PlanRetentionInput) (*RetentionPlan, error) {
		among, err := policy.ParseRepositories(in.Repository)
		if err != nil {
			return nil, api.Invalid("%v", err)
		}
		names, err := k.ruled(ctx, among, k.store.UntaggedRepositories)
		if err != nil {
			return nil, err
		}
		in.hidesSharing = a.HidesSharing(ctx)
		return k.plan(ctx, a.Readable(ctx, names), in)
	})
}

func (k *Keeper) plan(ctx context.Context, names []string, in *PlanRetentionInput) (*RetentionPlan, error) {
	turn, err := k.plans.Acquire(ctx, 1)
	if err != nil {
		return nil, err
	}
	defer turn.Release()
	if len(names) > 0 {
		_ = k.FlushPulls(ctx) // As a run does. Without it, the plan only shows too much.
	}
	page := &RetentionPlan{api.List[RepositoryPlan]{Items: []RepositoryPlan{}}, k.store.LocalSettings().GetRetentionPaused()}
	began, entries, frees := time.Now(), 0, k.store.Frees
	if in.hidesSharing {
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
func (v *verdict) plan(entries int) RepositoryPlan {
	plan := RepositoryPlan{Repository: v.inventory.Repository, Entries: []PlanEntry{}, Kept: v.kept(), Immutable: v.immutable}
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
			entry := PlanEntry{Tag: d.Tag, Digest: d.Digest, Reason: string(d.Reason), Doubt: string(d.Doubt), With: d.With, Due: v.due(d).UTC()}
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
