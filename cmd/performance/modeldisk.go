package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

const (
	seekTime           = 7 * time.Millisecond
	diskBytesPerSecond = 180e6
	diskBytes          = 8 << 30
)

// modelDisk is a file that answers like a spinning disk: one request at a time, with a seek unless it continues the last. FUSE
// offers it to a loop device, which has a file system.
type modelDisk struct {
	fs.Inode
	content *os.File
	// mounts are to be undone, the last one first.
	mounts []string

	mu sync.Mutex // guards what follows
	// timed is false while the disk is being filled.
	timed bool
	head  int64
	// free is when the last request ends, and busy how long all have taken.
	free time.Time
	busy time.Duration
}

// mount makes a folder on the disk, with the kernel's usual read-ahead. The caller closes the disk, also after an error.
func (d *modelDisk) mount(ctx context.Context, folder string) (err error) {
	served := folder + ".fuse"
	d.content, err = os.Create(folder + ".content")
	if err != nil {
		return err
	}
	if err := errors.Join(d.content.Truncate(diskBytes), os.Mkdir(served, 0o700), os.Mkdir(folder, 0o700)); err != nil {
		return err
	}
	root := &fs.Inode{}
	options := &fs.Options{DirectMountStrict: true, DisableSplice: true, MaxWrite: mib}
	options.OnAdd = func(ctx context.Context) {
		root.AddChild("disk", root.NewPersistentInode(ctx, d, fs.StableAttr{}), false)
	}
	if _, err := fs.Mount(served, root, options); err != nil {
		return fmt.Errorf("mount a modelled disk: %w: run the command as root", err)
	}
	d.mounts = []string{served, folder}
	const script = `mkfs.ext4 -q -E lazy_journal_init=1 "$1.content" && mount -o loop,noinit_itable "$1.fuse/disk" "$1" &&
		echo 128 >/sys/dev/block/$(mountpoint -d "$1")/queue/read_ahead_kb`
	return runCommand(exec.CommandContext(ctx, "sh", "-c", script, "sh", folder))
}

func (d *modelDisk) close() (err error) {
	d.setTimed(false)
	for _, folder := range slices.Backward(d.mounts) {
		err = errors.Join(err, unix.Unmount(folder, unix.MNT_DETACH))
	}
	return errors.Join(err, d.content.Close())
}

// setTimed returns how long the disk was busy since the last call.
func (d *modelDisk) setTimed(timed bool) (busy time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	busy, d.busy, d.timed = d.busy, 0, timed
	return busy
}

// access takes as long as the disk would. Short waits add up first, since a sleep would be longer than they are.
func (d *modelDisk) access(offset int64, bytes int) {
	const slack = 2 * time.Millisecond
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.timed {
		return
	}
	took := time.Duration(float64(bytes) / diskBytesPerSecond * float64(time.Second))
	if offset != d.head {
		took += seekTime
	}
	d.head = offset + int64(bytes)
	d.busy += took
	d.free = time.Now().Add(max(0, time.Until(d.free)) + took)
	time.Sleep(time.Until(d.free) - slack)
}

func (*modelDisk) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Size = diskBytes
	return fs.OK
}

func (*modelDisk) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_DIRECT_IO, fs.OK
}

func (d *modelDisk) Read(_ context.Context, _ fs.FileHandle, into []byte, offset int64) (fuse.ReadResult, syscall.Errno) {
	d.access(offset, len(into))
	n, err := d.content.ReadAt(into, offset)
	return fuse.ReadResultData(into[:n]), fs.ToErrno(err)
}

func (d *modelDisk) Write(_ context.Context, _ fs.FileHandle, data []byte, offset int64) (uint32, syscall.Errno) {
	d.access(offset, len(data))
	n, err := d.content.WriteAt(data, offset)
	return uint32(n), fs.ToErrno(err)
}

func (*modelDisk) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno { return fs.OK }
