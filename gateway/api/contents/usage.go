package contents

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Usage is what a repository holds, or all with a prefix together.
type Usage struct {
	Name         string `json:"name" doc:"A repository, a prefix like team/**, or ** for all."`
	Partial      bool   `json:"partial,omitempty" doc:"You may pull from only some repositories of this prefix, so its numbers are left at 0."`
	Images       uint64 `json:"images" doc:"Manifests: each platform and signature counts."`
	Tags         uint64 `json:"tags"`
	Bytes        uint64 `json:"bytes" doc:"The size of manifests and blobs, with each blob counted once, without parity."`
	OwnBytes     uint64 `json:"own_bytes" doc:"The part of bytes that no other repository has."`
	HistoryBytes uint64 `json:"history_bytes" doc:"The part of bytes that only history keeps."`
	OwnHidden    bool   `json:"own_hidden,omitempty" doc:"own_bytes is left at 0, since it would tell you what private projects have."`
	// UnfinishedBytes and UploadBytes are counted anew for each answer.
	UnfinishedBytes uint64     `json:"unfinished_bytes" doc:"The part of bytes that only pushes without a manifest hold: those under way, failed or refused."`
	UploadBytes     uint64     `json:"upload_bytes" doc:"What unfinished uploads hold. It is no part of bytes."`
	Pushes          uint64     `json:"pushes"`
	Pushed          *time.Time `json:"pushed,omitempty" doc:"When it was pushed to last."`
	Use
	Quota       *Quota `json:"quota,omitempty"`
	SharedQuota *Quota `json:"shared_quota,omitempty" doc:"For a repository, the fullest quota of a prefix that it falls under. It is shown to users who may push here, or pull from the whole prefix."`
}

// IsPrefix reports whether there is more below it.
func (u Usage) IsPrefix() bool { return strings.HasSuffix(u.Name, "**") }

// Quota is the limit for exactly one repository or prefix.
type Quota struct {
	Name    string `json:"name" doc:"The repository or prefix."`
	Bytes   uint64 `json:"bytes,omitempty"`
	Tags    uint64 `json:"tags,omitempty"`
	Percent uint64 `json:"percent" doc:"How much of the nearest limit is used. History is not counted, since it is evicted to make room."`
	Warning bool   `json:"warning" doc:"The quota is nearly used up."`
}

// InScope names the repositories that a request is about.
type InScope struct {
	Name string `query:"name" default:"**" maxLength:"255" doc:"A repository, a prefix like team/**, or ** for all."`
}

// pullsUnlessPrefix requires the pull permission for a repository. The usage of a prefix is filtered instead.
func pullsUnlessPrefix(ctx context.Context, g api.Group, name string) error {
	scope, err := policy.ParseScope(name)
	if err != nil {
		return api.Invalid("%v", err)
	}
	if scope.Tree {
		return nil
	}
	return g.API.CheckRepository(ctx, scope.Name, policy.Pull)
}

// unfinishedBytes has, by scope, the layers that wait for a manifest and the uploads that wait for their end.
type unfinishedBytes struct{ layers, uploads map[string]uint64 }

func (c *Contents) unfinishedIn(ctx context.Context, scope string) (unfinishedBytes, error) {
	layers, layersErr := c.store.UnfinishedBytes(ctx, scope)
	uploads, uploadsErr := c.store.UploadBytes(ctx, scope)
	return unfinishedBytes{layers, uploads}, cmp.Or(layersErr, uploadsErr)
}

func (c *Contents) getUsage(ctx context.Context, in *InScope) (Usage, error) {
	counted, err := c.store.Usage(ctx, in.Name)
	if err != nil {
		return Usage{}, err
	}
	unfinished, err := c.unfinishedIn(ctx, in.Name)
	return c.usageOf(ctx, in.Name, counted, unfinished), err
}

// UntaggedUsage is what the images take that have no tag, and that no rule lets expire.
type UntaggedUsage struct {
	Images  int    `json:"images"`
	Bytes   uint64 `json:"bytes" doc:"What only they have in their repositories, without parity."`
	Largest string `json:"largest,omitempty" doc:"The repository in which they take the most."`
	Partial bool   `json:"partial,omitempty" doc:"There are more than were counted."`
	Remedy  string `json:"remedy" doc:"The command that lets them expire."`
}

