package floor

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

const (
	// syncBlocks is after how many blocks a file is synced, and its pages are freed for the next ones.
	syncBlocks = 32
	// roundBytes is what a round appends to each log: eight commands, every other one with a small blob.
	roundBytes = 48 << 10
)

// withFile runs work on the file of a stream.
func (b *bench) withFile(stream int, work func(*os.File) error) error {
	file, err := os.OpenFile(filepath.Join(b.folder, strconv.Itoa(stream)), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(work(file), file.Close())
}

// write leaves a file for each stream, on the disk and not in memory.
func (b *bench) write() (Cost, error) {
	return timed(b.gigabytes(), streams, func(stream int) error {
		return b.withFile(stream, func(file *os.File) error {
			return b.repeat(func(i int) error {
				_, err := file.Write(b.block)
				if left := b.blocks - 1 - i; left%syncBlocks == 0 {
					err = errors.Join(err, file.Sync(), unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED))
				}
				return err
			})
		})
	})
}

// writeBusy is write while all processors hash. Its CPU time is what the hashing has lost. Unlike the process's own
// time, that includes the kernel's threads and, in a virtual machine, what the host does for the disk on the same processors.
func (b *bench) writeBusy(hash Cost) (Cost, error) {
	fresh := *b // New files, as for a push.
	fresh.folder = filepath.Join(b.folder, "busy")
	if err := os.Mkdir(fresh.folder, 0o700); err != nil {
		return Cost{}, err
	}
	var hashed atomic.Int64
	var hashers sync.WaitGroup
	ctx, stop := context.WithCancel(b.ctx)
	cores := runtime.GOMAXPROCS(0)
	for range cores {
		hashers.Go(func() {
			for ctx.Err() == nil {
				sha256.Sum256(b.block)
				hashed.Add(blockBytes)
				runtime.Gosched() // The writers go first.
			}
		})
	}
	cost, err := fresh.write()
	lost := cost.Wall*float64(cores) - hash.CPU*float64(hashed.Load())/1e9/b.gigabytes()
	cost.CPU = max(0, lost)
	stop()
	hashers.Wait()
	return cost, err
}

// read reads what write has left.
func (b *bench) read() (Cost, error) {
	return timed(b.gigabytes(), streams, func(stream int) error {
		return b.withFile(stream, func(file *os.File) error {
			into := make([]byte, blockBytes)
			err := b.repeat(func(int) error { _, err := io.ReadFull(file, into); return err })
			return errors.Join(err, unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED))
		})
	})
}

// round overwrites blocks of those files, as the journals of three nodes do.
func (b *bench) round() (Cost, error) {
	return timed(float64(b.blocks), 1, func(int) error {
		return b.repeat(func(i int) error {
			syncLog := func(log int) error {
				return b.withFile(log, func(file *os.File) error {
					_, err := file.WriteAt(b.block[:roundBytes], int64(i)*roundBytes)
					return errors.Join(err, unix.Fdatasync(int(file.Fd())))
				})
			}
			others := make(chan error)
			go func() { others <- syncLog(1) }()
			go func() { others <- syncLog(2) }()
			return errors.Join(syncLog(0), <-others, <-others)
		})
	})
}
