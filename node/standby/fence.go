package standby

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api/standbys"
	"github.com/atollregistry/atoll/proto"
)

const (
	// fenceEvery is how often a promoted cluster tries to reach its old primary.
	fenceEvery = time.Second
	// remindEvery is the same for all other sites.
	remindEvery = 10 * time.Second
)

// fenceOldPrimary greets it until it is known to take no writes, or an operator has removed the token. Either
// changes the site's record, whereupon Lead ends ctx.
func (s *Site) fenceOldPrimary(ctx context.Context, site *proto.Site) {
	for ctx.Err() == nil && site.GetPartner() != nil {
		if err := s.greetOldPrimary(ctx, site); err != nil {
			s.Log.Debug().Err(err).Msg("cannot tell the old primary of the promotion")
		}
		_ = loop.Sleep(ctx, fenceEvery) // The loop ends with ctx.
	}
}

func (s *Site) greetOldPrimary(ctx context.Context, site *proto.Site) error {
	to := site.GetPartner()
	next := pb.CloneOf(site)
	next.Partner = nil
	follows := slices.ContainsFunc(s.Store.LocalStandbys(), func(r *proto.StandbyReport) bool { return r.GetName() == to.GetCluster() })
	if follows || !s.accepts(to.GetToken()) {
		return s.Store.PutSite(ctx, &proto.PutSite{Site: next})
	}
	switch old, err := s.greet(ctx, site, to); {
	case err != nil || old.GetRole() == rolePrimary || outranks(old, site):
		return err
	case old.GetPartnerCluster() != "" && old.GetPartnerCluster() != s.Store.ClusterID(): // A third site has taken over from it.
		next.Partner = &proto.SitePartner{Cluster: old.GetPartnerCluster(), Url: old.GetPartnerUrl(), Ca: to.GetCa(), Token: to.GetToken()}
		_ = loop.Sleep(ctx, fenceEvery) // Two sites may name each other. PutSite notices the end of ctx.
	case old.GetEpoch() < site.GetEpoch(): // It may be about to take over.
		return nil
	}
	return s.Store.PutSite(ctx, &proto.PutSite{Site: next})
}

// greet fences whichever of two sites is outranked.
func (s *Site) greet(ctx context.Context, site *proto.Site, to *proto.SitePartner) (*proto.SiteGreeting, error) {
	answer, err := s.askOnce(ctx, to, &proto.SiteRequest{From: s.greeting(site), Ca: to.GetCa()})
	if err != nil {
		return nil, err
	}
	return answer.GetFrom(), s.heedEpoch(ctx, answer.GetFrom(), to.GetToken(), to.GetCa())
}

// remindOthers finds a site that was promoted too, or rolled back to before the promotion.
func (s *Site) remindOthers(ctx context.Context, site *proto.Site) {
	known := site.GetPredecessor()
	for loop.Sleep(ctx, remindEvery) == nil && s.accepts(known.GetToken()) {
		urls := map[string]bool{known.GetUrl(): true}
		for _, other := range s.otherSites() {
			urls[other.URL] = true
		}
		var greetings sync.WaitGroup
		for url := range urls {
			to := &proto.SitePartner{Url: url, Ca: known.GetCa(), Token: known.GetToken()}
			greetings.Go(func() {
				defer loop.Contain(ctx)
				_, _ = s.greet(ctx, site, to) // The status shows a site that is away.
			})
		}
		greetings.Wait()
	}
}

// otherSites returns one site for each URL that the tokens know, except this one.
func (s *Site) otherSites() (others []standbys.OtherSite) {
	seen := map[string]bool{s.Store.LocalSite().GetUrl(): true}
	for _, report := range s.Store.LocalStandbys() {
		seen[report.GetPrimary().GetUrl()] = true // A recovery has given this site another id.
	}
	for _, token := range s.Store.LocalStandbyTokens() {
		for _, site := range slices.Backward(token.GetSites()) {
			if site.GetCluster() != s.Store.ClusterID() && !seen[site.GetUrl()] {
				others = append(others, standbys.OtherSite{Name: token.GetName(), Cluster: site.GetCluster(), URL: site.GetUrl()})
			}
			seen[site.GetUrl()] = true
		}
	}
	return others
}

// outranks reports whether another site knows a later epoch, or was promoted later within the same.
func outranks(other *proto.SiteGreeting, site *proto.Site) bool {
	if other.GetEpoch() != site.GetEpoch() || other.GetRole() != rolePrimary {
		return other.GetEpoch() > site.GetEpoch()
	}
	theirs, own := other.GetPromotion(), site.GetPromotion()
	return cmp.Or(cmp.Compare(theirs.GetUnixMs(), own.GetUnixMs()), cmp.Compare(theirs.GetLogIndex(), own.GetLogIndex())) > 0
}

// heedEpoch ends the writes of a primary that is outranked. A fenced site learns by it where the primary is.
func (s *Site) heedEpoch(ctx context.Context, other *proto.SiteGreeting, token, ca string) error {
	site := s.Store.LocalSite()
	isPrimary := other.GetRole() == rolePrimary
	loses := site.GetRole() == rolePrimary && outranks(other, site)
	isNews := other.GetEpoch() > site.GetEpoch() || other.GetEpoch() == site.GetEpoch() && site.GetPartner() == nil
	learns := site.GetRole() == roleFenced && isPrimary && isNews
	if other.GetFamily() != s.Store.Family() || !loses && !learns {
		return nil
	}
	next := &proto.Site{
		Revision: site.GetRevision(), Family: other.GetFamily(), Epoch: other.GetEpoch(), Role: roleFenced, Uncompared: true,
		Url: cmp.Or(site.GetUrl(), s.knownURL(), other.GetPartnerUrl()), BytesPerSecond: site.GetBytesPerSecond(),
	}
	if isPrimary {
		next.Partner = &proto.SitePartner{Cluster: other.GetCluster(), Url: other.GetUrl(), Token: token, Ca: ca}
	}
	if err := s.Store.PutSite(ctx, &proto.PutSite{Site: next, BeginsAnew: true}); err != nil {
		return err
	}
	s.record(ctx, "standby fence", nameOfToken(token), fmt.Sprintf("cluster %s has epoch %d", other.GetCluster(), other.GetEpoch()))
	return nil
}

// knownURL returns where a standby has reached this site, if one has said so.
func (s *Site) knownURL() (url string) {
	for _, report := range s.Store.LocalStandbyReports() {
		url = cmp.Or(url, report.GetPrimary().GetUrl())
	}
	return url
}

// nextRole returns nil while a standby may go on as it is. One that has handed over is fenced if its last writes were not waited for.
func (f *follower) nextRole(ctx context.Context, primary *proto.SiteGreeting) (*proto.Site, error) {
	isLater := primary.GetEpoch() > f.site.GetEpoch()
	wasCut := f.site.GetYielded() && f.progress.GetSeenIndex() == 0 && (isLater || primary.GetPromotion().GetForced())
	if primary.GetRole() != rolePrimary || !isLater && !wasCut {
		return nil, nil
	}
	next := pb.CloneOf(f.site)
	next.Epoch = primary.GetEpoch()
	next.Uncompared = true
	if !wasCut {
		return next, nil
	}
	found := newListing()
	err := f.survey(ctx, f.site.GetPartner(), found.add)
	next.Yielded = false
	next.SharesPast = false
	if found.unreported != "" {
		next.Role = roleFenced
		return next, nil
	}
	return next, err
}
