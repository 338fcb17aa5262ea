package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/outside"
)

// This file keeps the cause of each refusal, and derives the disk's one state from it.

// diskRest is how long a disk gets no new shards after an error, so that writes go elsewhere instead of failing here one after
// the other.
const diskRest = 30 * time.Second

var (
	errNoInodes = fmt.Errorf("the disk %w: %w", layout.DiskOutOfInodes, ErrDisk)
	errNoSize   = fmt.Errorf("the disk %w, so set the node's capacity: %w", layout.DiskWithoutSize, ErrDisk)
)

// DiskStatus is one of the node's folders for shards.
type DiskStatus struct {
	Dir   string
	State layout.DiskState
	// FreeBytes is the room for new shards, CapacityBytes the room for all.
	FreeBytes, CapacityBytes uint64
	// Fault is the error of a disk that does not work. A lack of bytes, inodes or a size is none.
	Fault string
}

// Status returns the status of every folder, in the order of the configuration.
func (s *Disks) Status() (status []DiskStatus) {
	for _, d := range s.All {
		status = append(status, d.status())
	}
	return status
}

// status lets a refused write outrank what the file system reports.
func (d *Disk) status() DiskStatus {
	status := DiskStatus{Dir: d.dir}
	var err error
	if d.failureError() == nil {
		status.FreeBytes, status.CapacityBytes, err = d.Space()
	}
	if err == nil {
		err = d.restError()
	}
	status.State = stateOf(err)
	switch {
	case err == nil && status.FreeBytes == 0:
		status.State = layout.DiskOutOfBytes
	case err == nil, status.State == layout.DiskOutOfInodes, status.State == layout.DiskExhausted,
		status.State == layout.DiskWithoutSize:
	case d.unreadable.Load() && status.State == layout.DiskNotPermitted:
		status.State, status.Fault = layout.DiskClosed, err.Error()
	case d.unreadable.Load() && status.State != layout.DiskHanging:
		status.State, status.Fault = layout.DiskFailed, err.Error()
	default:
		status.Fault = err.Error()
	}
	return status
}

// stateOf returns the state of a disk that refuses shards with an error.
func stateOf(err error) layout.DiskState {
	if named, ok := errors.AsType[layout.DiskState](err); ok {
		return named
	}
	switch {
	case err == nil:
		return layout.DiskSound
	case errors.Is(err, syscall.EROFS):
		return layout.DiskReadOnly
	case errors.Is(err, fs.ErrPermission):
		return layout.DiskNotPermitted
	case errors.Is(err, outside.ErrSilent):
		return layout.DiskHanging
	}
	return layout.DiskFailed
}

func isOutOfSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// fault classifies the error of a write, and has the disk rest after ErrDisk.
func (d *Disk) fault(err error) error {
	if isOutOfSpace(err) {
		return d.spaceFault(err)
	}
	err = readFault(err)
	if errors.Is(err, ErrDisk) {
		d.rest(err)
	}
	return err
}

// spaceFault finds out what a write has lacked, since the kernel has one error for bytes, inodes and the pool of a thin volume.
func (d *Disk) spaceFault(err error) error {
	free, _, measureErr := d.Calls.Space(d.dir)
	switch {
	case errors.Is(measureErr, layout.DiskOutOfInodes):
		return fmt.Errorf("%w: %w", errNoInodes, err)
	case measureErr != nil || free <= endRoomBytes:
		return fmt.Errorf("%w: %w", layout.ErrNoSpace, err)
	}
	err = fmt.Errorf("the disk %w: %w: %w", layout.DiskExhausted, ErrDisk, err)
	d.rest(err)
	d.halveCaches()
	return err
}

// readFault classifies the error of a read: ErrBusy if the process lacks files or memory, otherwise ErrDisk.
func readFault(err error) error {
	if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) {
		return fmt.Errorf("%w: the node is out of file descriptors, so raise its limit of open files: %w", ErrBusy, err)
	}
	if errors.Is(err, syscall.ENOMEM) {
		return fmt.Errorf("%w: %w", ErrBusy, err)
	}
	return fmt.Errorf("%w: %w", ErrDisk, err)
}

// Rest makes the disk refuse new shards for diskRest.
func (d *Disk) Rest() { d.rest(ErrDisk) }

func (d *Disk) rest(cause error) {
	d.restCause.Store(&cause)
	d.failed.Store(max(1, int64(time.Since(d.opened))))
}

func (d *Disk) resting() bool { return d.restError() != nil }

// failureError returns why the disk is out of service or fails its probes, or nil.
func (d *Disk) failureError() error {
	if err := d.Retired(); err != nil {
		return err
	}
	return loadError(&d.failure)
}

// restError returns why the disk takes no new shards, however many bytes it has free, or nil.
func (d *Disk) restError() error {
	if err := d.failureError(); err != nil {
		return err
	}
	if failed := time.Duration(d.failed.Load()); failed > 0 && time.Since(d.opened)-failed < diskRest {
		return fmt.Errorf("the disk failed less than %s ago: %w", diskRest, loadError(&d.restCause))
	}
	return loadError(&d.shortage)
}