func (c *Contents) getUntaggedUsage(ctx context.Context, in *InScope) (UntaggedUsage, error) {
	among, err := policy.ParseRepositories(in.Name)
	if err != nil {
		return UntaggedUsage{}, api.Invalid("%v", err)
	}
	use, err := c.store.UntaggedUse(ctx, func(repository string) bool {
		return among.Has(repository) && c.api.Rights(ctx, repository).Has(policy.Pull)
	})
	return UntaggedUsage{use.Images, use.Bytes, use.Largest, use.Partial, "atoll retention add '" + in.Name + "' --untagged-after 90d"}, err
}

// ListUsageInput is the input of ListUsage.
type ListUsageInput struct {
	Name string `query:"name" default:"**" maxLength:"255" doc:"A repository, a prefix like team/**, or ** for all."`
	api.Page
}

func (c *Contents) listUsage(ctx context.Context, in *ListUsageInput) (api.List[Usage], error) {
	list := api.List[Usage]{Items: []Usage{}}
	if scope, err := policy.ParseScope(in.Name); err != nil || !scope.Tree {
		return list, api.Invalid("this is no prefix: write team/**, or ** for all repositories")
	}
	names, err := c.store.RepositoryNames(ctx)
	if err != nil {
		return list, err
	}
	unfinished, err := c.unfinishedIn(ctx, in.Name)
	if err != nil {
		return list, err
	}
	readable := c.api.Readable(ctx, names)
	for after := in.After; ; {
		rows, more, err := c.store.UsageBelow(ctx, in.Name, after, in.Limit+1)
		for _, row := range rows {
			usage := c.usageOf(ctx, row.Scope, row.Usage, unfinished)
			switch after = row.Scope; {
			case usage.Partial && !(usage.IsPrefix() && anyBelow(readable, strings.TrimSuffix(row.Scope, "**"))):
			case len(list.Items) == in.Limit:
				list.Next = list.Items[in.Limit-1].Name
				return list, nil
			default:
				list.Items = append(list.Items, usage)
			}
		}
		if err != nil || !more {
			return list, err
		}
	}
}

// anyBelow reports whether one of the sorted names has the prefix.
func anyBelow(names []string, prefix string) bool {
	i, _ := slices.BinarySearch(names, prefix)
	return i < len(names) && strings.HasPrefix(names[i], prefix)
}

// usageOf returns as much of a scope's usage as the caller may know.
func (c *Contents) usageOf(ctx context.Context, name string, counted *proto.Usage, unfinished unfinishedBytes) Usage {
	if !c.api.PullsAll(ctx, name) {
		return Usage{Name: name, Partial: true}
	}
	usage := Usage{
		Name: name, Images: counted.GetImages(), Tags: counted.GetTags(),
		Bytes: counted.GetBytes(), OwnBytes: counted.GetOwnBytes(), HistoryBytes: counted.GetHistoryBytes(),
		UnfinishedBytes: unfinished.layers[name], UploadBytes: unfinished.uploads[name],
		Pushes: counted.GetPushes(), Pushed: api.OptionalTime(counted.GetPushedUnixMs()), Use: Use{counted.GetPulls(), api.OptionalTime(counted.GetPulledUnixMs())},
	}
	if c.api.HidesSharing(ctx) {
		usage.OwnBytes, usage.OwnHidden = 0, true
	}
	scope, _ := policy.ParseScope(name) // What is no scope has no quota.
	if quota, found := c.store.LocalPolicy().Quota(scope); found {
		usage.Quota = quotaOf(quota, counted)
	}
	if !scope.Tree {
		usage.SharedQuota = c.sharedQuota(ctx, name)
	}
	return usage
}

// sharedQuota returns the fullest quota above a repository, or nil. Who may push learns of it from refusals anyway.
func (c *Contents) sharedQuota(ctx context.Context, repository string) (fullest *Quota) {
	for _, quota := range c.store.LocalPolicy().Quotas(repository) {
		if !quota.Tree || !c.api.Rights(ctx, repository).Has(policy.Push) && !c.api.PullsAll(ctx, quota.String()) {
			continue
		}
		if used, err := c.store.LocalUsage(quota.String()); err == nil && (fullest == nil || quota.Percent(used) > fullest.Percent) {
			fullest = quotaOf(quota, used)
		}
	}
	return fullest
}

func quotaOf(quota policy.Quota, used *proto.Usage) *Quota {
	return &Quota{Name: quota.String(), Bytes: quota.Bytes, Tags: quota.Tags, Percent: quota.Percent(used), Warning: quota.Warns(used)}
}
