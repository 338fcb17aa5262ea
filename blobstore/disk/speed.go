package disk

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"path/filepath"
	"sync/atomic"
	"time"
)

const (
	// speedFile is overwritten by each measurement, with speedBytes.
	speedFile  = "speed"
	speedBytes = 2 << 20
	// speedStep is the unit in which a measurement's time passes. Steps in which the process does not run are not held against the disk.
	speedStep = 10 * time.Millisecond
	// soundBytesPerSecond is never slow. A hard disk moves several times as much.
	soundBytesPerSecond = 10_000_000
	// seekBytes is the least that a call counts for, since a hard disk that is busy with small files moves few bytes.
	seekBytes = 256 << 10
	// cachedWithin is the time in which only the page cache answers, or a disk that is beyond doubt.
	cachedWithin = time.Millisecond
)

// load counts the bytes of the calls that wait for a disk, and of those that have waited. Safe for concurrent use.
type load struct{ waiting, moved atomic.Int64 }

// loadCall is a call that waits for the disk.
type loadCall struct {
	load  *load
	bytes int64
	began time.Time
}

// begin counts a call that waits for so many bytes, until it ends.
func (l *load) begin(bytes int64) loadCall {
	call := loadCall{load: l, bytes: max(bytes, seekBytes), began: time.Now()}
	l.waiting.Add(call.bytes)
	return call
}

func (c loadCall) end() {
	if time.Since(c.began) >= cachedWithin {
		c.load.moved.Add(c.bytes)
	}
	c.load.waiting.Add(-c.bytes)
}

// read is readFull for the cells of a shard.
func (d *Disk) read(file io.ReaderAt, buf []byte, offset int64) error {
	defer d.load.begin(int64(len(buf))).end()
	d.beforeRead()
	return readFull(file, buf, offset)
}

// IsInUse reports whether a shard waits for the disk at this moment.
func (d *Disk) IsInUse() bool { return d.load.waiting.Load() > 0 }

// Speed is the result of a measurement, in bytes per second. The zero value says nothing.
type Speed struct {
	// Probe is what the measurement has got. Disk includes all shards that have waited for the disk meanwhile, as if they were done.
	// So it is the most that the disk can have moved, which tells a busy disk from a slow one.
	Probe, Disk uint64
	// Reading is false for the speed of writing.
	Reading bool
}

// IsSlow reports whether the disk moves less than any sound one.
func (s Speed) IsSlow() bool { return s.Disk > 0 && s.Disk < soundBytesPerSecond }

// Measure writes a file, reads it back from the disk itself, and returns the lower speed. Since that can take any time, it calls soFar
// again and again once the disk is seen to be slow. Calls must not overlap. Errors: ErrNoSpace, those of ctx and of the file system.
func (d *Disk) Measure(ctx context.Context, soFar func(Speed)) (Speed, error) {
	content := make([]byte, speedBytes)
	_, _ = rand.Read(content) // Never fails: see crypto/rand. Zeros might be compressed.
	written, err := d.timeProbe(ctx, Speed{}, soFar, func() error { return d.writeSpeedFile(content) })
	if err != nil || written.IsSlow() { // A read would wait behind the writes, and get the blame.
		return written, err
	}
	read, err := d.timeProbe(ctx, Speed{Reading: true}, soFar, func() error { return d.readUncached(speedFile, content) })
	if err != nil || read.IsSlow() || read.Probe < written.Probe {
		return read, err
	}
	return written, nil
}

// timeProbe runs a probe on a goroutine that never ends if the disk hangs, and fills in its speed.
func (d *Disk) timeProbe(ctx context.Context, speed Speed, soFar func(Speed), probe func() error) (Speed, error) {
	before := d.load.moved.Load()
	probed := make(chan error, 1)
	go func() { probed <- probe() }()
	ticker := time.NewTicker(speedStep)
	defer ticker.Stop()
	for took := speedStep; ; took += speedStep {
		others := d.load.waiting.Load() + d.load.moved.Load() - before
		speed.Probe = uint64(speedBytes / took.Seconds())
		speed.Disk = uint64(float64(speedBytes+others) / took.Seconds())
		if speed.IsSlow() {
			soFar(speed)
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return Speed{}, ctx.Err()
		case err := <-probed:
			if err != nil {
				return Speed{}, fmt.Errorf("measure the speed of %s: %w", d.dir, err)
			}
			return speed, nil
		}
	}
}

func (d *Disk) writeSpeedFile(content []byte) error {
	if err := d.RequireSpace(len(content)); err != nil {
		return err
	}
	return d.writeSynced(filepath.Join(d.dir, speedFile), content)
}

// readUncached reads the beginning of a file in the folder from the disk itself.
func (d *Disk) readUncached(name string, content []byte) error {
	d.beforeRead()
	file, err := openUncached(filepath.Join(d.dir, name), false)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // only read
	return readFull(file, content, 0)
}
