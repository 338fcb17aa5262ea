package contents

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
)

// What a planned deletion is about.
const (
	OfImages     = "images"
	OfRepository = "repository"
	OfHistory    = "history"
)

// PlanDeletionInput is the input of PlanDeletion.
type PlanDeletionInput struct {
	Repository string `query:"repository" required:"true" maxLength:"255" doc:"The repository's name." example:"team/app"`
	Body       DeletionQuery
}

// DeletionQuery names what is to be deleted in a repository.
type DeletionQuery struct {
	Of         string   `json:"of" enum:"images,repository,history" doc:"The references and patterns, as by runDeletion; the whole repository; or its deleted images."`
	References []string `json:"references,omitempty" maxItems:"10000" doc:"Tags and digests."`
	Patterns   []string `json:"patterns,omitempty" maxItems:"100" doc:"Digests, and tags with * and ?, which need not match anything. They leave out immutable tags, and signatures unless they begin with sha256-."`
	Forever    bool     `json:"forever,omitempty" doc:"As in deleteAndReport. Patterns then match deleted tags too."`
}

// DeletionPlan is what some deletions do together.
type DeletionPlan struct {
	DeletionReport
	MoreTags   bool               `json:"more_tags,omitempty" doc:"The repository has more tags than are listed."`
	References []string           `json:"references" doc:"What goes, in this order."`
	Refused    []RefusedReference `json:"refused" doc:"The references that can't be deleted."`
	Unmatched  []string           `json:"unmatched" doc:"The patterns that match nothing."`
	Immutable  []string           `json:"immutable" doc:"The tags that patterns have left out."`
	Pinned     []string           `json:"pinned" doc:"The deleted tags that patterns have left out, since somebody pulls an image of theirs by its digest."`
	Planned    int64              `json:"planned" doc:"For runDeletion."`
}

// RefusedReference is a tag or digest with the error that its deletion would get.
type RefusedReference struct {
	Reference string `json:"reference"`
	Status    int    `json:"status"`
	Code      string `json:"code"`
	Message   string `json:"message"`
}

// Err returns that error.
func (r RefusedReference) Err() error {
	return &api.Error{Status: r.Status, Code: r.Code, Message: r.Message}
}

func (q DeletionQuery) check() error {
	if named := len(q.References) + len(q.Patterns); (named > 0) != (q.Of == OfImages) {
		return api.Invalid("a deletion of images needs references or patterns, and any other takes none")
	}
	for _, pattern := range q.Patterns {
		if len(pattern) > policy.MaxPatternBytes || pattern == "" || strings.ContainsRune(pattern, 0) {
			return api.Invalid("%.140q is no pattern: write a tag with * and ?, or a digest", pattern)
		}
	}
	return checkReferences(q.References...)
}

// planDeletion needs only the permission to pull, since a pattern may match nothing in a repository in which its author can't delete.
func (c *Contents) planDeletion(ctx context.Context, in *PlanDeletionInput) (*DeletionPlan, error) {
	if err := in.Body.check(); err != nil {
		return nil, err
	}
	if in.Body.Of != OfImages {
		return c.planRepositoryDeletion(ctx, in)
	}
	query := metadata.DeletionQuery{Repository: in.Repository, References: in.Body.References, Patterns: in.Body.Patterns, Forever: in.Body.Forever}
	plan, err := c.store.PlanDeletion(ctx, query)
	if err != nil {
		return nil, err
	}
	if denied := c.api.CheckRights(ctx, in.Repository, policy.Delete); denied != nil {
		names := plan.References
		for _, refused := range plan.Refused { // Their own reasons may tell of other repositories.
			names = append(names, refused.Reference)
		}
		plan = &metadata.DeletionPlan{Unmatched: plan.Unmatched}
		for _, name := range names {
			plan.Refused = append(plan.Refused, metadata.RefusedReference{Reference: name, Err: denied})
		}
	}
	return planOf(plan)
}

