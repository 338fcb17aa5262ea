package mirror

import (
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// failingTooLong is when a failing mirror becomes a problem. Restarts of a registry take less.
const failingTooLong = time.Minute

const noMatch = "no tag at the source matches: check the patterns, platforms and minimum age, and what the login may pull"

// IsEmpty reports whether the last run went well, but found nothing. So it is before the first release, and without rights.
func IsEmpty(p *proto.MirrorProgress) bool {
	return p.GetLast() != nil && p.GetFailures() == 0 && p.GetLast().GetTags()+p.GetLast().GetTagsUnchanged() == 0
}

// isUndecided reports whether an earlier release has stored a mirror, and nobody has said since what it does with private projects.
func isUndecided(mirror *proto.Mirror) bool { return mirror.PublishesPrivate == nil }

// mayOpenPrivate reports whether such a mirror can read a private project. With a login at its source, it always may.
func mayOpenPrivate(store *metadata.Store, mirror *proto.Mirror) bool {
	switch {
	case !isUndecided(mirror) || store.Level() < metadata.PrivacyLevel:
		return false
	case mirror.GetPushes():
		return store.LocalPolicy().EntersPrivate(mirror.GetRepositories())
	}
	return mirror.GetUser() != ""
}

// Problems says which mirrors need somebody's attention, and what to do. The notes are about those that are paused, empty or late.
func Problems(store *metadata.Store, now time.Time) (problems, notes []string, err error) {
	for _, mirror := range store.LocalMirrors() {
		p, err := store.MirrorProgress(mirror)
		if err != nil {
			return nil, nil, err
		}
		name := mirror.GetName()
		if mayOpenPrivate(store, mirror) {
			notes = append(notes, fmt.Sprintf("mirror %s would copy a private project like any other, and its copy may be open: "+
				"'atoll mirror change %[1]s --publish-private=false' keeps that private", name))
		}
		switch failing := now.Sub(time.UnixMilli(p.GetFailingSinceUnixMs())); {
		case Rests(store, mirror):
		case mirror.GetPaused():
			notes = append(notes, fmt.Sprintf("mirror %s is paused: 'atoll mirror resume %[1]s' lets it copy again", name))
		case p.GetHold() != nil:
			problems = append(problems, fmt.Sprintf("mirror %s is held: %s: see 'atoll mirror show %[1]s'", name, p.GetHold().GetReason()))
		case p.GetFailures() > 0 && failing >= failingTooLong:
			problems = append(problems, fmt.Sprintf("mirror %s has been failing for %s: see 'atoll mirror show %[1]s'", name, failing.Round(time.Second)))
		case p.GetRunning().GetPausedUntilUnixMs() > now.UnixMilli():
			left := time.UnixMilli(p.GetRunning().GetPausedUntilUnixMs()).Sub(now).Round(time.Second)
			notes = append(notes, fmt.Sprintf("mirror %s waits for %s more, as the rate limit of %s asks", name, left, mirror.GetUrl()))
		case IsEmpty(p):
			notes = append(notes, fmt.Sprintf("mirror %s copies nothing, since %s", name, noMatch))
		case p.GetFeedError() != "":
			notes = append(notes, fmt.Sprintf("mirror %s receives no change events, and copies by its schedule alone: %s", name, p.GetFeedError()))
		}
	}
	return problems, notes, nil
}

func describe(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("atoll_mirror_"+name, help, []string{"mirror"}, nil)
}

// metrics are the cluster's: every node has the same.
var metrics = []struct {
	*prometheus.Desc
	kind  prometheus.ValueType
	value func(*proto.MirrorProgress) uint64
}{
	{describe("tags_total", "Tags created or moved at the target."), prometheus.CounterValue, (*proto.MirrorProgress).GetTags},
	{describe("bytes_total", "Bytes of blobs sent to the target."), prometheus.CounterValue, (*proto.MirrorProgress).GetBytes},
	{describe("deleted_tags_total", "Tags deleted at the target."), prometheus.CounterValue, (*proto.MirrorProgress).GetDeleted},
	{describe("failed_runs", "Runs in a row that have failed."), prometheus.GaugeValue, func(p *proto.MirrorProgress) uint64 { return uint64(p.GetFailures()) }},
	{describe("held", "1 while the mirror waits for a confirmation."), prometheus.GaugeValue, held},
	{
		describe("complete_timestamp_seconds", "Start of the last run that left nothing undone, Unix time; 0 if there was none."), prometheus.GaugeValue,
		func(p *proto.MirrorProgress) uint64 { return uint64(time.UnixMilli(p.GetCompleteUnixMs()).Unix()) },
	},
}

var pausedMetric = describe("paused", "1 while the mirror is paused.")

func held(p *proto.MirrorProgress) uint64 { return oneIf(p.GetHold() != nil) }

func oneIf(so bool) uint64 {
	if so {
		return 1
	}
	return 0
}

// Describe implements prometheus.Collector.
func (m *Mirrors) Describe(descriptions chan<- *prometheus.Desc) {
	descriptions <- pausedMetric
	for _, metric := range metrics {
		descriptions <- metric.Desc
	}
}

// Collect implements prometheus.Collector.
func (m *Mirrors) Collect(values chan<- prometheus.Metric) {
	for _, mirror := range m.Store.LocalMirrors() {
		progress, err := m.Store.MirrorProgress(mirror)
		if err != nil {
			m.Log.Warn().Err(err).Msg("no metrics of mirrors")
			return
		}
		values <- prometheus.MustNewConstMetric(pausedMetric, prometheus.GaugeValue, float64(oneIf(mirror.GetPaused())), mirror.GetName())
		for _, metric := range metrics {
			values <- prometheus.MustNewConstMetric(metric.Desc, metric.kind, float64(metric.value(progress)), mirror.GetName())
		}
	}
}
