package standby

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/standbys"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/health/scrape"
	"github.com/atollregistry/atoll/proto"
)

// maxLag is how far a standby may be behind before the status has a problem.
const maxLag = 5 * time.Minute

var roleNames = map[proto.SiteRole]string{rolePrimary: standbys.RolePrimary, roleStandby: standbys.RoleStandby, roleFenced: standbys.RoleFenced}

func lagOf(progress *proto.StandbyProgress) time.Duration {
	return max(0, time.Since(time.UnixMilli(progress.GetCompleteUnixMs())))
}

func (s *Site) fencedAdvice(primary string) string {
	return "another site was promoted, so this one takes no writes and gets no changes: " +
		"run 'atoll standby rescue' for what only it has, then run 'atoll standby follow " + cmp.Or(primary, "URL") + "'"
}

// status works without a quorum.
func (s *Site) status() (standbys.SiteStatus, error) {
	stored := newListing()
	status, err := s.briefStatus()
	if err == nil {
		err = s.eachStranded(listedKinds, stored.add)
	}
	return withListing(status, stored), err
}

func withListing(status standbys.SiteStatus, found *listing) standbys.SiteStatus {
	if found != nil && found.count > 0 {
		status.OnlyHere, status.OnlyHereCount = found.lines, found.count
		status.AwaitsRescue = status.AwaitsRescue || found.unreported != ""
	}
	return status
}

// briefStatus is status without the list of stranded records.
func (s *Site) briefStatus() (standbys.SiteStatus, error) {
	site := s.Store.LocalSite()
	status := standbys.SiteStatus{
		Role: roleNames[site.GetRole()], Epoch: site.GetEpoch(), BytesPerSecond: site.GetBytesPerSecond(),
		AwaitsRescue: s.awaitsRescue(), Uncompared: site.GetUncompared(),
		OnlyHere: site.GetOnlyHere(), OnlyHereCount: site.GetOnlyHereCount(), Standbys: []standbys.Standby{}, Tokens: []standbys.StandbyToken{},
	}
	for _, token := range s.Store.LocalStandbyTokens() {
		status.Tokens = append(status.Tokens, standbys.StandbyToken{Name: token.GetName(), Created: time.UnixMilli(token.GetCreatedUnixMs()).UTC()})
	}
	if site.GetRole() == rolePrimary {
		status.Unfenced = site.GetPartner().GetUrl()
		status.UnfencedCluster = site.GetPartner().GetCluster()
		for _, report := range s.Store.LocalStandbys() {
			status.Standbys = append(status.Standbys, describeStandby(report))
		}
		status.LeftBehind = s.leftBehind()
		return status, nil
	}
	status.Primary = site.GetPartner().GetUrl()
	if site.GetRole() == roleFenced {
		return status, nil
	}
	progress, err := s.Store.LocalStandbyProgress()
	status.Standbys = append(status.Standbys, describeStandby(&proto.StandbyReport{
		Name: s.Store.ClusterID(), Token: nameOfToken(site.GetPartner().GetToken()), Url: site.GetUrl(),
		Progress: progress, SeenUnixMs: time.Now().UnixMilli(), LagMs: lagOf(progress).Milliseconds(),
	}))
	return status, err
}

// leftBehind returns the sites that have not followed this primary, apart from an old one that it still has to fence.
func (s *Site) leftBehind() []standbys.OtherSite {
	return slices.DeleteFunc(s.otherSites(), func(other standbys.OtherSite) bool {
		isIt := func(report *proto.StandbyReport) bool {
			return report.GetName() == other.Cluster || report.GetUrl() == other.URL
		}
		return other.Cluster == s.Store.LocalSite().GetPartner().GetCluster() || slices.ContainsFunc(s.Store.LocalStandbys(), isIt)
	})
}

func describeStandby(report *proto.StandbyReport) standbys.Standby {
	progress := report.GetProgress()
	silence := max(0, time.Since(time.UnixMilli(report.GetSeenUnixMs())))
	shown := standbys.Standby{
		Name: report.GetToken(), Cluster: report.GetName(), URL: report.GetUrl(), State: standbys.Copying, Problem: progress.GetProblem(),
		CompleteIndex: progress.GetCompleteIndex(), WaitingRecords: progress.GetWaitingRecords(), WaitingBytes: progress.GetWaitingBytes(),
		Comparing: progress.GetComparing(), Compared: api.OptionalTime(progress.GetComparedUnixMs()), Differences: progress.GetDifferences(),
		AwaitsRescue: report.GetAwaitsRescue(),
	}
	if shown.CompleteIndex > 0 {
		shown.State = standbys.Following
		shown.LagSeconds = float64(report.GetLagMs()+silence.Milliseconds()) / 1000
	}
	switch {
	case silence > metadata.StandbyAwayAfter:
		shown.State = standbys.Away
		shown.Problem = fmt.Sprintf("it has fetched nothing for %s, and retention waits for its pulls: see its own status, or run 'atoll standby remove %s'",
			silence.Round(time.Second), report.GetName())
	case progress.GetStopped():
		shown.State = standbys.Stopped
	case shown.Problem != "":
		shown.State = standbys.Failing
	}
	return shown
}

