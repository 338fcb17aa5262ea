package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/atollregistry/atoll/node/backup/place"
	"github.com/atollregistry/atoll/node/datafolder"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// errPartial says that a backup lacks blobs.
var errPartial = errors.New("the backup is partial")

// round is one scheduled backup, with the removal of old ones.
type round struct {
	*backup
	cfg ScheduleConfig
	now time.Time
	// previous was the place's current backup when the round began.
	previous BackupSummary
}

// newRound begins one in a locked place that has these backups.
func (s *Schedule) newRound(p *place.Place, lock place.Lock, all []Listed, current BackupSummary) *round {
	cfg := s.cfg
	home, last := cfg.Data[0], lastRound(all, cfg.Now())
	r := &round{cfg: cfg, now: cfg.Now().UTC(), previous: current}
	r.backup = &backup{
		dataDir: home, client: socket.Client(home), place: p, lock: lock, node: s.facts(),
		expires: true, withBlobs: true, clock: cfg.Now,
		// An open state is mapped into memory: on a mount that fails, it would take the node along.
		scratch: filepath.Join(home, datafolder.ScheduleDir, "work"),
		reread:  func(digest string) bool { return hasTurn(digest, cfg.Reread, last, r.summary.Time) },
	}
	return r
}

// lastRound returns the time of the latest scheduled backup; zero if none is known.
func lastRound(all []Listed, now time.Time) time.Time {
	for _, one := range all {
		if one.Kind != KindManual && !one.Time.After(now) {
			return one.Time
		}
	}
	return time.Time{}
}

// hasTurn reports whether a blob is to be read again by the backup at now, after one at last. Each blob has its moment in
// every period, so nothing needs to be remembered, and a backup that was missed is made up for.
func hasTurn(digest string, period time.Duration, last, now time.Time) bool {
	if period == 0 {
		return false
	}
	offset := time.Duration(float64(crc32.ChecksumIEEE([]byte(digest))) / (1 << 32) * float64(period))
	return now.Add(-offset).Truncate(period).Add(offset).After(last)
}

// run fails unless there is a new good backup, and the expired ones are gone.
func (r *round) run(ctx context.Context) error {
	defer func() { _ = errors.Join(r.close(), os.RemoveAll(r.scratch)) }() // The next round removes leftovers.
	began := time.Now()
	err := r.removeLeftovers(ctx)
	if err == nil {
		err = r.write(ctx)
	}
	r.now = cmp.Or(r.summary.Time, r.now)
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		err = fmt.Errorf("the disk is full: make room, or lower backup.keep and backup.keep-for: %w", err)
		if r.previous.Cluster == r.cfg.ClusterID() { // What has expired already may make room for the next attempt.
			err = errors.Join(err, r.prune(ctx))
		}
	}
	if err != nil {
		return err
	}
	s := r.summary
	r.cfg.Log.Info().Str("metadata", s.Metadata).Uint64("blobs", s.Blobs).Uint64("copied", s.Copied).Uint64("copied_bytes", s.CopiedBytes).
		Dur("took", time.Since(began)).Msg("backup written")
	if s.Replaced > 0 {
		r.cfg.Log.Warn().Uint64("blobs", s.Replaced).Msg("replaced damaged blobs in the backup's folder: check its disk")
	}
	switch {
	case s.Incomplete:
		err = errors.New(incompleteFault)
	case s.FaultCount > 0:
		err = fmt.Errorf("%d blobs could not be read, so %w: 'atoll cluster verify' lists them: %s", s.FaultCount, errPartial, s.Faults[0])
	}
	if pruneErr := r.prune(ctx); pruneErr != nil {
		err = errors.Join(err, fmt.Errorf("a backup was written, but old ones are not removed: %w", pruneErr))
	}
	return err
}

// removeLeftovers removes the temporary files of backups that were killed.
func (r *round) removeLeftovers(ctx context.Context) error {
	if err := r.lock.Check(); err != nil {
		return err
	}
	return errors.Join(r.place.Tidy(ctx), os.RemoveAll(r.scratch))
}
