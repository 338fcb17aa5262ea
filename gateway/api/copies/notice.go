package copies

import (
	"cmp"
	"context"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/transfer/layout"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// digestLooks bounds the repositories among which a banned image is looked for.
const digestLooks = 1000

// The routes for the outer side of an air gap, and for what it needs to know of the inner one.
var (
	GetExportNotice = api.Op[OfRepository, layout.ExportNotice]{ID: "getExportNotice", Method: "GET", Path: "/repository/export-notice",
		Needs: api.NeedsRights, On: api.May(policy.Pull, "repository"), Summary: "The time, bans and withdrawn images that an export of a repository carries."}
	ListLayers = api.Op[ListLayersInput, api.List[HeldLayer]]{ID: "listHeldLayers", Method: "GET", Path: "/layers/held", Needs: api.NeedsRights,
		On: api.Filtered(""), Summary: "The layers and configs in the repositories that you may pull from."}
)

// OfRepository has a request name a repository.
type OfRepository struct {
	Repository string `query:"repository" required:"true" maxLength:"255"`
}

func (r *routes) notice(ctx context.Context, in *OfRepository) (notice layout.ExportNotice, _ error) {
	if r.Store == nil {
		return notice, nil
	}
	ctx = metadata.WithBarrier(ctx)
	if err := r.Store.CatchUpForContent(ctx); err != nil {
		return notice, err
	}
	notice.Time = r.Store.AgreedTime().UTC()
	if r.Store.LocalPolicy().InPrivateProject(in.Repository) {
		notice.Private = []string{in.Repository}
	}
	sightings, err := r.Store.LocalSightings(ctx, in.Repository)
	for _, seen := range sightings {
		if seen.GetWithdrawnUnixMs() != 0 {
			notice.Withdrawn = append(notice.Withdrawn, in.Repository+"@"+seen.GetReference())
		}
	}
	for _, ruling := range r.Store.LocalRulings().All() {
		concerns, concernsErr := r.concerns(ctx, ruling, in.Repository)
		if err = cmp.Or(err, concernsErr); concerns {
			notice.Bans = append(notice.Bans, carried(ruling, in.Repository))
		}
	}
	return notice, err
}

// concerns reports whether a ruling bans an image that a repository has. An image that is nowhere any more may have been there, so
// its ban goes to those who may read it anyway.
func (r *routes) concerns(ctx context.Context, ruling *proto.Ruling, repository string) (bool, error) {
	scope, err := policy.ParseRepositories(ruling.GetRepositories())
	if err != nil || !ruling.GetBan() || !gate.InForce(ruling, time.Now()) || !scope.Has(repository) {
		return false, err
	}
	isElsewhere := false
	for _, digest := range append([]string{ruling.GetDigest()}, ruling.GetParts()...) {
		matches, err := r.Store.FindDigest(ctx, digest, func(string) bool { return true }, digestLooks, 1)
		if err != nil || r.Store.LocalRestorable(repository, digest) != "" {
			return err == nil, err
		}
		isElsewhere = isElsewhere || len(matches) > 0
	}
	derived, err := r.Store.LocalDerivedIn(repository, ruling.GetDerived())
	mayHaveHad := !isElsewhere || len(ruling.GetDerived()) > 0
	return len(derived) > 0 || mayHaveHad && (r.api.Operates(ctx) || r.api.PullsAll(ctx, ruling.GetRepositories())), err
}

func carried(ban *proto.Ruling, repository string) layout.CarriedBan {
	c := layout.CarriedBan{
		ID: ban.GetId(), Digest: ban.GetDigest(), Repositories: []string{repository}, Everywhere: ban.GetRepositories() == "**",
		Reason: ban.GetReason(), Until: api.Time(ban.GetUntilUnixMs()), Parts: ban.GetParts(),
	}
	for _, own := range ban.GetDerived() {
		c.Layers = append(c.Layers, own.GetLayers())
	}
	return c
}

// HeldLayer is a blob that an import need not bring.
type HeldLayer struct {
	Digest string `json:"digest"`
}

// ListLayersInput is the input of ListLayers.
type ListLayersInput struct {
	api.Page
	Digest string `query:"digest" maxLength:"255" doc:"Only this blob, even if no image has it any more."`
	For    string `query:"for" maxLength:"255" doc:"Only what an import into this repository may take from others."`
}

func (r *routes) listLayers(ctx context.Context, in *ListLayersInput) (api.List[HeldLayer], error) {
	page := api.List[HeldLayer]{Items: []HeldLayer{}}
	mayPull, current := r.api.RepositoryFilter(ctx), r.Store.LocalPolicy()
	isSource := func(from string) bool {
		return mayPull(from) && (in.For == "" || !current.WouldPublish(from, in.For))
	}
	digests, err := r.Store.MountableBlobs(ctx, in.Digest, in.After, in.Limit, isSource)
	for _, digest := range digests {
		page.Items = append(page.Items, HeldLayer{digest})
	}
	if len(digests) == in.Limit && in.Digest == "" {
		page.Next = digests[len(digests)-1]
	}
	return page, err
}
