package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/atollregistry/atoll/consensus/util/await"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/standbys"
	"github.com/atollregistry/atoll/proto"
)

// A primary and its standby are separate clusters with a Raft log each, so no quorum decides which of them takes
// writes. Each keeps its role and an epoch in its own log (proto.Site), and a promotion begins the next epoch. The
// state machine refuses clients' writes at any site but a primary, so a change of role takes effect at one index of the
// log.
//
// The invariant of a planned switch is that the two sites never take writes at the same time, and that none is lost:
//
//  1. At the standby, promote waits until it has all that the primary has now (catchUp), and asks the primary to yield.
//  2. yield checks that the primary can reach and follow the standby, and that the remaining writes take only a few
//     seconds to fetch (checkRest). It then makes the primary a standby of the next epoch. Now neither takes writes.
//  3. The old primary keeps answering its successor, and names the log index at which it has yielded.
//  4. Once the standby is complete up to that index, follower.exchange calls takeOver, which makes it the primary.
//
// A forced promotion calls takeOver at once. The standby may lack the last writes, so the state machine pauses
// retention, mirrors and webhooks. The old primary may still run, and takes writes until it hears of the promotion.
// Here the invariant is weaker: once two primaries reach each other, one of them stops (fence.go).
//
//  1. fenceOldPrimary greets the old primary every second until that is known to take no writes. remindOthers keeps
//     greeting all known sites, since one may have been promoted too, or rolled back.
//  2. Both sides of a greeting call heedEpoch, which fences a primary that the other site outranks: the higher epoch
//     wins, and within one epoch the promotion with the later recorded time. Both compare the same two times, so a
//     wrong clock changes only which one wins. A fenced site serves pulls, but takes no writes from clients.
//  3. The fenced site lists what only it has, for a rescue (rescue.go).
//
// Each change of role is one command, which is refused if the role has changed since its proposer read it. Site.Lead
// derives the leader's work from the stored role alone, so a new leader at either site carries on after a crash. A
// planned switch that is cut off before the primary has yielded changes nothing. After that it ends by itself once the
// sites reach each other, even if the caller of promote is gone. If one site is lost then, the other takes no writes
// until it is promoted by force.

const (
	// switchTimeout bounds each wait of a planned switch: for the standby to catch up, and for the last writes.
	switchTimeout = 10 * time.Second
	switchPoll    = 50 * time.Millisecond
	// The last writes may take restSeconds at the standby's limit, or else at usualBytesPerSecond.
	restSeconds         = 5
	usualBytesPerSecond = 50 << 20
	// probeTimeout is how long a forced promotion waits for a primary that may still answer.
	probeTimeout = 2 * time.Second
)

// mark returns the present moment at the primary.
func (s *Site) mark(ctx context.Context) (standbys.StandbyMark, error) {
	site, err := s.currentSite(ctx)
	switch {
	case err != nil || site.GetRole() == rolePrimary:
		return standbys.StandbyMark{LogIndex: s.Store.LocalLogIndex()}, err
	case site.GetRole() == roleFenced:
		return standbys.StandbyMark{}, refused("%s", s.fencedAdvice(site.GetPartner().GetUrl()))
	}
	answer, err := s.askOnce(ctx, site.GetPartner(), &proto.SiteRequest{From: s.greeting(site)})
	if err != nil {
		return standbys.StandbyMark{}, err
	}
	progress, err := s.Store.LocalStandbyProgress()
	// The index of a primary that was rolled back may be one that the standby has long passed.
	return standbys.StandbyMark{LogIndex: max(answer.GetFrom().GetLogIndex(), progress.GetCompleteIndex()+1)}, err
}

