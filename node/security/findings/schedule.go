package findings

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/advisories"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxErrorBytes bounds what the state keeps of an error.
	maxErrorBytes = 2000
	// spareFeeds is how long a feed without a tag stays after its push, since somebody may be about to activate it.
	spareFeeds = time.Hour
	// tidyPause is the time between two looks for feeds that can go.
	tidyPause = 10 * time.Minute
)

// refreshPauses are those after failed refreshes, unless the schedule is shorter.
var refreshPauses = loop.Backoff{First: 5 * time.Minute, Max: 4 * time.Hour}

// Refresh loads the feed from the source in the settings whenever that is due. It is a duty of the leader.
func (f *Finder) Refresh(ctx context.Context) {
	var settings, tried *proto.Settings
	hasSource := func() bool {
		settings = f.Store.LocalSettings()
		return settings.GetAdvisoriesSource() != "" && f.Store.UnfinishedRestore() == nil
	}
	for pause := lookPause; f.Store.PollIf(ctx, pause, hasSource) == nil; {
		pause = lookPause
		state, err := f.Store.LocalAdvisories()
		isNew := tried == nil || !slices.Equal(settings.GetAdvisoriesEcosystems(), tried.GetAdvisoriesEcosystems())
		mayBeMended := isNew && state.GetRefresh().GetFailures() > 0 // by other settings or another leader
		if err != nil || !mayBeMended && f.Now().Before(nextRefresh(settings, state.GetRefresh())) {
			continue
		}
		tried = settings
		if err := f.refresh(ctx, settings); err != nil && ctx.Err() == nil {
			f.Log.Warn().Err(err).Msg("the refresh of the advisories was not recorded")
			pause = time.Minute
		}
	}
}

func (f *Finder) refresh(ctx context.Context, settings *proto.Settings) error {
	asOperator := api.WithCaller(ctx, login.Identity{Method: login.MethodOperator}, api.Client{})
	source, err := f.parseSource(asOperator, settings.GetAdvisoriesSource())
	if err == nil {
		l := load{Finder: f, source: source, ecosystems: settings.GetAdvisoriesEcosystems(), progress: func(int64) {}}
		_, err = l.run(metadata.WithAccount(ctx, duty))
	}
	if ctx.Err() != nil { // The next leader begins anew.
		return nil
	}
	if err != nil {
		f.Log.Warn().Err(err).Msg("the advisories were not refreshed")
	}
	return f.noteRefresh(ctx, settings.GetAdvisoriesSource(), err)
}

func (f *Finder) noteRefresh(ctx context.Context, source string, fault error) error {
	refresh := &proto.AdvisoryRefresh{Source: markOf(source), EndedUnixMs: f.Now().UnixMilli()}
	if fault != nil {
		state, err := f.Store.LocalAdvisories()
		if err != nil {
			return err
		}
		text := fault.Error()
		refresh.Error, refresh.Failures = brief.Cut(text, maxErrorBytes), 1
		if state.GetRefresh().GetSource() == markOf(source) {
			refresh.Failures += state.GetRefresh().GetFailures()
		}
	}
	if err := f.Store.NoteFeedRefresh(ctx, refresh); err != nil {
		return err
	}
	return f.Store.CatchUp(ctx)
}

// markOf tells sources apart in a record that is not sealed. Its hash is too short to confirm a guess at a token.
func markOf(source string) string {
	if shown := seal.ShownSource(source); shown != source {
		return fmt.Sprintf("%s %.2x", shown, sha256.Sum256([]byte(source)))
	}
	return source
}

func every(settings *proto.Settings) time.Duration {
	if ms := settings.GetAdvisoriesEveryMs(); ms > 0 {
		return time.Duration(ms) * time.Millisecond
	}
	return advisories.DefaultEvery
}

// nextRefresh returns the zero time for a source that has not been tried.
func nextRefresh(settings *proto.Settings, last *proto.AdvisoryRefresh) time.Time {
	if last.GetSource() != markOf(settings.GetAdvisoriesSource()) {
		return time.Time{}
	}
	pause := every(settings)
	if last.GetFailures() > 0 {
		pause = min(pause, refreshPauses.After(int(last.GetFailures())))
	}
	return time.UnixMilli(last.GetEndedUnixMs()).Add(pause).UTC()
}

// Tidy deletes the feeds that were replaced or refused. It is a duty of the leader.
func (f *Finder) Tidy(ctx context.Context) {
	for loop.Sleep(ctx, tidyPause) == nil {
		if err := f.tidy(ctx); err != nil && ctx.Err() == nil {
			f.Log.Warn().Err(err).Msg("earlier feeds of advisories were not deleted")
		}
	}
}

func (f *Finder) tidy(ctx context.Context) error {
	state, err := f.Store.LocalAdvisories()
	if err != nil || state.GetActive() == nil || f.Store.UnfinishedRestore() != nil {
		return err
	}
	manifests, err := f.Store.LocalFeedManifests(ctx)
	cutoff := f.Store.Cutoff(f.Now(), spareFeeds)
	var old []string
	for _, m := range manifests {
		if m.GetArtifactType() == advisories.ArtifactType && m.GetCreatedUnixMs() < cutoff.UnixMilli() {
			old = append(old, m.GetDigest())
		}
	}
	if err != nil {
		return err
	}
	return f.Store.RetireFeeds(ctx, old)
}
