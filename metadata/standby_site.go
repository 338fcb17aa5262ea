package metadata

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

const (
	// StandbyLevel is the level from which a cluster can follow another, or be followed.
	StandbyLevel = 4
	// RescueLevel is the level from which a site keeps what only it has, knows the other sites, and pauses after a forced promotion.
	RescueLevel = 5
	// followedLevel is the newest level that has changed what standbys get. TestStandbyProtocolIsFrozen fails when it must rise.
	followedLevel = 8
	// siteName is that of the only record in siteTable.
	siteName = "own"
)

// ErrStandby says that only the primary takes a change. The error's text has the primary's address.
var ErrStandby = errors.New("this cluster is not the primary")

var siteTable = declareTable(&table[*proto.Site]{
	bucket: "site", level: StandbyLevel, noun: "site", backup: censored(neverBackedUp, onlyStandbyRole), dump: NotDumped,
})

func init() { declareCommand((*commandTx).putSite, commandKind{level: StandbyLevel, atStandby: true}) }

func isPrimary(site *proto.Site) bool { return site.GetRole() == proto.SiteRole_SITE_ROLE_PRIMARY }

func whereToWrite(site *proto.Site) string {
	return "push and make changes at " + cmp.Or(site.GetPartner().GetUrl(), "the site that was promoted")
}

// checkRole keeps clients from changing a standby, and a late copy from changing a primary.
func (c *commandTx) checkRole(command *proto.Command) error {
	switch {
	case command.GetFromPrimary() && c.site.GetRole() != proto.SiteRole_SITE_ROLE_STANDBY:
		return refuse(proto.Refusal_REFUSAL_CHANGED, "the cluster follows no primary")
	case isPrimary(c.site) || command.GetFromPrimary() || command.GetRefillSource() != "" || kindOf(command).atStandby:
		return nil
	}
	return c.refuseAtStandby()
}

func (c *commandTx) refuseAtStandby() error {
	return refuse(proto.Refusal_REFUSAL_STANDBY, "%s", whereToWrite(c.site))
}

func (c *commandTx) putSite(command *proto.PutSite) error {
	next := pb.CloneOf(command.GetSite())
	if next.GetName() != siteName || proto.SiteRole_name[int32(next.GetRole())] == "" {
		return invalid("site %q with the role %d", next.GetName(), next.GetRole())
	}
	old, err := siteTable.unchanged(c, siteName, next.GetRevision())
	if err != nil {
		return err
	}
	if isPrimary(next) && !isPrimary(old) {
		if err := c.promote(old, next); err != nil {
			return err
		}
	}
	if err := c.handOverEvents(old, next); err != nil {
		return err
	}
	if command.GetBeginsAnew() {
		if err := c.Remove(bucketCluster, []byte(keyStandbyProgress)); err != nil {
			return err
		}
	}
	next.NextEpoch = c.nextEpochOf(old)
	next.Revision = c.At.LogIndex
	c.site = next // Nothing after this may refuse the command.
	return siteTable.put(c, next)
}

// nextEpochOf stays the same while a site has only heard of later epochs.
func (c *commandTx) nextEpochOf(site *proto.Site) uint64 {
	switch {
	case c.level < RemovalsLevel:
		return 0
	case site.GetRole() == proto.SiteRole_SITE_ROLE_FENCED, site.GetUncompared():
		return site.GetNextEpoch()
	}
	return site.GetEpoch() + 1
}

// promote notes where the old primary's history ends, and prepares the work that has rested.
func (c *commandTx) promote(old, next *proto.Site) error {
	progress, err := c.standbyProgress()
	if err != nil {
		return err
	}
	forced := next.GetPromotion().GetForced()
	next.Promotion = &proto.SitePromotion{
		OldCluster: old.GetPartner().GetCluster(), OldIndex: progress.GetCompleteIndex(), OldTrailPlace: progress.GetTrailPlace(),
		LogIndex: c.At.LogIndex, UnixMs: c.now, Forced: forced,
	}
	if !forced {
		return nil
	}
	settings, err := c.settings()
	if err != nil {
		return err
	}
	wasCopying := progress.GetCompleteIndex() == 0 && old.GetRole() == proto.SiteRole_SITE_ROLE_STANDBY && !old.GetYielded()
	if wasCopying && c.level >= RescueLevel { // Any name may be missing, as in a restore that was cut off.
		settings.Restore = &proto.Restore{ClusterId: old.GetPartner().GetCluster(), BeganUnixMs: c.now}
	}
	return c.pauseAll(settings)
}

// holdForSites keeps what another site may have used. Ages count from a promotion at the earliest, since renewals are not followed.
func (s *Store) holdForSites(command *proto.Expire) {
	promotion := s.LocalSite().GetPromotion()
	for _, before := range []*int64{&command.BlobsBeforeUnixMs, &command.ManifestsBeforeUnixMs, &command.HistoryBeforeUnixMs} {
		if promotion != nil && *before < promotion.GetUnixMs() {
			*before = 0
		}
	}
	if s.LacksPullsOfStandby() {
		command.ManifestsBeforeUnixMs = 0
	}
}

// LocalSite returns the cluster's role as this node knows it; nil for a primary that never had another. Callers must not change it.
func (s *Store) LocalSite() *proto.Site { return siteTable.localNamed(s.machine, siteName) }

// SiteChanged returns a channel that is closed when LocalSite changes.
func (s *Store) SiteChanged() <-chan struct{} { return siteTable.changed(s.machine).Next() }

// IsPrimary reports whether the cluster takes writes, as far as this node knows.
func (s *Store) IsPrimary() bool { return isPrimary(s.LocalSite()) }

// RequirePrimary refuses a change before work is spent on it. The state machine has the last word. Errors: ErrStandby, ErrUnavailable.
func (s *Store) RequirePrimary(ctx context.Context) error {
	if s.IsPrimary() {
		return nil
	}
	if err := s.CatchUp(ctx); err != nil || s.IsPrimary() {
		return err
	}
	return fmt.Errorf("%w: %s", ErrStandby, whereToWrite(s.LocalSite()))
}

// Family returns an id that a cluster shares with its standbys, and keeps through recoveries.
func (s *Store) Family() string {
	first := s.ClusterID()
	if recoveries := s.Recoveries(); len(recoveries) > 0 {
		first = recoveries[0].GetFormerClusterId()
	}
	return cmp.Or(s.LocalSite().GetFamily(), first)
}

// PutSite changes the cluster's role or partner. Errors: ErrChanged, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) PutSite(ctx context.Context, put *proto.PutSite) error {
	put.Site.Name = siteName
	if err := s.submit(ctx, put); err != nil {
		return err
	}
	return s.CatchUp(ctx)
}

// FollowedLevel returns the level that sites tell each other. A cluster can follow another whose FollowedLevel is not above its own,
// so a level that changes nothing for standbys stops none.
func (s *Store) FollowedLevel() uint32 { return FollowedAt(s.Level()) }

// FollowedAt returns the FollowedLevel of a cluster at a level.
func FollowedAt(level uint32) uint32 { return min(level, followedLevel) }
