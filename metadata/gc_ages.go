package metadata

import (
	"math"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// Ages that nodes have unless they are configured otherwise.
const (
	DefaultHistoryAge = 30 * 24 * time.Hour
	DefaultTrailAge   = 90 * 24 * time.Hour
	DefaultNotice     = 24 * time.Hour
	// DefaultUntaggedAge counts only with Settings.untagged_by_default.
	DefaultUntaggedAge = 90 * 24 * time.Hour
)

// Ages say how long things are kept.
type Ages struct {
	// Grace, Untagged, Events and Interval are BlobGrace, UntaggedAge, ChangeAge and ExpireInterval of StoreConfig.
	Grace, Untagged, Events, Interval time.Duration
	// History is how long what was deleted can be restored, and Trail how long changes stay on record at least.
	History, Trail time.Duration
	// Notice is how long something is on show before a retention rule deletes it.
	Notice time.Duration
}

// Ages returns the ages in force, without asking other nodes: the cluster's settings, or else this node's configuration.
func (s *Store) Ages() Ages {
	settings := s.LocalSettings()
	or := func(setMS *int64, configured time.Duration) time.Duration {
		if setMS == nil {
			return configured
		}
		return time.Duration(*setMS) * time.Millisecond
	}
	untagged := s.cfg.UntaggedAge
	if untagged == 0 && settings.GetUntaggedByDefault() {
		untagged = DefaultUntaggedAge
	}
	return Ages{
		Grace:    or(settings.CollectGraceMs, s.cfg.BlobGrace),
		Untagged: or(settings.CollectUntaggedMs, max(0, untagged)),
		Events:   or(settings.CollectEventsMs, s.cfg.ChangeAge),
		Interval: or(settings.CollectIntervalMs, s.cfg.ExpireInterval),
		History:  or(settings.HistoryMs, s.cfg.HistoryAge),
		Trail:    or(settings.TrailMs, s.cfg.TrailAge),
		Notice:   or(settings.NoticeMs, s.cfg.Notice),
	}
}

// ageSetting is a field of the settings that has an age.
type ageSetting struct {
	name  string
	ms    **int64
	least int64
}

func ageSettings(s *proto.Settings) []ageSetting {
	return []ageSetting{
		{"collect.grace", &s.CollectGraceMs, 1},
		{"collect.untagged", &s.CollectUntaggedMs, 0},
		{"collect.events", &s.CollectEventsMs, 1},
		{"collect.interval", &s.CollectIntervalMs, 1},
		{"retention.history", &s.HistoryMs, 0},
		{"retention.trail", &s.TrailMs, 0},
		{"retention.notice", &s.NoticeMs, 0},
	}
}

// checkAges refuses ages that nodes could not work with.
func checkAges(settings *proto.Settings) error {
	const most = math.MaxInt64 / int64(time.Millisecond)
	for _, age := range ageSettings(settings) {
		switch ms := *age.ms; {
		case ms == nil:
		case *ms < age.least:
			return invalid("%s is too short: give a time like 1h, or unset it", age.name)
		case *ms > most:
			return invalid("%s is too long: give a time like 30d, or unset it", age.name)
		}
	}
	return nil
}

// foundSettings gives a new cluster the defaults that an upgrade must not bring, since they delete or refuse something.
func (c *commandTx) foundSettings(command *proto.InitCluster) error {
	settings, err := c.settings()
	if err != nil {
		return err
	}
	settings.UntaggedByDefault = true
	settings.LimitedByDefault = c.level >= sharesLevel
	settings.InventoryByDefault = command.GetInventory() && c.level >= InventoryLevel
	return c.put(bucketCluster, []byte(keySettings), settings)
}
