package mirrors

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/upstreams"
	"github.com/atollregistry/atoll/gateway/mirror"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Mirror is a mirror without its password, and how it was doing a few seconds ago.
type Mirror struct {
	Name         string   `json:"name"`
	Revision     uint64   `json:"revision" doc:"It grows with each change, and each run that somebody asks for."`
	From         string   `json:"from,omitempty"`
	To           string   `json:"to,omitempty"`
	User         string   `json:"user,omitempty"`
	OwnCA        bool     `json:"own_ca,omitempty" doc:"It was given a CA."`
	Repositories []string `json:"repositories"`
	Tags         []string `json:"tags"`
	Prefix       string   `json:"prefix,omitempty"`
	Strip        string   `json:"strip,omitempty"`
	Every        string   `json:"every"`
	Delete       bool     `json:"delete"`
	OnChange     bool     `json:"on_change"`

	PublishPrivate bool `json:"publish_private,omitempty" doc:"It also copies a private project to a place that is not private."`

	NodePasswordFile string   `json:"node_password_file,omitempty" doc:"The file in each node's password-folder that has the password."`
	Platforms        []string `json:"platforms,omitempty" doc:"Empty for all."`
	BandwidthLimit   string   `json:"bandwidth_limit,omitempty" doc:"Bytes of blobs a second."`
	upstreams.AgeSettings

	State       string      `json:"state" doc:"active, running, empty (no tag matches), failing, held (until somebody confirms) or paused."`
	Node        string      `json:"node,omitempty" doc:"The node that runs it."`
	Hold        *MirrorHold `json:"hold,omitempty"`
	FeedError   string      `json:"feed_error,omitempty" doc:"Why the mirror receives no change events from the source."`
	Running     *MirrorRun  `json:"running,omitempty"`
	Last        *MirrorRun  `json:"last,omitempty"`
	Next        time.Time   `json:"next,omitzero" doc:"When the next run is due."`
	Complete    time.Time   `json:"complete,omitzero" doc:"The start of the last run that left nothing undone."`
	CopiedTags  uint64      `json:"copied_tags" doc:"Counted since the mirror was added, like the next two fields."`
	CopiedBytes uint64      `json:"copied_bytes"`
	DeletedTags uint64      `json:"deleted_tags"`

	Warnings []string `json:"warnings,omitempty" doc:"In the answer to a change: patterns that match nothing."`
}

// MirrorHold is what a mirror does not do until somebody confirms it.
type MirrorHold struct {
	ID     string   `json:"id" doc:"What to give as confirm."`
	Reason string   `json:"reason"`
	Tags   []string `json:"tags,omitempty" doc:"The first twenty that would be moved or deleted."`
}

// MirrorRun is one comparison of all that a mirror names.
type MirrorRun struct {
	Revision         uint64    `json:"revision"`
	Started          time.Time `json:"started"`
	Ended            time.Time `json:"ended,omitzero"`
	Repositories     uint64    `json:"repositories"`
	RepositoriesDone uint64    `json:"repositories_done"`
	Tags             uint64    `json:"tags" doc:"Created or moved."`
	TagsUnchanged    uint64    `json:"tags_unchanged"`
	Manifests        uint64    `json:"manifests"`
	Bytes            uint64    `json:"bytes"`
	Deleted          uint64    `json:"deleted"`
	Faults           uint64    `json:"faults" doc:"What could not be copied or deleted."`
	Findings         []string  `json:"findings,omitempty" doc:"Up to twenty: faults, what else was left out, and tags that were moved."`
	Error            string    `json:"error,omitempty" doc:"Why it has ended early."`
	PausedUntil      time.Time `json:"paused_until,omitzero" doc:"The end of the pause that the other registry's rate limit asks for."`
}

// Other names the other registry, and the direction.
func (m Mirror) Other() string {
	if m.To != "" {
		return "to " + m.To
	}
	return "from " + m.From
}

