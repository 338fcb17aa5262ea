package metadata

import (
	"cmp"
	"errors"
	"time"

	"github.com/atollregistry/atoll/proto"
)

const (
	// A standby may lack names of repositories once it is StandbyAwayAfter behind. A comparison may be a resync, so then resyncLag counts.
	resyncLag = 10 * time.Second
	// incompleteLag is how long a standby may lack records that it knows of, before its backups count as incomplete.
	incompleteLag = 5 * time.Minute
)

// LocalShortNameDoubt says why this site can't tell whether the short name of a cached repository is that of a repository at the primary.
// It is empty if the site can, or if the short name stood for cached images when the site last had everything.
func (s *Store) LocalShortNameDoubt(cached string) (string, error) {
	site := s.LocalSite()
	if isPrimary(site) {
		return "", nil
	}
	return s.readLocal(func(v view) (string, error) {
		progress, progressErr := v.standbyProgress()
		repository, err := v.findRecord[*proto.Repository](bucketRepositories, keyOf(cached))
		if err := errors.Join(progressErr, err); err != nil || wasThereWhenWhole(repository, site, progress) {
			return "", err
		}
		return whyBehind(site, progress, s.cfg.Now()), nil
	})
}

// wasThereWhenWhole is false for a repository that may have arrived ahead of older ones.
func wasThereWhenWhole(repository *proto.Repository, site *proto.Site, progress *proto.StandbyProgress) bool {
	switch {
	case repository == nil:
		return false
	case progress.GetCompleteIndex() == 0: // An old primary has cached it itself.
		return site.GetYielded() || site.GetRole() == proto.SiteRole_SITE_ROLE_FENCED
	}
	return progress.GetCompleteIndex() >= progress.GetSeenIndex() || repository.GetCreatedUnixMs() < progress.GetCompleteUnixMs()
}

func whyBehind(site *proto.Site, progress *proto.StandbyProgress, now time.Time) string {
	switch lag := now.Sub(time.UnixMilli(progress.GetCompleteUnixMs())); {
	case site.GetRole() == proto.SiteRole_SITE_ROLE_FENCED:
		return "this site is fenced"
	case progress.GetCompleteIndex() == 0:
		return "this standby is incomplete"
	case progress.GetProblem() != "":
		return "this standby can't follow its primary"
	case lag > StandbyAwayAfter, lag > resyncLag && progress.GetComparing():
		return "this standby is behind"
	}
	return ""
}

// onlyStandbyRole is what a backup's file has of the site. No restore brings it back: it tells whether the progress counts, which
// outlasts a promotion.
func onlyStandbyRole(site *proto.Site, _ bool) *proto.Site {
	if site.GetRole() != proto.SiteRole_SITE_ROLE_STANDBY {
		return &proto.Site{}
	}
	return &proto.Site{Name: site.GetName(), Role: site.GetRole()}
}

// IsIncomplete reports whether this is the state of a standby in its first copy, or far behind with records that it knew of.
func (a *Archive) IsIncomplete() (bool, error) {
	if a.LocalSite().GetRole() != proto.SiteRole_SITE_ROLE_STANDBY {
		return false, nil
	}
	progress, progressErr := a.LocalStandbyProgress()
	clock, clockErr := a.LocalClock()
	lacksRecords := progress.GetCompleteIndex() < progress.GetSeenIndex()
	lag := clock.Sub(time.UnixMilli(progress.GetCompleteUnixMs()))
	return progress.GetCompleteIndex() == 0 || lacksRecords && lag > incompleteLag, cmp.Or(progressErr, clockErr)
}
