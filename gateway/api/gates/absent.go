package gates

import (
	"context"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/proto"
)

// A ruling can be about an image that is not here: one that a minimum age holds back, or one that another site has banned.

// orWaiting returns the image that a tag has at its source, if an operator's ruling means that and not the tag's image here. It asks
// the source, since the last image on record may be the one that a fix has just replaced.
func (r *routes) orWaiting(ctx context.Context, name api.ResolvedName, ruling *proto.Ruling) (api.ResolvedName, error) {
	named, _ := name.Image() // resolve says what is wrong with it.
	if named.Tag == "" || named.Digest != "" || !r.api.Operates(ctx) || ruling.GetVulnerability() != "" || ruling.GetPackage() != "" {
		return name, nil
	}
	here, err := r.store.TagRecord(ctx, named.Repository, named.Tag)
	if err != nil {
		return name, err
	}
	switch waiting, err := r.keeper.CurrentImage(ctx, named.Repository, named.Tag); {
	case err != nil:
		return name, api.Invalid("the source of %s does not say what the tag points at now, so name the image by its digest: %v", named.Repository, err)
	case waiting == "" || waiting == here.GetDigest():
		return name, nil
	case here.GetDigest() != "" && (ruling.GetBan() || len(r.store.LocalPolicy().Gates(named.Repository)) > 0):
		return name, api.Invalid("the tag serves %s@%s, and its source has %[1]s@%[3]s: name the one that you mean", named.Repository, here.GetDigest(), waiting)
	default:
		return r.api.ResolveName(ctx, r.store, strings.TrimSuffix(name.Name, ":"+named.Tag)+"@"+waiting, reference.ToRule)
	}
}

// onlyReleases reports whether an exception can only be about a minimum age, for which the platforms of an index need no naming.
func (r *routes) onlyReleases(ctx context.Context, repository string, ruling *proto.Ruling) bool {
	if ruling.GetBan() || repository == "" || len(r.store.LocalPolicy().Gates(repository)) > 0 {
		return false
	}
	seen, _ := r.store.LocalSightings(ctx, repository) // A damaged state ends the node.
	return len(seen) > 0
}