// Rule says for people what the mirror does.
func (m Mirror) Rule() string {
	rule := fmt.Sprintf("copies the tags %s of %s %s", strings.Join(m.Tags, ", "), strings.Join(m.Repositories, ", "), m.Other())
	if len(m.Platforms) > 0 {
		rule += " for " + strings.Join(m.Platforms, ", ")
	}
	switch m.Strip {
	case "":
	case "all":
		rule += " by the last element of their names"
	case "1":
		rule += " without the first element of their names"
	default:
		rule += " without the first " + m.Strip + " elements of their names"
	}
	if m.Prefix != "" {
		rule += " below " + m.Prefix
	}
	if rule += " every " + m.Every; m.OnChange {
		rule += " and on each push"
	}
	if m.BandwidthLimit != "" {
		rule += " with at most " + m.BandwidthLimit + " a second"
	}
	if m.Delete {
		rule += ", and deletes those that the source lacks"
	}
	if m.PublishPrivate {
		rule += "; private ones may become open"
	}
	if m.AgeRule() != "" {
		rule += "; it " + m.AgeRule()
	}
	return rule
}

// Summary says for people how far the run has come.
func (r MirrorRun) Summary() string {
	return fmt.Sprintf("repositories: %d of %d; tags: %d copied, %d unchanged, %d deleted; sent: %s; faults: %d",
		r.RepositoriesDone, r.Repositories, r.Tags, r.TagsUnchanged, r.Deleted, policy.FormatBytes(r.Bytes), r.Faults)
}

func runOf(r *proto.MirrorRun) *MirrorRun {
	if r == nil {
		return nil
	}
	return &MirrorRun{
		Revision: r.Revision, Started: api.Time(r.StartedUnixMs), Ended: api.Time(r.EndedUnixMs), Repositories: r.Repositories, RepositoriesDone: r.RepositoriesDone,
		Tags: r.Tags, TagsUnchanged: r.TagsUnchanged, Manifests: r.Manifests, Bytes: r.Bytes, Deleted: r.Deleted, Faults: r.Faults, Findings: r.Findings, Error: r.Error,
		PausedUntil: api.Time(r.PausedUntilUnixMs),
	}
}

func mirrorOf(m *proto.Mirror, p *proto.MirrorProgress) *Mirror {
	shown := &Mirror{
		Name: m.Name, Revision: m.Revision, From: m.Url, User: m.User, OwnCA: m.Ca != "", Repositories: m.Repositories, Tags: m.Tags, Prefix: m.Prefix,
		Strip: mirror.FormatStrip(m.Strip), AgeSettings: upstreams.AgeOf(m.MinAge), BandwidthLimit: upstreams.FormatLimit(m.BytesPerSecond),
		Every: policy.FormatAge(mirror.Every(m)), Delete: m.Deletes, OnChange: m.OnChange, NodePasswordFile: m.PasswordFile, Platforms: m.Platforms,
		PublishPrivate: m.GetPublishesPrivate(), State: "paused", Last: runOf(p.GetLast()), Complete: api.Time(p.GetCompleteUnixMs()),
		CopiedTags: p.GetTags(), CopiedBytes: p.GetBytes(), DeletedTags: p.GetDeleted(),
	}
	if m.Pushes {
		shown.From, shown.To = "", m.Url
	}
	if m.Paused {
		return shown
	}
	shown.Node, shown.FeedError, shown.Running, shown.Next = p.GetNode(), p.GetFeedError(), runOf(p.GetRunning()), mirror.NextRun(m, p)
	switch hold := p.GetHold(); {
	case hold != nil:
		shown.State, shown.Hold = "held", &MirrorHold{ID: hold.Id, Reason: hold.Reason}
		for _, tag := range hold.Tags {
			shown.Hold.Tags = append(shown.Hold.Tags, mirror.TargetName(m, tag))
		}
	case p.GetFailures() > 0:
		shown.State = "failing"
	case shown.Next.IsZero():
		shown.State = "running"
	case mirror.IsEmpty(p):
		shown.State = "empty"
	default:
		shown.State = "active"
	}
	return shown
}

func (r *routes) show(ctx context.Context, in *Named) (*Mirror, error) {
	m, err := r.find(ctx, in.Name)
	if err != nil {
		return nil, err
	}
	progress, err := r.Store.MirrorProgress(m)
	return mirrorOf(m, progress), err
}

func (r *routes) list(ctx context.Context, in *api.Page) (api.List[Mirror], error) {
	if err := r.Store.CatchUp(ctx); err != nil {
		return api.List[Mirror]{}, err
	}
	return api.PageOf(*in, r.Store.LocalMirrors(), (*proto.Mirror).GetName, func(m *proto.Mirror) (Mirror, error) {
		progress, err := r.Store.MirrorProgress(m)
		return *mirrorOf(m, progress), err
	})
}
