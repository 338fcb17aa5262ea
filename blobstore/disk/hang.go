package disk

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/consensus/util/outside"
)

// No call to a file system can be interrupted, and a failing disk may never answer one. Without precautions, it would
// gather all of the node's readers and stop every round over all disks, so that one disk would take the others with it.
//
// The invariant is that a disk which is known to hang holds up no work on other disks, and that its silence is not
// taken for the loss of a shard: reads and Disks.Lacks fail with ErrBusy, which no reader reports as damage. A call
// that hangs is left behind on its goroutine, and may still take effect at any later time.
//
//  1. Watch probes the disk regularly. The probe's reads and its writes each go through an outside.Resource
//     (callInTime), which is silent for as long as a call is overdue, and starts no further ones. The disk is known to
//     hang while the reads have taken more than hangAfter, or the writes more than writesHangAfter.
//  2. Until then, the harm is bounded. Each disk has its own places for reads (Reader), and one that does not answer
//     lookUp within lookupPatience is tried after the others (candidates).
//  3. From then on, Get and Use refuse work, and their callers stop waiting for work that has begun. If the probe's
//     reads hang, Disks.acquire skips the disk and Reader.awaitPlace gives up. If only its writes do, it is still read.
//  4. The probe has failed, so the disk gets no new shards. If probes keep failing for Config.Grace, Watch takes it out
//     of service. Only after that does the store report its shards as missing, so that repair rebuilds them.
//  5. When the overdue call returns, the disk no longer hangs. A probe that succeeds, even late, ends the failure, and
//     Disks.AwaitReturn takes back a disk that is out of service.
//
// Whether a disk hangs is known only in this process, and the leader has no say in it. After a restart, OpenAll waits
// for the first disk however long that takes. The others get writesHangAfter, or else begin out of service.

const (
	// hangAfter is how long a probe's read may take before the disk is known to hang. A drive may have to spin up. Its write gets
	// as long as the fsync of a shard does.
	hangAfter, writesHangAfter = 15 * time.Second, 20 * time.Second
	// lookupPatience is how long a disk gets to say whether it has a shard, or how much space, before the others are asked.
	lookupPatience = time.Second
	// hangPoll is how often those who wait for a disk look whether it is known to hang by now.
	hangPoll = time.Second
)

var errInDoubt = fmt.Errorf("it may be on a disk that fails: %w", ErrBusy)

// hangs reports whether the reads or the writes of a probe are overdue.
func (d *Disk) hangs() bool { return d.reads.IsSilent() || d.writes.IsSilent() }

// hangError is ErrBusy, since it says nothing about any shard.
func (d *Disk) hangError() error {
	return fmt.Errorf("the disk with %s %w: %w", d.dir, outside.ErrSilent, ErrBusy)
}

// Get runs work that belongs to a round over all disks. Once the disk is known to hang, it fails with ErrBusy, and leaves the work
// behind. So the work must be safe to go on at any later time.
func (d *Disk) Get[T any](work func() (T, error)) (none T, _ error) {
	if d.hangs() {
		return none, d.hangError()
	}
	var result T
	done := make(chan error, 1)
	go func() { // ends with the disk's answer
		var err error
		result, err = work()
		done <- err
	}()
	for !d.hangs() {
		select {
		case err := <-done:
			return result, err
		case <-time.After(hangPoll):
		}
	}
	return none, d.hangError()
}

// Use is Get for work without a result.
func (d *Disk) Use(work func() error) error {
	_, err := d.Get(func() (struct{}, error) { return struct{}{}, work() })
	return err
}

// lookUp returns nil if there is a file for the shard, and outside.ErrSilent if the disk does not say so in time.
func (d *Disk) lookUp(id layout.ShardID) error {
	return d.lookups.Do(func() error { return d.stat(id) })
}

func (d *Disk) stat(id layout.ShardID) error {
	d.beforeLookup()
	_, err := os.Lstat(d.path(id))
	return err
}

// callInTime fails with ErrDisk if the call, or an earlier one, is overdue.
func callInTime(resource *outside.Resource, call func() error) error {
	err := resource.Do(call)
	if errors.Is(err, outside.ErrSilent) {
		return fmt.Errorf("it %w: %w", outside.ErrSilent, ErrDisk)
	}
	return err
}

// untilCancelled leaves a call behind when ctx ends.
func untilCancelled(ctx context.Context, call func() error) error {
	done := make(chan error, 1)
	go func() { done <- call() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func loadError(stored *atomic.Pointer[error]) error {
	if err := stored.Load(); err != nil {
		return *err
	}
	return nil
}
