package edges

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	// DefaultWarmLife is how long a warmed image is kept unless another time is given.
	DefaultWarmLife = 24 * time.Hour
	// maxLacking bounds the edges that a WarmProgress names.
	maxLacking = 1000
	idBytes    = 6
)

// WarmRule keeps the tags warm that were pushed last to each of some repositories.
type WarmRule struct {
	Repositories string `json:"repositories" doc:"A name, or a pattern like team/**."`
	Tags         string `json:"tags,omitempty" doc:"A pattern like v* or semver:stable. By default * for all."`
	Newest       uint32 `json:"newest,omitempty" doc:"How many tags of each repository are kept. By default 1."`
}

// Record returns the rule with its defaults, as the state has it.
func (w WarmRule) Record() *proto.WarmRule {
	return &proto.WarmRule{Repositories: w.Repositories, Tags: cmp.Or(w.Tags, "*"), Newest: cmp.Or(w.Newest, 1)}
}

// String says what it keeps.
func (w WarmRule) String() string {
	return fmt.Sprintf("%s:%s (newest %d)", w.Repositories, w.Tags, w.Newest)
}

func showRule(rule *proto.WarmRule) WarmRule {
	return WarmRule{rule.GetRepositories(), rule.GetTags(), rule.GetNewest()}
}

// WarmImage is an image that the edges of a group keep.
type WarmImage struct {
	ID         string    `json:"id"`
	Repository string    `json:"repository"`
	Tag        string    `json:"tag,omitempty"`
	Digest     string    `json:"digest"`
	Until      time.Time `json:"until,omitzero" doc:"Absent if a rule keeps it."`
}

// ShowImage returns a record with its id.
func ShowImage(i *proto.WarmImage) WarmImage {
	sum := sha256.Sum256(fmt.Appendln(nil, i.GetRepository(), i.GetTag(), i.GetDigest(), i.GetUntilUnixMs()))
	shown := WarmImage{ID: hex.EncodeToString(sum[:idBytes]), Repository: i.GetRepository(), Tag: i.GetTag(), Digest: i.GetDigest()}
	shown.Until = api.Time(i.GetUntilUnixMs())
	return shown
}

// String returns the name by which it was warmed.
func (i WarmImage) String() string {
	if i.Tag == "" {
		return i.Repository + "@" + i.Digest
	}
	return i.Repository + ":" + i.Tag
}

// WarmSet is what a group keeps warm, as far as the caller may pull it.
type WarmSet struct {
	Rules  []WarmRule  `json:"rules"`
	Images []WarmImage `json:"images"`
}

// NewWarmImage is an image to warm.
type NewWarmImage struct {
	Repository string `json:"repository" maxLength:"255"`
	Reference  string `json:"reference" maxLength:"255" doc:"A digest, or a tag, which stands for the image that it names now."`
	Seconds    int64  `json:"seconds,omitempty" minimum:"0" maximum:"31536000" doc:"How long edges keep it at least: a day by default, and a year at most."`
}

// WarmProgress is how far the edges of a group are with an image. Those that were stopped don't count.
type WarmProgress struct {
	WarmImage
	Edges      int           `json:"edges"`
	Warm       int           `json:"warm" doc:"The edges that have it."`
	Fetching   int           `json:"fetching" doc:"The edges that are on their way. The rest have failed, or are away."`
	Stopped    int           `json:"stopped"`
	Percent    int           `json:"percent"`
	Lacking    []LackingEdge `json:"lacking" doc:"The first 1,000 edges that don't have it, with those that were stopped."`
	Unanswered []string      `json:"unanswered,omitempty" doc:"Nodes that have ceased to answer lately. Their edges are missing until they have reported to another."`
}

// LackingEdge is an edge that does not have an image.
type LackingEdge struct {
	Name   string `json:"name"`
	Reason string `json:"reason"`
}

// warmer requires that the caller may warm in a group. Others don't learn whether it exists.
var warmer = api.Require("group", func(ctx context.Context, g api.Group, name string) error {
	group, err := (&routes{store: g.Store}).find(ctx, name)
	if who := api.CallerOf(ctx); !g.API.Operates(ctx) && !who.Subject.IsAmong(group.GetWarmers()) {
		const reason = ": that requires the operate permission, or being one of the group's warmers"
		return api.Denied("%s", who.Explained(who.Name()+" may not warm the edges of "+name+reason))
	}
	return err
})

// reaches reports whether the caller may warm all that a name or pattern stands for.
func reaches(ctx context.Context, a *api.API, pattern string) bool {
	if !strings.Contains(pattern, "*") && a.Rights(ctx, pattern).Has(policy.Pull) {
		return true
	}
	return a.Operates(ctx) || a.PullsAll(ctx, pattern)
}

// mayWarm fails unless the caller may warm these repositories. Warming puts their bytes on hosts, as a pull does.
func mayWarm(ctx context.Context, g api.Group, pattern string) error {
	if reaches(ctx, g.API, pattern) {
		return nil
	}
	return api.Denied("%s may not warm %s: that requires the permission to pull all of it", api.CallerOf(ctx).Name(), pattern)
}

