package upstreams

import (
	"cmp"
	"context"
	"encoding/base64"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/upstream/sighting"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// SightedImage is an image that an upstream or the source of a mirror has shown.
type SightedImage struct {
	Repository string    `json:"repository"`
	Digest     string    `json:"digest"`
	Tags       []string  `json:"tags,omitempty" doc:"The first tags that it was seen with."`
	Source     string    `json:"source" example:"upstream:docker.io"`
	Seen       time.Time `json:"seen" doc:"When the cluster first saw it there."`
	Until      time.Time `json:"until,omitzero" doc:"When a waiting image is old enough."`
	Withdrawn  time.Time `json:"withdrawn,omitzero" doc:"When the cluster noticed the withdrawal."`
	State      string    `json:"state" enum:"held,reported,served,never_served,banned" doc:"A waiting image is held, or in the report mode reported or served."`
	Soon       bool      `json:"soon,omitempty" doc:"It was withdrawn soon after it was first seen, as hijacked images are."`
	Replaced   bool      `json:"replaced,omitempty" doc:"Its tags have moved on while it waits, as after an update or the repair of a hijack."`
}

// Words returns the state for people.
func (i SightedImage) Words() string {
	if i.Soon && i.State == "served" {
		return "served, withdrawn soon"
	}
	if i.Replaced {
		return i.State + ", replaced since"
	}
	return strings.ReplaceAll(i.State, "_", " ")
}

// ListSightedInput is the input of ListWaiting and ListWithdrawn.
type ListSightedInput struct {
	api.Page
	Repository string `query:"repository" maxLength:"255" doc:"A repository here, an upstream, or a pattern like docker.io/library/*."`
}

// The routes about what sources have shown.
var (
	ListWaiting = api.Op[ListSightedInput, api.List[SightedImage]]{ID: "listWaiting", Method: "GET", Path: "/waiting", Needs: api.NeedsRights,
		On: api.Filtered("repository"), Summary: "The images that a minimum age holds back, or would, the oldest first."}
	ListWithdrawn = api.Op[ListSightedInput, api.List[SightedImage]]{ID: "listWithdrawn", Method: "GET", Path: "/withdrawn", Needs: api.NeedsRights,
		On: api.Filtered("repository"), Summary: "The images that upstreams and the sources of mirrors have withdrawn, in that order."}
)

func (r *routes) listWaiting(ctx context.Context, in *ListSightedInput) (api.List[SightedImage], error) {
	return r.listSighted(ctx, in, metadata.BySeen, func(seen *proto.Sighting, rule sighting.Rule, item *SightedImage) bool {
		now := r.Store.AgreedTime()
		item.Replaced = sighting.IsReplaced(r.Store, seen)
		if item.Until = rule.Due(seen).UTC(); rule.Holds {
			item.State = cmp.Or(item.State, "held")
			return !rule.IsRipe(seen, r.Store.LocalRulings(), now)
		}
		item.State = cmp.Or(item.State, "reported")
		return rule.MinAge > 0 && item.Until.After(now)
	})
}

func (r *routes) listWithdrawn(ctx context.Context, in *ListSightedInput) (api.List[SightedImage], error) {
	return r.listSighted(ctx, in, metadata.ByWithdrawn, func(seen *proto.Sighting, rule sighting.Rule, item *SightedImage) bool {
		item.State, item.Soon = cmp.Or(item.State, "never_served"), rule.WentSoon(seen)
		return true
	})
}

// listSighted returns a page of the images in an order for which complete returns true.
func (r *routes) listSighted(
	ctx context.Context, in *ListSightedInput, order metadata.SightingOrder, complete func(*proto.Sighting, sighting.Rule, *SightedImage) bool,
) (api.List[SightedImage], error) {
	page := api.List[SightedImage]{Items: []SightedImage{}}
	if err := r.Store.CatchUpForNames(ctx); err != nil {
		return page, err
	}
	if r.Store.LocalUpstream(in.Repository) != nil {
		in.Repository += "/**"
	}
	among, patternErr := policy.ParseRepositories(r.api.WithProject(ctx, r.Store, in.Repository))
	after, err := base64.RawURLEncoding.DecodeString(in.After)
	if err := cmp.Or(patternErr, err); err != nil {
		return page, api.Invalid("%v", err)
	}
	var since time.Time
	if order == metadata.BySeen {
		since = r.Store.AgreedTime().Add(-sighting.LongestAge(r.Store))
	}
	pulls := r.api.RepositoryFilter(ctx)
	err = r.Store.EachSighting(order, since, string(after), func(place string, seen *proto.Sighting) bool {
		rule, _ := sighting.RuleFor(r.Store, seen)
		item := r.describeSighted(seen)
		if !among.Has(item.Repository) || !pulls(item.Repository) || !complete(seen, rule, &item) {
			return ctx.Err() == nil
		}
		if len(page.Items) == in.Limit {
			page.Next = base64.RawURLEncoding.EncodeToString(after)
			return false
		}
		page.Items = append(page.Items, item)
		after = []byte(place)
		return true
	})
	return page, cmp.Or(err, ctx.Err())
}

func (r *routes) describeSighted(seen *proto.Sighting) SightedImage {
	item := SightedImage{
		Repository: seen.GetRepository(), Digest: seen.GetReference(), Tags: seen.GetTags(), Source: seen.GetSource(),
		Seen: api.Time(seen.GetSeenUnixMs()), Withdrawn: api.Time(seen.GetWithdrawnUnixMs()),
	}
	if r.Store.LocalRulings().Ban(item.Repository, item.Digest, time.Now()) != nil {
		item.State = "banned"
	} else if seen.GetServed() || seen.GetAnnounced() {
		item.State = "served"
	}
	return item
}
