package backup

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/atollregistry/atoll/blobstore/disk"
	"github.com/atollregistry/atoll/consensus/linux"
	"github.com/atollregistry/atoll/node/datafolder"
	"github.com/atollregistry/atoll/node/internal/place"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// maxPasses bounds how often a backup begins again because blobs of its state were deleted before their turn. A further pass has
// little to copy.
const maxPasses = 3

// errPartial says that a backup lacks blobs.
var errPartial = errors.New("the backup is partial")

// round is one scheduled backup, with the removal of old ones.
type round struct {
	*backup
	cfg  ScheduleConfig
	lock place.Lock
	now  time.Time
	// previous was the place's current backup when the round began.
	previous BackupSummary
}

// newRound begins one in a locked place that has these backups.
func newRound(cfg ScheduleConfig, p *place.Place, lock place.Lock, all []Listed, current BackupSummary) *round {
	home, last := cfg.Data[0], lastRound(all, cfg.Now())
	r := &round{cfg: cfg, lock: lock, now: cfg.Now().UTC(), previous: current}
	r.backup = &backup{
		dataDir: home, place: p, scheduled: true, client: socket.Client(home), mayWrite: r.checkWrite,
		// An open state is mapped into memory: on a mount that fails, it would take the node along.
		scratch: filepath.Join(home, datafolder.ScheduleDir, "work"),
		reread:  func(digest string) bool { return hasTurn(digest, cfg.Reread, last, r.now) },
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
	err := r.write(ctx)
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
	if s.FaultCount > 0 {
		err = fmt.Errorf("%d blobs could not be read, so %w: 'atoll verify' lists them: %s", s.FaultCount, errPartial, s.Faults[0])
	}
	if pruneErr := r.prune(ctx); pruneErr != nil {
		err = errors.Join(err, fmt.Errorf("a backup was written, but old ones are not removed: %w", pruneErr))
	}
	return err
}

// write copies the state and its blobs. The state gets its name last, so that a backup that is cut off is none.
func (r *round) write(ctx context.Context) error {
	for range maxPasses {
		if err := r.pass(ctx); err != nil {
			return err
		}
		if r.summary.Deleted == 0 {
			break
		}
	}
	if err := r.lock.Check(); err != nil {
		return err
	}
	r.summary.Metadata = scheduledName(stateName(r.archive, r.summary.LogIndex), r.summary)
	if err := r.storeState(ctx, r.summary.Metadata); err != nil {
		return err
	}
	return r.writeSummary(ctx)
}

// pass fetches the state as it is now, and the blobs that the place lacks.
func (r *round) pass(ctx context.Context) (err error) {
	if err := errors.Join(r.close(), r.removeLeftovers(ctx)); err != nil {
		return err
	}
	if r.summary, err = r.receiveState(ctx); err != nil {
		return err
	}
	if err := r.claimPlace(ctx); err != nil {
		return err
	}
	r.now = r.cfg.Now().UTC()
	r.summary.Time, r.summary.WithBlobs = r.now, true
	return r.blobs(ctx)
}

// removeLeftovers removes the temporary files of backups that were killed.
func (r *round) removeLeftovers(ctx context.Context) error {
	if err := r.lock.Check(); err != nil {
		return err
	}
	return errors.Join(r.place.Tidy(ctx), os.RemoveAll(r.scratch))
}

// checkWrite refuses to go on without the lock, or to take the room that Raft's log needs.
func (r *round) checkWrite(dir string, bytes uint64) error {
	if err := r.lock.Check(); err != nil || !isBeside(dir, r.cfg.Data) {
		return err
	}
	free, total, err := linux.Space(dir)
	var state uint64
	if r.cfg.StateBytes != nil && isBeside(dir, r.cfg.Data[:1]) {
		state = r.cfg.StateBytes()
	}
	reserve := disk.Reserve(total, r.cfg.ReserveBytes, state)
	if err == nil && free < reserve+bytes {
		err = fmt.Errorf("%s has no room for %d bytes beside the node's reserve: %w", dir, bytes, syscall.ENOSPC)
	}
	return err
}

// isBeside reports whether a folder is on the file system of one of the others.
func isBeside(dir string, others []string) bool {
	own, err := os.Stat(dir)
	if err != nil {
		return false
	}
	for _, path := range others {
		if other, err := os.Stat(path); err == nil && linux.SameFileSystem(own, other) {
			return true
		}
	}
	return false
}
