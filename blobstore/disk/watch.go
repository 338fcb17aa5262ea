package disk

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

const (
	// claimFile identifies the disk and its node.
	claimFile = "disk.json"
	// probeFile is written by probes, with probeBytes.
	probeFile  = "probe"
	probeBytes = 4 << 10
	// probeSteps is the number of steps in which a probe's time passes: see probeFor.
	probeSteps = 4
)

// diskClaim identifies a disk.
type diskClaim struct {
	// ID is random and created with the folder.
	ID string `json:"id"`
	// Node is the id of the node whose shards these are.
	Node string `json:"node"`
}

// newDiskID returns the id of a new disk.
func newDiskID() string {
	id := make([]byte, 16)
	_, _ = rand.Read(id) // Never fails: see crypto/rand.
	return hex.EncodeToString(id)
}

func readClaim(dir string) (claim diskClaim, err error) {
	content, err := os.ReadFile(filepath.Join(dir, claimFile))
	if err != nil {
		return diskClaim{}, err
	}
	if err := json.Unmarshal(content, &claim); err != nil {
		return diskClaim{}, fmt.Errorf("%s is damaged: %w", claimFile, err)
	}
	return claim, nil
}

// Retired returns why the disk is out of service, nil if it is in service.
func (d *Disk) Retired() error {
	if fault := d.retirement.Load(); fault != nil {
		return *fault
	}
	return nil
}

// Watch probes the disk until ctx ends. While probes fail, the disk gets no new shards. After Config.Grace it is taken out of service, and
// Watch returns true. Only a restart of the process brings it back, after somebody has had a look at it: the shards of a disk that
// comes and goes would be rebuilt again and again.
func (d *Disk) Watch(ctx context.Context) (lost bool) {
	var failing time.Time
	ticker := time.NewTicker(d.probeInterval)
	defer ticker.Stop()
	for {
		began := time.Now()
		err := d.probeFor(ctx, d.grace)
		switch {
		case ctx.Err() != nil:
			return false
		case err == nil:
			failing = time.Time{}
		case errors.Is(err, ErrBusy):
			d.logger.Warn().Err(err).Str("folder", d.dir).Msg("cannot probe the disk; it stays in service")
		case failing.IsZero():
			failing = began
			d.logger.Warn().Err(err).Str("folder", d.dir).Msg("disk fails; it gets no new shards")
		}
		if !failing.IsZero() {
			d.Rest()
			if time.Since(failing) >= d.grace && !errors.Is(err, ErrBusy) {
				d.retire(err)
				return true
			}
		}
		select {
		case <-ctx.Done():
			return false
		case <-ticker.C:
		}
	}
}

func (d *Disk) retire(fault error) {
	d.logger.Error().Err(fault).Str("folder", d.dir).Msg("disk is out of service; its shards are out of reach")
	d.retirement.Store(&fault)
}

// probeFor runs probe with a time limit, on a goroutine that never ends if the disk hangs. The time passes in steps: if the process is stopped
// or the machine sleeps, only one step is lost, and the disk is not blamed.
func (d *Disk) probeFor(ctx context.Context, limit time.Duration) error {
	probed := make(chan error, 1)
	go func() { probed <- d.probe() }()
	ticker := time.NewTicker(limit / probeSteps)
	defer ticker.Stop()
	for range probeSteps {
		select {
		case err := <-probed:
			return err
		case <-ticker.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return fmt.Errorf("%w: no answer within %s", ErrDisk, limit)
}

// probe fails with ErrDisk if the disk is missing or does not store what is written. A full disk is healthy. ErrBusy says
// nothing about the disk.
func (d *Disk) probe() error {
	claim, err := readClaim(d.dir)
	if err != nil {
		return readFault(err)
	}
	if claim != d.claim {
		return fmt.Errorf("%w: disk %s has taken the place of disk %s", ErrDisk, claim.ID, d.claim.ID)
	}
	err = d.writeProbe()
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return nil
	}
	if err != nil {
		return readFault(err)
	}
	return nil
}

// writeProbe writes random bytes, syncs them, and reads them back from the disk.
func (d *Disk) writeProbe() (err error) {
	file, err := os.OpenFile(filepath.Join(d.dir, probeFile), os.O_CREATE|os.O_RDWR|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	written, read := make([]byte, probeBytes), make([]byte, probeBytes)
	_, _ = rand.Read(written) // Never fails: see crypto/rand.
	if err := d.Calls.Write(file, [][]byte{written}); err != nil {
		return err
	}
	if err := d.Calls.Sync(file); err != nil {
		return err
	}
	d.beforeRead()
	content, err := openUncached(file.Name(), false)
	if err != nil {
		return err
	}
	defer func() { _ = content.Close() }() // only read
	if err := readFull(content, read, 0); err != nil {
		return err
	}
	if !bytes.Equal(written, read) {
		return errors.New("it returned other bytes than were written")
	}
	return nil
}
