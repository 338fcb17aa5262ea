package standby

import (
	"bytes"
	"cmp"
	"context"
	"strings"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/standbys"
	"github.com/atollregistry/atoll/gateway/outbound"
	"github.com/atollregistry/atoll/proto"
)

// minBytesPerSecond keeps transfers from counting as stalled.
const minBytesPerSecond = 256 << 10

// follow makes the cluster a standby, or changes how it follows.
func (s *Site) follow(ctx context.Context, in standbys.PrimaryToFollow) error {
	old, err := s.currentSite(ctx)
	if err != nil {
		return err
	}
	next, err := s.standbyOf(old, in)
	if err != nil {
		return err
	}
	own := s.greeting(nil) // Without an epoch, so that asking fences nobody.
	answer, err := s.askOnce(ctx, next.GetPartner(), &proto.SiteRequest{From: own})
	if err != nil {
		return err
	}
	primary := answer.GetFrom()
	if primary.GetRole() != rolePrimary {
		return refused("%s is not a primary: 'atoll standby status' there names the cluster to follow", in.URL)
	}
	if err := checkFit(primary, own); err != nil {
		return err
	}
	next.Partner.Cluster = primary.GetCluster()
	goesOn := old.GetRole() == roleStandby && old.GetPartner().GetCluster() == primary.GetCluster() && !in.Force
	if !goesOn && !in.Force {
		if err := s.checkNotAhead(old, primary.GetPromotion()); err != nil {
			return err
		}
	}
	if !goesOn {
		if err := s.beginAnew(ctx, next, primary, hasSucceeded(primary, old), in.Force); err != nil {
			return err
		}
	}
	return s.Store.PutSite(ctx, &proto.PutSite{Site: next, BeginsAnew: !goesOn})
}

// checkNotAhead refuses a standby that has got more from the old primary than the site that was promoted by force.
func (s *Site) checkNotAhead(site *proto.Site, promotion *proto.SitePromotion) error {
	progress, err := s.Store.LocalStandbyProgress()
	if err != nil || !promotion.GetForced() || promotion.GetOldCluster() != site.GetPartner().GetCluster() {
		return err
	}
	if bytes.Compare(progress.GetTrailPlace(), promotion.GetOldTrailPlace()) > 0 {
		return refused("this standby has changes of the old primary that the promoted site lacks: " +
			"compare the logs of both, repeat the pushes and bans that you need there, and then add --force")
	}
	return nil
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

// hasSucceeded reports whether a primary was promoted after the last one that a site has had. A fenced site already knows that epoch.
func hasSucceeded(primary *proto.SiteGreeting, site *proto.Site) bool {
	isLater := primary.GetEpoch() > site.GetEpoch() || primary.GetEpoch() == site.GetEpoch() && site.GetRole() == roleFenced
	return isLater && primary.GetFamily() == site.GetFamily()
}

// beginAnew joins a primary's family. Without force, only an empty cluster may, or one that this primary has succeeded.
func (s *Site) beginAnew(ctx context.Context, site *proto.Site, primary *proto.SiteGreeting, succeeded, force bool) error {
	repositories, err := s.Store.RepositoryNames(ctx)
	if err != nil {
		return err
	}
	if len(repositories) > 0 && !succeeded && !force {
		return refused("this cluster has repositories, such as %s, and %s has not taken over from it: check that you are at the right site; "+
			"--force replaces all its accounts and rules, and moves the images that the primary lacks into history", repositories[0], site.GetPartner().GetUrl())
	}
	site.Family = primary.GetFamily()
	site.Epoch = primary.GetEpoch()
	site.SharesPast = succeeded
	site.OnlyHere, site.OnlyHereCount = nil, 0
	if primary.GetPromotion().GetOldCluster() != s.Store.ClusterID() {
		return nil
	}
	shared := min(primary.GetPromotion().GetOldIndex(), s.reportOf(primary.GetCluster()).GetServedIndex()) // The second is lower after a rollback.
	changes, count, err := s.Store.LocalChangesSince(shared)
	for _, change := range changes {
		site.OnlyHere = append(site.OnlyHere, describeChange(change))
	}
	site.OnlyHereCount = count
	return err
}

func describeChange(change *proto.Change) string {
	action := strings.ReplaceAll(strings.TrimPrefix(change.GetAction().String(), "CHANGE_ACTION_"), "_", " ")
	object := cmp.Or(change.GetRepository(), change.GetSubject())
	if change.GetTag() != "" {
		object += ":" + change.GetTag()
	}
	if digest := cmp.Or(change.GetNewDigest(), change.GetOldDigest(), change.GetRuling().GetDigest()); digest != "" {
		object += "@" + digest
	}
	when := time.UnixMilli(change.GetTimeUnixMs()).UTC().Format(time.RFC3339)
	return strings.TrimSpace(when + " " + strings.ToLower(action) + " " + object)
}