// promote does nothing at a primary, so it can be repeated.
func (s *Site) promote(ctx context.Context, force bool) error {
	site, err := s.currentSite(ctx)
	switch {
	case err != nil || site.GetRole() == rolePrimary:
		return err
	case force:
		return s.takeOver(ctx, site, true)
	case site.GetRole() == roleFenced:
		return refused("%s", s.fencedAdvice(site.GetPartner().GetUrl()))
	}
	if lost, err := s.Store.LocalLostLayer(); err != nil || lost != "" {
		return cmp.Or(err, refused("the standby has lost blob %s, so it was not promoted: "+
			"it fetches that again, so try again after 'atoll standby status --wait 1h'", lost))
	}
	if err := s.catchUp(ctx); err != nil {
		return refused("the standby has not caught up, so it was not promoted: %v; "+
			"try again after 'atoll standby status --wait 1h', or use --force if the primary is gone", err)
	}
	ca, err := s.withOwnCA(site.GetPartner().GetCa())
	if err != nil {
		return err
	}
	progress, err := s.Store.LocalStandbyProgress()
	if err != nil {
		return err
	}
	own := &proto.SitePartner{Cluster: s.Store.ClusterID(), Url: site.GetUrl(), Ca: ca, Token: site.GetPartner().GetToken()}
	_, err = s.askOnce(ctx, site.GetPartner(), &proto.SiteRequest{From: s.greeting(site), YieldTo: own, Report: &proto.StandbyReport{Progress: progress}})
	switch {
	case isRefused(err):
		return err
	case await.Condition(ctx, switchTimeout, switchPoll, s.Store.IsPrimary):
		return nil
	case err != nil:
		return refused("it is not known whether the primary has handed over: %v; if it has, this cluster takes over once it reaches it, so see 'atoll standby status'", err)
	}
	return refused("the primary has handed over, and neither site takes pushes until its last writes have arrived: " +
		"this cluster then takes over by itself, so see 'atoll standby status'")
}

// catchUp waits briefly for all that the primary has now.
func (s *Site) catchUp(ctx context.Context) error {
	mark, err := s.mark(ctx)
	if err != nil {
		return err
	}
	var progress *proto.StandbyProgress
	ended := await.Condition(ctx, switchTimeout, switchPoll, func() bool {
		progress, err = s.Store.LocalStandbyProgress()
		return err != nil || progress.GetCompleteIndex() >= mark.LogIndex
	})
	if !ended {
		return errors.New(cmp.Or(progress.GetProblem(), "it is still copying"))
	}
	return err
}

// yield makes the primary a standby of the caller. The caller takes over when it sees that, and has every write.
func (s *Site) yield(ctx context.Context, site *proto.Site, request *proto.SiteRequest) error {
	caller, to := request.GetFrom(), request.GetYieldTo()
	if err := requirePrimary(site, caller); err != nil || hasYieldedTo(site, caller) {
		return err
	}
	if err := checkFit(caller, s.greeting(site)); err != nil {
		return refused("it could not follow after the switch, and stays the primary: %v", err)
	}
	probe, cancel := context.WithTimeout(ctx, askTimeout/2) // The caller is to get the answer.
	defer cancel()
	if _, err := s.askOnce(probe, to, &proto.SiteRequest{From: s.greeting(site)}); err != nil {
		if isRefused(err) {
			err = fmt.Errorf("%s leads to another cluster", to.GetUrl())
		}
		return refused("it can't reach the standby, and stays the primary: %v; correct --own-url or --ca with 'atoll standby follow'", err)
	}
	if err := s.checkRest(ctx, request); err != nil {
		return err
	}
	next := &proto.Site{
		Revision: site.GetRevision(), Family: site.GetFamily(), Epoch: site.GetEpoch() + 1, Promotion: site.GetPromotion(),
		Role: roleStandby, Partner: to, Yielded: true, SharesPast: true,
		Url: cmp.Or(site.GetUrl(), caller.GetPartnerUrl()), BytesPerSecond: cmp.Or(site.GetBytesPerSecond(), caller.GetBytesPerSecond()),
	}
	if err := s.Store.PutSite(ctx, &proto.PutSite{Site: next, BeginsAnew: true}); err != nil {
		return err
	}
	s.record(ctx, "standby yield", nameOfToken(to.GetToken()), "follows "+to.GetUrl())
	return nil
}

