package running

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/gateway/api/running"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/proto"
)

// afterAllReporters sorts after each name of a reporter.
const afterAllReporters = "~"

func (k *Keeper) list(ctx context.Context, in *running.ListInput) (api.List[running.RunningImage], error) {
	page := api.List[running.RunningImage]{Items: []running.RunningImage{}}
	ctx = metadata.WithBarrier(ctx)
	records, names, err := k.recordsFor(ctx, in)
	if err != nil {
		return page, err
	}
	var item running.RunningImage
	var described imageName
	var last string
	for record, err := range records {
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return page, err
		}
		name := imageName{record.GetRepository(), record.GetReference()}
		isHidden := isElsewhere(name.repository) && !k.manages(ctx, k.Store.LocalReporter(record.GetReporter()))
		if isHidden || in.Reporter != "" && in.Reporter != record.GetReporter() || names != nil && !slices.Contains(names, name.reference) {
			continue
		}
		showsPlaces := k.api.SeesPlaces(ctx, name.repository) || isElsewhere(name.repository) ||
			in.Reporter != "" && k.manages(ctx, k.Store.LocalReporter(in.Reporter))
		if !showsPlaces && (in.Reporter != "" || name == described) { // One entry says that it runs.
			continue
		}
		if name != described { // Many reporters may run it.
			described = name
			if item, err = k.describe(ctx, name, in.Show == running.ShowMissing); err != nil {
				return page, err
			}
		}
		if in.Show == running.ShowMissing && item.Missing == "" {
			continue
		}
		if len(page.Items) == in.Limit {
			page.Next = last
			break
		}
		item.Reporter, last = seal.Hidden, name.repository+","+name.reference+","+afterAllReporters
		if showsPlaces {
			item.Reporter, item.Places, item.MorePlaces = record.GetReporter(), record.GetPlaces(), int(record.GetMorePlaces())
			last = name.repository + "," + name.reference + "," + record.GetReporter()
		}
		page.Items = append(page.Items, item)
	}
	return page, nil
}

// recordsFor returns the records in the repositories of a request, and the references of its image; nil if it names none.
func (k *Keeper) recordsFor(ctx context.Context, in *running.ListInput) (records iter.Seq2[*proto.RunningImage, error], names []string, _ error) {
	if err := k.Store.CatchUpForNames(ctx); err != nil {
		return nil, nil, err
	}
	pattern := in.Repository
	if in.Reference == "" {
		pattern = k.api.WithProject(ctx, k.Store, pattern)
	}
	among, err := policy.ParseRepositories(pattern)
	place := strings.Split(in.After+",,", ",")
	after := &proto.RunningImage{Repository: place[0], Reference: place[1], Reporter: place[2]}
	switch {
	case err != nil:
		return nil, nil, api.Invalid("%v", err)
	case in.Reporter != "" && k.api.Operates(ctx) && k.Store.LocalReporter(in.Reporter) == nil:
		return nil, nil, unknownReporter(in.Reporter)
	case in.Show == running.ShowElsewhere && (in.Repository != "" || in.Reference != ""):
		return nil, nil, api.Invalid("images from other registries are in no repository here: name none")
	case in.Show == running.ShowElsewhere:
		return k.Store.LocalRunning(metadata.Elsewhere, after, isElsewhere), nil, nil
	case among.Only() != "" || in.Reference != "":
		err = k.api.CheckRepository(ctx, pattern, policy.Pull)
	}
	if err == nil && in.Reference != "" {
		names, err = k.Store.LocalReportedNames(pattern, in.Reference, in.Earlier)
	}
	pulls := k.api.RepositoryFilter(ctx)
	wanted := func(repository string) bool {
		return !isElsewhere(repository) && among.Has(repository) && pulls(repository)
	}
	return k.Store.LocalRunning(among.Only(), after, wanted), names, err
}

// describe returns an image without its places. With judge, it says why the image could not be pulled.
func (k *Keeper) describe(ctx context.Context, name imageName, judge bool) (running.RunningImage, error) {
	item := running.RunningImage{Repository: strings.TrimPrefix(name.repository, metadata.Elsewhere), Digest: name.reference}
	stock, err := k.Store.LocalStock(name.repository, name.reference)
	if reference.ValidTag(name.reference) {
		item.Tag, item.Digest = name.reference, stock.Manifest.GetDigest()
	}
	if err == nil && judge {
		item.Missing, item.Remedy, err = k.whyMissing(ctx, name, stock)
	}
	return item, err
}

// whyMissing returns an empty reason for an image that could be pulled now, without an upstream.
func (k *Keeper) whyMissing(ctx context.Context, name imageName, stock metadata.Stock) (reason, remedy string, _ error) {
	cached := k.Store.LocalPolicy().Cached(name.repository)
	source := k.Store.LocalUpstream(policy.ProjectName(name.repository))
	fetch := "pull it through this registry, or run 'atoll upstream change " + source.GetName() + " --keep-running'"
	if source.GetKeepRunning() {
		fetch = "it is yet to be fetched: if it stays here, see 'atoll upstream check " + source.GetName() + "' and the leader's log"
	}
	if stock.Manifest == nil && cached {
		return "not_cached", fetch, nil
	}
	if stock.Manifest == nil {
		if restore := k.Store.LocalRemedy(name.repository, name.reference); restore != "" {
			return running.Deleted, restore + " brings it back", nil
		}
		return "absent", "it was never pushed, or is gone for good: push it from a host that runs it", nil
	}
	refused := k.Refuser.Refusals(ctx, name.repository, []*proto.Manifest{stock.Manifest})[stock.Manifest.GetDigest()]
	broken, err := k.Store.IsBroken(name.repository, stock.Manifest)
	partial := stock.Partial > 0 || stock.Whole == 0 || stock.Absent > 0 && source.GetKeepRunning()
	switch {
	case refused != nil && refused.State == gates.StateBanned:
		return gates.StateBanned, refused.Reason + ": deploy another image, or see 'atoll gate revoke'", err
	case partial && cached:
		return "partly_cached", fetch, err
	case partial || broken:
		return "broken", "a part of it is lost or deleted: push it again, or see 'atoll status'", err
	case refused != nil:
		return gates.StateRefused, refused.Reason, err
	}
	return "", "", err
}