func (r *routes) listWarm(ctx context.Context, in *NamedGroup) (WarmSet, error) {
	group := r.store.LocalEdgeGroup(in.Group) // warmer has caught up.
	if group == nil {
		return WarmSet{}, unknownGroup(in.Group)
	}
	images, err := r.fleet.Warm(ctx, in.Group)
	return WarmSet{
		Rules:  slices.DeleteFunc(showGroup(group).Rules, func(rule WarmRule) bool { return !reaches(ctx, r.api, rule.Repositories) }),
		Images: slices.DeleteFunc(append([]WarmImage{}, images...), func(image WarmImage) bool { return !reaches(ctx, r.api, image.Repository) }),
	}, err
}

// WarmInput is the input of Warm.
type WarmInput struct {
	Group string `path:"group" maxLength:"64"`
	Body  NewWarmImage
}

func (r *routes) warm(ctx context.Context, in *WarmInput) (WarmImage, error) {
	image, err := r.lookUp(ctx, in.Group, in.Body)
	if err != nil {
		return WarmImage{}, err
	}
	image.UntilUnixMs = time.Now().Add(cmp.Or(time.Duration(in.Body.Seconds)*time.Second, DefaultWarmLife)).UnixMilli()
	name := ShowImage(image).String()
	hasName := func(i *proto.WarmImage) bool { return ShowImage(i).String() == name }
	err = r.edit(ctx, in.Group, false, func(group *proto.EdgeGroup) (string, error) {
		if at := slices.IndexFunc(group.Images, hasName); at >= 0 && group.Images[at].GetDigest() == image.GetDigest() {
			image.UntilUnixMs = max(image.GetUntilUnixMs(), group.Images[at].GetUntilUnixMs()+1) // The id has to change.
		}
		if !r.api.Operates(ctx) && !slices.ContainsFunc(group.Images, hasName) {
			if err := checkWarmersRoom(group.Images, image, (*proto.WarmImage).GetRepository); err != nil {
				return "", err
			}
		}
		group.Images = slices.Insert(slices.DeleteFunc(group.Images, hasName), 0, image) // Edges that are short of room keep the first ones.
		return fmt.Sprintf("%s (%s), until %s", name, image.GetDigest(), ShowImage(image).Until.Format(time.RFC3339)), nil
	})
	return ShowImage(image), err
}

// lookUp returns the image that a pull would get now, whatever gates say.
func (r *routes) lookUp(ctx context.Context, group string, wanted NewWarmImage) (*proto.WarmImage, error) {
	image := &proto.WarmImage{Repository: wanted.Repository, Digest: wanted.Reference}
	if reference.ValidTag(wanted.Reference) {
		image.Tag = wanted.Reference
	}
	if !reference.ValidRepository(wanted.Repository) || image.Tag == "" && reference.CheckDigest(wanted.Reference) != nil {
		return nil, api.Invalid("%q is no image: name a repository, and a tag or digest", ShowImage(image))
	}
	var upstreamErr error
	if r.store.LocalPolicy().Cached(wanted.Repository) {
		upstreamErr = r.fleet.Refresh(ctx, group, wanted.Repository, wanted.Reference)
	}
	found, _, err := r.store.ImageRecords(ctx, wanted.Repository, wanted.Reference)
	if refused := api.ErrorOf(cmp.Or(upstreamErr, err)); err != nil && refused != nil && refused.Status == http.StatusNotFound {
		return nil, unknown("manifest", "there is no image %s: 'atoll tag list %s' shows its tags, and images of an upstream begin with its name", ShowImage(image), wanted.Repository)
	} else if err != nil {
		return nil, fmt.Errorf("look up %s: %w", ShowImage(image), cmp.Or(upstreamErr, err))
	}
	image.Digest = found.Manifest.GetDigest()
	return image, nil
}

// ImageQuery has a request name an image of a group.
type ImageQuery struct {
	NamedGroup
	Repository string `query:"repository" required:"true" maxLength:"255"`
	Reference  string `query:"reference" required:"true" maxLength:"255" doc:"Its tag or digest."`
}

func (q ImageQuery) names(image WarmImage) bool {
	return image.Repository == q.Repository && (image.Tag == q.Reference || image.Digest == q.Reference)
}

func (r *routes) stopWarming(ctx context.Context, in *ImageQuery) (shown WarmImage, err error) {
	named := func(i *proto.WarmImage) bool { return in.names(ShowImage(i)) }
	err = r.edit(ctx, in.Group, false, func(group *proto.EdgeGroup) (string, error) {
		at := slices.IndexFunc(group.Images, named)
		if at < 0 {
			return "", unknown("warm_image", "nobody has warmed %s of %s in group %s: if a rule keeps it, remove the rule", in.Reference, in.Repository, in.Group)
		}
		shown = ShowImage(group.Images[at])
		group.Images = slices.DeleteFunc(group.Images, named)
		return shown.String(), nil
	})
	return shown, err
}

