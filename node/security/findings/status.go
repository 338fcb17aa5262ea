package findings

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/advisories"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/node/health/scrape"
	"github.com/atollregistry/atoll/proto"
)

// failingRefreshes is from how many failures in a row the cluster counts as degraded.
const failingRefreshes = 3

// probeTime is how long the status waits for a feed that this node has not opened.
const probeTime = time.Second

func (f *Finder) status(ctx context.Context) (*vulnerabilities.Status, error) {
	state, err := f.advisories(ctx)
	if err != nil {
		return nil, err
	}
	status := &vulnerabilities.Status{Tables: []vulnerabilities.Table{}, Announcing: state.GetAnnouncing() != "", Problems: []string{}}
	settings := f.Store.LocalSettings()
	if source := settings.GetAdvisoriesSource(); source != "" {
		status.Schedule = &vulnerabilities.Schedule{
			Source: seal.ShownSource(source), Every: policy.FormatAge(every(settings)), Next: nextRefresh(settings, state.GetRefresh()),
		}
		if last := f.lastRefresh(state); last != nil {
			status.Schedule.Last, status.Schedule.Error, status.Schedule.Failures = time.UnixMilli(last.GetEndedUnixMs()).UTC(), last.GetError(), last.GetFailures()
		}
	}
	problems, notes := f.problems(state)
	status.Problems = append(append(status.Problems, problems...), notes...)
	active := state.GetActive()
	if active == nil {
		return status, nil
	}
	date := time.UnixMilli(active.GetDateUnixMs()).UTC()
	status.Feed, status.Image = &vulnerabilities.Feed{Digest: active.GetDigest(), Date: date, Old: f.isOld(date)}, metadata.FeedRepository+"@"+active.GetDigest()
	status.Source, status.Records = seal.ShownSource(active.GetSource()), active.GetRecords()
	status.Loaded, status.LoadedBy = time.UnixMilli(active.GetLoadedUnixMs()).UTC(), active.GetLoadedBy()
	by, err := f.feed(ctx, active.GetDigest())
	if err != nil {
		status.Problems = append(status.Problems, unreadable(err))
		return status, ctx.Err()
	}
	status.Feed = f.describeFor(by, advisories.Ecosystems())
	status.Ecosystems = f.ages(by.Feed)
	outdated, behind := f.ecosystemProblems(by.Feed)
	status.Problems = append(status.Problems, slices.Concat(outdated, behind)...)
	status.Malformed = by.Malformed
	status.Dropped = by.Dropped
	for _, t := range by.Tables {
		status.Tables = append(status.Tables, vulnerabilities.Table{Name: t.Name, Date: t.Date, Records: t.Records, Bytes: uint64(t.Size), Attribution: t.Attribution})
	}
	return status, nil
}

func unreadable(err error) string {
	return fmt.Sprintf("the advisories can't be read (%v): unless that passes, load them again with 'atoll security advisories load --force'", err)
}

// lastRefresh returns nil unless the source in the settings has been tried.
func (f *Finder) lastRefresh(state *proto.Advisories) *proto.AdvisoryRefresh {
	if source := f.Store.LocalSettings().GetAdvisoriesSource(); source == "" || markOf(source) != state.GetRefresh().GetSource() {
		return nil
	}
	return state.GetRefresh()
}

// Problems returns the lines for the cluster's status, from this node's state.
func (f *Finder) Problems(ctx context.Context) (problems, notes []string, err error) {
	state, err := f.Store.LocalAdvisories()
	problems, notes = f.problems(state)
	config, fault := f.probe(ctx, state.GetActive().GetDigest())
	if fault != nil {
		problems = append(problems, unreadable(fault))
	}
	outdated, behind := f.ecosystemProblems(config)
	return append(problems, outdated...), append(notes, behind...), err
}

