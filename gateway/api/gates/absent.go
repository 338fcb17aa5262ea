package gates

import (
	"cmp"
	"context"
	"slices"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/internal/sighting"
	"github.com/atollregistry/atoll/gateway/reference"
	"github.com/atollregistry/atoll/gateway/transfer/layout"
	"github.com/atollregistry/atoll/proto"
)

// A ruling can be about an image that is not here: one that a minimum age holds back, or one that another site has banned.

// waitingImage returns the digest that a tag has at its source, if a ruling means that and not the tag's image here.
func (r *routes) waitingImage(ctx context.Context, named reference.Reference, ruling *proto.Ruling) (string, error) {
	here, hereErr := r.store.TagRecord(ctx, named.Repository, named.Tag)
	waiting, err := sighting.WaitingUnder(r.store, named.Repository, named.Tag)
	switch err = cmp.Or(hereErr, err); {
	case err != nil || waiting == "" || waiting == here.GetDigest():
		return "", err
	case here.GetDigest() == "":
		return waiting, nil
	case ruling.GetBan() || ruling.GetVulnerability()+ruling.GetPackage() != "":
		return "", nil
	case len(r.store.LocalPolicy().Gates(named.Repository)) > 0:
		return "", api.Invalid("the tag serves %s@%s, and %[1]s@%[3]s waits for it: name the one that you mean", named.Repository, here.GetDigest(), waiting)
	}
	return waiting, nil
}

func (r *routes) isSighted(repository, digest string) bool {
	seen, _ := r.store.LocalSightingsOf(repository, digest) // A damaged state ends the node.
	return len(seen) > 0
}

func addReach(ban *proto.Ruling, reach *layout.BanReach) {
	ban.Parts = slices.Compact(slices.Sorted(slices.Values(append(ban.Parts, reach.Parts...))))
	ban.Derived = reach.Derived()
}