func (r *routes) progress(ctx context.Context, in *ImageQuery) (WarmProgress, error) {
	kept, err := r.listWarm(ctx, &in.NamedGroup)
	if err != nil {
		return WarmProgress{}, err
	}
	at := slices.IndexFunc(kept.Images, in.names)
	if at < 0 {
		return WarmProgress{}, unknown("warm_image", "group %s does not keep %s of %s warm: it may have been deleted or replaced; warm it again", in.Group, in.Reference, in.Repository)
	}
	return progressOf(kept.Images[at], r.fleet.All(ctx, Query{Group: in.Group, Image: kept.Images[at].ID})), nil
}

func progressOf(image WarmImage, edges EdgeList) WarmProgress {
	p := WarmProgress{WarmImage: image, Lacking: []LackingEdge{}, Unanswered: edges.Unanswered}
	for _, edge := range edges.Items {
		if edge.State != Stopped {
			p.Edges++
		} else {
			p.Stopped++
		}
		var reason string
		switch w := edge.Warming; {
		case edge.State != Online:
			reason = "it is " + edge.State
		case w.Warm > 0:
			p.Warm, p.Percent = p.Warm+1, p.Percent+100
			continue
		case w.Problem != "":
			reason = w.Problem
		default:
			percent := int(min(99, 100*w.Bytes/max(1, w.Size)))
			p.Fetching, p.Percent, reason = p.Fetching+1, p.Percent+percent, fmt.Sprintf("it has fetched %d%%", percent)
		}
		if len(p.Lacking) < maxLacking {
			p.Lacking = append(p.Lacking, LackingEdge{edge.Name, reason})
		}
	}
	p.Percent /= max(1, p.Edges)
	return p
}

// SetWarmRuleInput is the input of SetWarmRule.
type SetWarmRuleInput struct {
	Group string `path:"group" maxLength:"64"`
	Body  WarmRule
}

func (r *routes) setRule(ctx context.Context, in *SetWarmRuleInput) (WarmRule, error) {
	rule := in.Body.Record()
	rule.Repositories = r.api.WithProject(ctx, r.store, rule.GetRepositories())
	if err := policy.CheckNewTags(rule.GetTags()); err != nil {
		return WarmRule{}, api.Invalid("%v", err)
	}
	return showRule(rule), r.edit(ctx, in.Group, false, func(group *proto.EdgeGroup) (string, error) {
		same := hasPatterns(rule.GetRepositories(), rule.GetTags())
		if !r.api.Operates(ctx) && !slices.ContainsFunc(group.Rules, same) {
			if err := checkWarmersRoom(group.Rules, rule, (*proto.WarmRule).GetRepositories); err != nil {
				return "", err
			}
		}
		group.Rules = append(slices.DeleteFunc(group.Rules, same), rule)
		return showRule(rule).String(), nil
	})
}

// RemoveWarmRuleInput is the input of RemoveWarmRule.
type RemoveWarmRuleInput struct {
	Group        string `path:"group" maxLength:"64"`
	Repositories string `query:"repositories" required:"true" maxLength:"255"`
	Tags         string `query:"tags" default:"*" maxLength:"255"`
}

func (r *routes) removeRule(ctx context.Context, in *RemoveWarmRuleInput) (shown WarmRule, err error) {
	err = r.edit(ctx, in.Group, false, func(group *proto.EdgeGroup) (string, error) {
		at := slices.IndexFunc(group.Rules, hasPatterns(in.Repositories, in.Tags))
		if at < 0 {
			return "", unknown("warm_rule", "group %s has no rule for %s:%s: give both patterns as 'atoll edge warm list' shows them, the second with --tags", in.Group, in.Repositories, in.Tags)
		}
		shown = showRule(group.Rules[at])
		group.Rules = slices.Delete(group.Rules, at, at+1)
		return shown.String(), nil
	})
	return shown, err
}

func hasPatterns(repositories, tags string) func(*proto.WarmRule) bool {
	return func(rule *proto.WarmRule) bool {
		return rule.GetRepositories() == repositories && rule.GetTags() == tags
	}
}

// Of a group's 100 warmed images, and likewise its rules, any project can take warmOpen. Up to warmShared, there is room for projects
// with fewer than warmReserve. The rest is for operators.
const (
	warmOpen    = 70
	warmShared  = 90
	warmReserve = 5
)

// checkWarmersRoom refuses a warmer's new image or rule if its place is kept for others.
func checkWarmersRoom[T any](stored []T, next T, repositoryOf func(T) string) error {
	project, own := policy.ProjectName(repositoryOf(next)), 0
	for _, entry := range stored {
		if policy.InProject(repositoryOf(entry), project) {
			own++
		}
	}
	if len(stored) >= warmShared || len(stored) >= warmOpen && own >= warmReserve {
		return api.Invalid("the group has %d such entries, %d of them for %s, and keeps the rest of its room for others: remove some, or ask an operator",
			len(stored), own, project)
	}
	return nil
}