func (c *Contents) planRepositoryDeletion(ctx context.Context, in *PlanDeletionInput) (*DeletionPlan, error) {
	if err := c.api.CheckRights(ctx, in.Repository, policy.Admin); err != nil {
		return nil, err
	}
	if in.Body.Of == OfHistory {
		return planOf(&metadata.DeletionPlan{})
	}
	plan, err := c.store.PlanRepositoryDeletion(ctx, in.Repository, in.Body.Forever)
	if err != nil {
		return nil, err
	}
	return planOf(plan)
}

func planOf(plan *metadata.DeletionPlan) (*DeletionPlan, error) {
	answer := &DeletionPlan{
		DeletionReport: reportOf(plan), MoreTags: plan.MoreTags, References: orNone(plan.References), Refused: []RefusedReference{},
		Unmatched: orNone(plan.Unmatched), Immutable: orNone(plan.Immutable), Pinned: orNone(plan.Pinned), Planned: plan.ClockUnixMs,
	}
	for _, refused := range plan.Refused {
		told := api.ErrorOf(explain(explainListed(refused.Err)))
		if told == nil {
			return nil, refused.Err
		}
		answer.Refused = append(answer.Refused, RefusedReference{refused.Reference, told.Status, told.Code, told.Message})
	}
	return answer, nil
}

func explainListed(err error) error {
	if listed, isListed := errors.AsType[*metadata.ListedError](err); isListed {
		return &api.Error{Status: http.StatusConflict, Code: "image_listed", Message: listed.Error()}
	}
	return err
}

// DeletionReport is what a deletion takes, and what it leaves.
type DeletionReport struct {
	Tags      []string         `json:"tags" doc:"All that go, the named ones too."`
	Manifests []string         `json:"manifests" doc:"The digests that go: images, platforms and signatures."`
	Spared    []SparedManifest `json:"spared" doc:"What stays of the images, each with its own parts, tags and signatures."`
}

// SparedManifest is an image or a part that a deletion has left.
type SparedManifest struct {
	Digest    string `json:"digest"`
	Reason    string `json:"reason" doc:"What else needs it."`
	InHistory bool   `json:"in_history,omitempty" doc:"It can't be pulled, but restored."`
}

// Sentence tells people of it.
func (m SparedManifest) Sentence() string {
	if m.InHistory {
		return m.Digest + " stays in history, since " + m.Reason
	}
	return m.Digest + " stays, since " + m.Reason
}

func reportOf(plan *metadata.DeletionPlan) DeletionReport {
	report := DeletionReport{Tags: orNone(plan.Tags), Manifests: orNone(plan.Manifests), Spared: []SparedManifest{}}
	for _, spared := range plan.Spared {
		report.Spared = append(report.Spared, SparedManifest(spared))
	}
	return report
}

func orNone(names []string) []string { return append([]string{}, names...) }

// Add adds the report of a later deletion in the same repository, which may have taken what an earlier one has spared.
func (r *DeletionReport) Add(later DeletionReport) {
	r.Tags = append(r.Tags, later.Tags...)
	r.Manifests = append(r.Manifests, later.Manifests...)
	isJudgedAnew := map[string]bool{}
	for _, digest := range later.Manifests {
		isJudgedAnew[digest] = true
	}
	for _, spared := range later.Spared {
		isJudgedAnew[spared.Digest] = true
	}
	r.Spared = slices.DeleteFunc(r.Spared, func(spared SparedManifest) bool { return isJudgedAnew[spared.Digest] })
	r.Spared = append(r.Spared, later.Spared...)
}

// OtherTags returns the tags that go although they are not among some names.
func (r DeletionReport) OtherTags(named ...string) []string {
	isNamed := map[string]bool{}
	for _, name := range named {
		isNamed[name] = true
	}
	return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(r.Tags))), func(tag string) bool { return isNamed[tag] })
}

// Lines tell people of the tags that go beside the named ones, and of what stays.
func (r DeletionReport) Lines(named ...string) (lines []string) {
	switch tags := r.OtherTags(named...); len(tags) {
	case 0:
	case 1:
		lines = append(lines, "with the tag "+tags[0])
	default:
		lines = append(lines, fmt.Sprintf("with the %d tags %s", len(tags), strings.Join(tags, ", ")))
	}
	for _, spared := range r.Spared {
		lines = append(lines, spared.Sentence())
	}
	return lines
}