// probe returns a feed's config, or an empty one. It fails if the manifest or the config is missing, lost or damaged. Nodes that don't
// answer have their own lines in the status.
func (f *Finder) probe(ctx context.Context, digest string) (*advisories.Feed, error) {
	if digest == "" || f.Store.UnfinishedRestore() != nil { // A restore brings the manifest later.
		return &advisories.Feed{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	switch by, err := f.feed(ctx, digest); {
	case err == nil:
		return by.Feed, nil
	case metadata.IsAbsent(err) || errors.Is(err, advisories.ErrDamaged):
		return &advisories.Feed{}, err
	}
	return &advisories.Feed{}, nil
}

// ecosystemProblems names those that stand still while the feed goes on, and those that the last load has left behind.
func (f *Finder) ecosystemProblems(config *advisories.Feed) (outdated, behind []string) {
	for _, ecosystem := range f.ages(config) {
		if ecosystem.Old && !f.isOld(config.Date) {
			outdated = append(outdated, fmt.Sprintf("the advisories for %s are of %s, and so older than advisories.max-age (%s) and their usual pace "+
				"allow: check their source, or leave them out of advisories.ecosystems and run 'atoll security advisories load --force'",
				ecosystem.Name, ecosystem.Date.Format(time.DateOnly), policy.FormatAge(f.maxAge())))
		}
		if ecosystem.Fault != "" {
			behind = append(behind, fmt.Sprintf("the last load has brought no advisories for %s, since %s: check the source, and load them again",
				ecosystem.Name, ecosystem.Fault))
		}
	}
	return outdated, behind
}

func (f *Finder) problems(state *proto.Advisories) (problems, notes []string) {
	switch last := f.lastRefresh(state); {
	case last.GetFailures() >= failingRefreshes:
		problems = append(problems, fmt.Sprintf("the last %d refreshes of the advisories have failed: %s", last.GetFailures(), last.GetError()))
	case last.GetFailures() > 0:
		notes = append(notes, "the last refresh of the advisories has failed, and will be repeated: "+last.GetError())
	}
	active := state.GetActive()
	if active == nil {
		return problems, notes
	}
	if date := time.UnixMilli(active.GetDateUnixMs()).UTC(); f.isOld(date) {
		problems = append(problems, fmt.Sprintf("the advisories are of %s, and so older than advisories.max-age (%s): load newer ones with 'atoll security advisories load'",
			date.Format(time.DateOnly), policy.FormatAge(f.maxAge())))
	}
	if !f.Inventory.On() {
		notes = append(notes, "advisories are loaded, but no layers are read: turn that on with 'atoll cluster settings set inventory true'")
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if by := f.feeds[active.GetDigest()]; by != nil {
		if fault := by.fault.Load(); fault != nil && time.Since(fault.at) < faultShows {
			problems = append(problems, unreadable(fault.err))
		}
	}
	return problems, notes
}

// Export sets the metrics of advisories.
func (f *Finder) Export(out scrape.Output) {
	state, err := f.Store.LocalAdvisories()
	if err != nil {
		f.Log.Warn().Err(err).Msg("no metrics of advisories")
		return
	}
	active := state.GetActive()
	date := time.UnixMilli(active.GetDateUnixMs())
	out.Gauge("atoll_advisories_date_timestamp_seconds", "The time of the newest record in the active feed of advisories.").SetTime(date)
	config, _ := f.probe(context.Background(), active.GetDigest()) // The status has the fault.
	dates := out.Gauge("atoll_advisories_ecosystem_date_timestamp_seconds", "The time of an ecosystem's newest record.", "ecosystem")
	old := out.Gauge("atoll_advisories_ecosystem_old", "1 if an ecosystem is older than advisories.max-age and its usual pace allow.", "ecosystem")
	failed := out.Gauge("atoll_advisories_ecosystem_failed", "1 if the load of the active feed has not renewed an ecosystem.", "ecosystem")
	anyOld := active != nil && f.isOld(date)
	for _, ecosystem := range f.ages(config) {
		dates.SetTime(ecosystem.Date, ecosystem.Name)
		old.SetBool(ecosystem.Old, ecosystem.Name)
		failed.SetBool(ecosystem.Fault != "", ecosystem.Name)
		anyOld = anyOld || ecosystem.Old
	}
	out.Gauge("atoll_advisories_old", "1 if the active feed of advisories, or one of its ecosystems, is outdated.").SetBool(anyOld)
	out.Gauge("atoll_advisories_records", "Records in the active feed of advisories; 0 without one.").Set(float64(active.GetRecords()))
	out.Gauge("atoll_advisories_failed_refreshes", "Scheduled refreshes of the advisories that have failed in a row.").
		Set(float64(f.lastRefresh(state).GetFailures()))
	out.Gauge("atoll_advisories_announcing", "1 while new findings have yet to become events.").SetBool(state.GetAnnouncing() != "")
}
