package backup

import (
	"cmp"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/consensus/util/flow"
	atoll "github.com/atollregistry/atoll/proto"
)

const (
	// overdueIntervals is how old the last good backup may be: the next one has a whole interval to succeed.
	overdueIntervals = 2
	// maxFaultBytes bounds the fault in a report, since every heartbeat has it.
	maxFaultBytes = 500
)

// noteFault records why backups fail, nil if they don't, and logs changes.
func (s *Schedule) noteFault(err error) {
	fault := ""
	if err != nil {
		fault = strings.ReplaceAll(err.Error(), "\n", "; ")
		fault = brief.Cut(fault, maxFaultBytes)
	}
	if err != nil && fault != s.seen.fault {
		s.cfg.Log.Error().Err(err).Str("folder", s.cfg.To).Msg("backup failed, will try again")
	}
	s.change(func(seen *seen) { seen.fault = fault })
}

// Report tells how the backups are, without touching their folder; nil if the node makes none.
func (s *Schedule) Report() *atoll.BackupReport {
	if s.cfg.To == "" {
		return nil
	}
	s.mu.Lock()
	seen := s.seen
	s.mu.Unlock()
	if s.watchdog.IsStalled() {
		seen.fault = flow.ErrStandstill.Error() + ": check whether its disk or server hangs"
	}
	return &atoll.BackupReport{
		Folder: strings.ToValidUTF8(s.cfg.To, ""), LastUnixMs: max(seen.Last.UnixMilli(), 0), NextUnixMs: max(seen.next.UnixMilli(), 0),
		Bytes: seen.bytes, Kept: seen.kept, Running: seen.running, Fault: seen.fault, BesideData: seen.beside,
		Unencrypted: s.cfg.KeyFile == "",
		Overdue:     time.Since(cmp.Or(seen.Last, seen.Since)) > overdueIntervals*s.cfg.Every,
	}
}

// Metrics returns the report as gauges; none if the node makes no backups.
func (s *Schedule) Metrics() []prometheus.Collector {
	if s.cfg.To == "" {
		return nil
	}
	gauge := func(name, help string, value func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "atoll_backup_" + name, Help: help}, value)
	}
	oneIf := map[bool]float64{true: 1}
	return []prometheus.Collector{
		gauge("overdue", "1 if there has been no good backup for two intervals.", func() float64 { return oneIf[s.Report().Overdue] }),
		gauge("failing", "1 if the folder can't be used, or this node's last backup failed.", func() float64 { return oneIf[s.Report().Fault != ""] }),
		gauge("running", "1 while this node makes a backup, or waits for another that has locked the folder.", func() float64 { return oneIf[s.Report().Running] }),
		gauge("last_success_timestamp_seconds", "Moment that the last good backup shows, Unix time; 0 if there is none.", func() float64 { return float64(s.Report().LastUnixMs) / 1000 }),
		gauge("interval_seconds", "Time between two backups.", s.cfg.Every.Seconds),
		gauge("kept", "Good backups in the folder.", func() float64 { return float64(s.Report().Kept) }),
		gauge("bytes", "Bytes of the blobs of the last good backup.", func() float64 { return float64(s.Report().Bytes) }),
	}
}
