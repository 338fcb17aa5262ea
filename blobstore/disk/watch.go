package disk

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/linux"
	"github.com/atollregistry/atoll/consensus/util/loop"
)

// This file probes a disk, takes it out of service, and takes it back.

const (
	// probeFile is written by probes, with probeBytes. An exhausted disk, which refuses writes although it reports free
	// space, as a thin volume does, may still take that much. It gets exhaustedProbeBytes.
	probeFile           = "probe"
	probeBytes          = 4 << 10
	exhaustedProbeBytes = 4 << 20
)

// Retired returns why the disk is out of service, nil if it is in service.
func (d *Disk) Retired() error { return loadError(&d.retirement) }

// WriteOff lets the shards of a disk that is out of service count as missing, until it returns.
func (d *Disk) WriteOff() { d.writtenOff.Store(true) }

// isInDoubt reports whether the disk fails, while its shards don't count as missing yet.
func (d *Disk) isInDoubt() bool {
	return (d.failure.Load() != nil || d.Retired() != nil) && !d.writtenOff.Load()
}

// Watch probes the disk until ctx ends. While probes fail, the disk gets no new shards. After Config.Grace it is taken out of service, and
// Watch returns true. Disks.AwaitReturn brings it back.
func (d *Disk) Watch(ctx context.Context) (lost bool) {
	d.writtenOff.Store(false)
	var failing time.Time
	for {
		began := time.Now()
		err := untilCancelled(ctx, d.probe)
		switch {
		case ctx.Err() != nil:
			return false
		case err == nil:
		case errors.Is(err, ErrBusy):
			d.logger.Warn().Err(err).Str("folder", d.dir).Msg("cannot probe the disk; it stays in service")
		case d.failure.Swap(&err) == nil:
			failing = began
			d.CloseFiles()
			d.logger.Warn().Err(err).Str("folder", d.dir).Msg("disk fails; it gets no new shards")
		case time.Since(failing) >= d.grace:
			d.retire(err)
			return true
		}
		if loop.Sleep(ctx, d.probeInterval) != nil {
			return false
		}
	}
}

func (d *Disk) retire(fault error) {
	d.logger.Error().Err(fault).Str("folder", d.dir).Msg("disk is out of service; its shards are out of reach")
	d.retirement.Store(&fault)
	d.CloseFiles()
}

// AwaitReturn probes a disk that is out of service, and takes it back once it has worked for a trial period. A new disk at its mount
// point takes its place. It returns false if ctx ends before.
func (s *Disks) AwaitReturn(ctx context.Context, d *Disk, trial time.Duration) bool {
	failed := time.Now()
	for loop.Sleep(ctx, d.probeInterval) == nil {
		fault := untilCancelled(ctx, func() error { return s.reopen(d) })
		switch left := trial - time.Since(failed); {
		case ctx.Err() != nil:
			return false
		case fault != nil:
			failed = time.Now()
		case left > 0:
			fault = fmt.Errorf("it has failed repeatedly, so it must work for another %s: %w", left.Round(time.Second), ErrDisk)
		default:
			d.putInService()
			return true
		}
		d.retirement.Store(&fault)
	}
	return false
}

// reopen fails unless the folder has a disk that works.
func (s *Disks) reopen(d *Disk) error {
	if err := d.probe(); err != nil && d.hangs() {
		return err
	}
	if err := callInTime(&d.writes, d.attach); err != nil {
		return err
	}
	if err := d.probe(); err != nil {
		return err
	}
	return s.saveKnown()
}

func (d *Disk) putInService() {
	d.CloseFiles() // They may be those of an earlier mount.
	d.failed.Store(0)
	d.failure.Store(nil)
	d.retirement.Store(nil)
	d.logger.Info().Str("folder", d.dir).Msg("disk is in service again")
}

// probe fails with ErrDisk if the disk is missing, hangs or does not store what is written. A full disk is healthy. ErrBusy says
// nothing about the disk.
func (d *Disk) probe() error {
	err := callInTime(&d.reads, d.probeReads)
	d.unreadable.Store(errors.Is(err, ErrDisk))
	if err != nil {
		return err
	}
	return callInTime(&d.writes, d.probeWrites)
}

// probeReads checks which disk is mounted, and reads from the disk itself.
func (d *Disk) probeReads() error {
	if err := d.checkClaim(); err != nil {
		return err
	}
	if err := d.readUncached(claimFile, make([]byte, 1)); err != nil {
		return readFault(err)
	}
	return nil
}

// probeWrites ends a failure even if it is overdue by then, so that a disk which is merely slow stays in service.
func (d *Disk) probeWrites() error {
	err := d.inFolders(d.writeProbe)
	if err != nil && !isOutOfSpace(err) {
		return readFault(err)
	}
	if d.failure.Swap(nil) != nil {
		d.failed.Store(0)
	}
	if err != nil {
		_ = d.spaceFault(err) // An exhausted disk rests.
	}
	return nil
}

// writeProbe takes the steps of a shard with random bytes, and reads them back from the disk.
func (d *Disk) writeProbe() error {
	written := make([]byte, probeBytes)
	if stateOf(d.restError()) == layout.DiskExhausted {
		written = make([]byte, exhaustedProbeBytes)
	}
	_, _ = rand.Read(written) // Never fails: see crypto/rand.
	unfinished := filepath.Join(d.dir, unfinishedFolder, probeFile)
	if err := d.writeSynced(unfinished, written); err != nil {
		_ = os.Remove(unfinished) // Otherwise the next probe overwrites it.
		return err
	}
	if err := os.Rename(unfinished, filepath.Join(d.dir, probeFile)); err != nil {
		return err
	}
	for _, folder := range d.folders() {
		if err := linux.Writable(folder); err != nil {
			return &os.PathError{Op: "write to", Path: folder, Err: err}
		}
	}
	read := make([]byte, len(written))
	if err := d.readUncached(probeFile, read); err != nil {
		return err
	}
	if !bytes.Equal(written, read) {
		return errors.New("it returned other bytes than were written")
	}
	return nil
}

func (d *Disk) writeSynced(path string, content []byte) (err error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	if err := d.Calls.Write(file, [][]byte{content}); err != nil {
		return err
	}
	return d.Calls.Sync(file)
}