// checkRest refuses a switch just after a large push, since neither site would take writes until that has arrived.
func (s *Site) checkRest(ctx context.Context, request *proto.SiteRequest) error {
	complete := request.GetReport().GetProgress().GetCompleteIndex()
	rest, err := s.Store.Records(ctx, &proto.RecordsQuery{RulesAfter: complete, ContentAfter: complete})
	if err != nil {
		return err
	}
	blobs := map[string]uint64{}
	for _, record := range rest.GetRecords() {
		if len(record.GetContent()) == 0 { // A manifest also names its old layers, and each new one has a link.
			maps.Copy(blobs, record.GetBlobs())
		}
	}
	var bytes uint64
	for _, size := range blobs {
		bytes += size
	}
	if rest.GetGap() || bytes/restSeconds > cmp.Or(request.GetFrom().GetBytesPerSecond(), usualBytesPerSecond) {
		return refused("it has just got more than the standby can fetch in a few seconds, and stays the primary: try again")
	}
	return nil
}

// takeOver makes this cluster the primary of the next epoch.
func (s *Site) takeOver(ctx context.Context, site *proto.Site, forced bool) error {
	next := &proto.Site{
		Revision: site.GetRevision(), Family: site.GetFamily(), Epoch: site.GetEpoch() + 1, Promotion: &proto.SitePromotion{Forced: forced},
		Role: rolePrimary, Url: site.GetUrl(), BytesPerSecond: site.GetBytesPerSecond(),
	}
	next.Predecessor = site.GetPartner()
	if forced {
		next.Partner = site.GetPartner()
	}
	return s.Store.PutSite(ctx, &proto.PutSite{Site: next})
}

// warnOfPromotion says what speaks against a forced promotion, and what it pauses.
func (s *Site) warnOfPromotion(ctx context.Context, in standbys.Promotion) (warnings []string, _ error) {
	if in.DryRun && !in.Force {
		return nil, api.Invalid("a planned switch checks by itself that nothing is lost: add --force to see what a forced one would do")
	}
	site, err := s.currentSite(ctx)
	if err != nil || !in.Force || site.GetRole() == rolePrimary {
		return nil, err
	}
	probe, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	switch answer, err := s.askOnce(probe, site.GetPartner(), &proto.SiteRequest{From: s.greeting(nil)}); {
	case isRefused(err):
		warnings = append(warnings, site.GetPartner().GetUrl()+" still answers, but does not know this site, so it can't be fenced: "+
			"keep clients away from it, and run 'atoll standby follow URL --force' there before any rescue")
	case err != nil:
		warnings = append(warnings, "this site can't reach the primary: "+err.Error())
	case answer.GetFrom().GetRole() == rolePrimary:
		warnings = append(warnings, "the primary "+site.GetPartner().GetUrl()+" still answers: "+
			"force fences it, while a planned switch from a standby loses nothing")
	case answer.GetFrom().GetPartnerCluster() != s.Store.ClusterID():
		warnings = append(warnings, "the old primary still answers, and says that "+cmp.Or(answer.GetFrom().GetPartnerUrl(), "another site")+" has taken over")
	}
	progress, err := s.Store.LocalStandbyProgress()
	switch {
	case site.GetRole() == roleFenced:
		warnings = append(warnings, "this site lacks all that has changed since the other one was promoted")
	case progress.GetCompleteIndex() == 0:
		warnings = append(warnings, "its first copy is not finished, so images of any age may be missing")
	default:
		lag := lagOf(progress).Round(100 * time.Millisecond)
		warnings = append(warnings, fmt.Sprintf("it is %s behind, so the pushes, bans and revocations of that time may be missing", lag))
	}
	return append(warnings, s.describePauses()...), err
}

func (s *Site) describePauses() []string {
	pauses := []string{"retention is paused, since the last pulls are unknown: check 'atoll retention plan', then run 'atoll retention resume'"}
	if len(s.Store.LocalMirrors()) > 0 {
		pauses = append(pauses, "mirrors are paused, since they could move other registries' tags back: after the rescue, run 'atoll mirror resume NAME'")
	}
	if len(s.Store.LocalWebhooks()) > 0 {
		pauses = append(pauses, "webhooks are paused, and their events wait: run 'atoll webhook resume NAME'")
	}
	return pauses
}