// Problems returns the lines for the cluster's status.
func (s *Site) Problems(context.Context) (problems, notes []string, _ error) {
	status, err := s.briefStatus()
	switch {
	case status.Role == standbys.RoleFenced:
		problems = append(problems, s.fencedAdvice(status.Primary))
	case status.Role == standbys.RoleStandby:
		notes = append(notes, "this cluster is a standby of "+status.Primary+", and takes no pushes")
	case status.Unfenced != "":
		notes = append(notes, "the old primary "+status.Unfenced+" has not learnt of the promotion, and may still take pushes: "+
			fmt.Sprintf("if it is gone for good, run 'atoll standby remove %s'", status.UnfencedCluster))
	}
	if status.AwaitsRescue {
		problems = append(problems, "a failover has stranded images or changes at this site: "+
			"'atoll standby status' lists them, and 'atoll standby rescue' saves them")
	}
	isRecent := time.Since(time.UnixMilli(s.Store.LocalSite().GetPromotion().GetUnixMs())) < metadata.StandbyAwayAfter
	for _, other := range status.LeftBehind {
		if isRecent {
			notes = append(notes, other.Advice())
		} else {
			problems = append(problems, other.Advice())
		}
	}
	for _, one := range status.Standbys {
		if one.AwaitsRescue {
			problems = append(problems, fmt.Sprintf("standby %s has images or changes that this site never got: run 'atoll standby rescue' there", one.Name))
		}
		if one.CompleteIndex == 0 {
			notes = append(notes, fmt.Sprintf("standby %s is incomplete, since it has not finished its first copy", one.Name))
		}
		switch {
		case one.Problem != "":
			problems = append(problems, fmt.Sprintf("standby %s is %s: %s", one.Name, one.State, one.Problem))
		case one.LagSeconds > maxLag.Seconds():
			problems = append(problems, fmt.Sprintf("standby %s is %s behind: check the link and its limit", one.Name, time.Duration(one.LagSeconds)*time.Second))
		}
		if one.Differences > 0 {
			notes = append(notes, fmt.Sprintf("the last comparison has mended %d records at standby %s: its leader's log names them", one.Differences, one.Name))
		}
	}
	return problems, notes, err
}

// Export sets the metrics of a cluster that has a partner.
func (s *Site) Export(out scrape.Output) {
	status, err := s.briefStatus()
	if err != nil || s.Store.LocalSite() == nil && len(status.Tokens) == 0 {
		return
	}
	out.Gauge("atoll_standby_role", "1 for the cluster's role: primary, standby or fenced.", "role").Set(1, status.Role)
	out.Gauge("atoll_standby_awaits_rescue", "1 while only this site has some images or changes.").SetBool(status.AwaitsRescue)
	out.Gauge("atoll_standby_left_behind", "Sites that have not followed this primary since its promotion.").Set(float64(len(status.LeftBehind)))
	labels := []string{"standby", "standby_cluster"}
	state := out.Gauge("atoll_standby_state", "1 for a standby's state.", "standby", "standby_cluster", "state")
	lag := out.Gauge("atoll_standby_lag_seconds", "A standby has everything that is older. Absent during its first copy.", labels...)
	waiting := out.Gauge("atoll_standby_waiting_bytes", "Bytes of the blobs that a standby knows that it lacks.", labels...)
	differences := out.Gauge("atoll_standby_differences", "Records that differed unexpectedly in the last comparison.", labels...)
	for _, one := range status.Standbys {
		state.Set(1, one.Name, one.Cluster, one.State)
		waiting.Set(float64(one.WaitingBytes), one.Name, one.Cluster)
		differences.Set(float64(one.Differences), one.Name, one.Cluster)
		if one.CompleteIndex > 0 {
			lag.Set(one.LagSeconds, one.Name, one.Cluster)
		}
	}
}
