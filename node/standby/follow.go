package standby

import (
	"cmp"
	"context"
	"strings"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/standbys"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
	"github.com/atollregistry/atoll/proto"
)

// minBytesPerSecond keeps transfers from counting as stalled.
const minBytesPerSecond = 256 << 10

const wouldUnseal = "the primary seals its secrets, and this cluster would store them in the clear: " +
	"set seal-key-file on its nodes first (docs/seal.md#backups-and-standbys), or give --store-unsealed"

// follow makes the cluster a standby, or changes how it follows. It returns what only this site has, or nil if it has not compared.
func (s *Site) follow(ctx context.Context, in standbys.PrimaryToFollow) (*listing, error) {
	old, err := s.currentSite(ctx)
	if err != nil {
		return nil, err
	}
	next, err := s.standbyOf(old, in)
	if err != nil {
		return nil, err
	}
	primary, err := s.greetPrimary(ctx, next.GetPartner())
	if err != nil {
		return nil, err
	}
	next.Partner.Cluster = primary.GetCluster()
	followsAlready := old.GetRole() == roleStandby && old.GetPartner().GetCluster() == primary.GetCluster()
	goesOn := followsAlready && !in.Force
	if goesOn && !in.DryRun {
		next.Yielded = old.GetYielded()
		return nil, s.Store.PutSite(ctx, &proto.PutSite{Site: next})
	}
	if primary.GetSeals() && s.Store.LocalSealing() == nil && !followsAlready && !in.StoreUnsealed {
		return nil, refused("%s", wouldUnseal)
	}
	repositories, err := s.Store.RepositoryNames(ctx)
	if err != nil {
		return nil, err
	}
	found := newListing()
	if next.Uncompared = len(repositories) > 0 || old.GetFamily() == primary.GetFamily(); next.GetUncompared() {
		err = s.survey(ctx, next.GetPartner(), found.add)
	}
	switch {
	case err != nil:
		return nil, err
	case in.Force:
	case len(repositories) > 0 && !hasSucceeded(primary, old):
		return found, refused("this cluster has repositories, such as %s, and %s has not taken over from it: check that you are at the right site; "+
			"--dry-run lists what the primary lacks, and --force replaces all accounts and rules here, and keeps those images out of service",
			repositories[0], in.URL)
	case found.unreported != "":
		return found, refused("the primary never got %d of this site's images and changes, such as %s: --dry-run lists them; %s",
			found.count, found.unreported, s.adviseOnStranded(old, primary))
	}
	if in.DryRun {
		return found, nil
	}
	return found, s.beginAnew(ctx, next, primary)
}

func (s *Site) warnOfFollowing(ctx context.Context, in standbys.PrimaryToFollow) ([]string, error) {
	old, err := s.currentSite(ctx)
	if err := cmp.Or(checkURL(in.URL), err); err != nil || s.Store.LocalSealing() != nil {
		return nil, err
	}
	next, err := s.standbyOf(old, in)
	if err != nil {
		return nil, err
	}
	primary, err := s.greetPrimary(ctx, next.GetPartner())
	if err != nil || !primary.GetSeals() {
		return nil, err
	}
	return []string{wouldUnseal}, nil
}

func (s *Site) greetPrimary(ctx context.Context, to *proto.SitePartner) (*proto.SiteGreeting, error) {
	own := s.greeting(nil) // Without an epoch, so that asking fences nobody.
	answer, err := s.askOnce(ctx, to, &proto.SiteRequest{From: own})
	if err != nil {
		return nil, err
	}
	if answer.GetFrom().GetRole() != rolePrimary {
		return nil, refused("%s is not a primary: 'atoll standby status' there names the cluster to follow", to.GetUrl())
	}
	return answer.GetFrom(), checkFit(answer.GetFrom(), own)
}

func (s *Site) adviseOnStranded(site *proto.Site, primary *proto.SiteGreeting) string {
	if site.GetRole() == roleFenced && site.GetPartner().GetCluster() == primary.GetCluster() {
		return "run 'atoll standby rescue' first, or add --force, which keeps them out of service until you do"
	}
	return "add --force, which keeps them out of service until 'atoll standby rescue' brings them there"
}

// standbyOf returns the role with an operator's settings.
func (s *Site) standbyOf(old *proto.Site, in standbys.PrimaryToFollow) (*proto.Site, error) {
	next := pb.CloneOf(old)
	next.Role = roleStandby
	next.Yielded = false
	next.Predecessor = nil
	next.Url = strings.TrimRight(cmp.Or(in.OwnURL, old.GetUrl(), s.NodeURL), "/")
	next.Partner = &proto.SitePartner{
		Url:   strings.TrimRight(in.URL, "/"),
		Ca:    cmp.Or(in.CA, old.GetPartner().GetCa()),
		Token: cmp.Or(strings.TrimSpace(in.Token), old.GetPartner().GetToken()),
	}
	if in.BytesPerSecond != nil {
		next.BytesPerSecond = *in.BytesPerSecond
	}
	switch {
	case nameOfToken(next.GetPartner().GetToken()) == "":
		return nil, api.Invalid("the token is missing or is no standby token: give what 'atoll standby token' prints at the primary")
	case next.GetBytesPerSecond() > 0 && next.GetBytesPerSecond() < minBytesPerSecond:
		return nil, api.Invalid("the limit of %d bytes a second is too low: give at least 256KiB, or 0 for none", next.GetBytesPerSecond())
	case in.OwnURL != "" && next.GetUrl() == next.GetPartner().GetUrl():
		return nil, api.Invalid("%s can't be the URL of both sites: give a name of this one with --own-url", in.OwnURL)
	case outbound.CheckCA(in.CA) != nil:
		return nil, api.Invalid("%v", outbound.CheckCA(in.CA))
	case in.OwnURL != "":
		return next, checkURL(in.OwnURL)
	}
	return next, nil
}

// hasSucceeded reports whether a primary is no older than the last one that a site has had.
func hasSucceeded(primary *proto.SiteGreeting, site *proto.Site) bool {
	isLater := primary.GetEpoch() > site.GetEpoch() || primary.GetEpoch() == site.GetEpoch() && site.GetRole() != rolePrimary
	return isLater && primary.GetFamily() == site.GetFamily()
}

// beginAnew joins a primary's family. Clients may have pushed since the comparison, so the leader repeats it before it adopts anything.
func (s *Site) beginAnew(ctx context.Context, next *proto.Site, primary *proto.SiteGreeting) error {
	next.Family = primary.GetFamily()
	next.Epoch = primary.GetEpoch()
	next.SharesPast = false
	next.OnlyHere, next.OnlyHereCount = nil, 0
	return s.Store.PutSite(ctx, &proto.PutSite{Site: next, BeginsAnew: true})
}
