package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"golang.org/x/sys/unix"

	"github.com/atollregistry/atoll/cmd/bench"
)

// The model of a spinning disk charges a seek for every request, also for one that continues the last.
const (
	seekTime           = 7 * time.Millisecond
	diskBytesPerSecond = 180_000_000
	crowdPulls         = 48
	crowdLayerBytes    = 16 * mib
)

// mountDisk puts a new file system on a folder, with the kernel's usual read-ahead. The caller unmounts it.
func mountDisk(ctx context.Context, folder string) error {
	const script = `truncate -s 12G "$1.img" && mkfs.ext4 -q -E lazy_journal_init=1 "$1.img" && mount -o loop,noinit_itable "$1.img" "$1" &&
		rm "$1.img" && echo 128 >/sys/dev/block/$(mountpoint -d "$1")/queue/read_ahead_kb`
	return runCommand(exec.CommandContext(ctx, "sh", "-c", script, "sh", folder))
}

// diskTime returns how long the model would have taken for all of a device's reads so far.
func diskTime(device string) (time.Duration, error) {
	stat, readErr := os.ReadFile("/sys/dev/block/" + device + "/stat")
	var reads, merged, sectors int64
	_, err := fmt.Sscan(string(stat), &reads, &merged, &sectors)
	transfer := float64(sectors) * 512 / diskBytesPerSecond
	return time.Duration(reads)*seekTime + time.Duration(transfer*float64(time.Second)), cmp.Or(readErr, err)
}

// coldCrowd is a trial in which different layers are pulled from such disks: one at a time, and all at once.
func coldCrowd(ctx context.Context, l *lab, c *cluster) ([]finding, error) {
	alone, err := pullFromDisks(ctx, l, c, "one pull at a time", bench.Config{Clients: 1, Blobs: crowdPulls / 8})
	if err != nil {
		return nil, err
	}
	together, err := pullFromDisks(ctx, l, c, "all at once", bench.Config{Clients: crowdPulls, Blobs: crowdPulls})
	return append(alone, together...), err
}

func pullFromDisks(ctx context.Context, l *lab, c *cluster, how string, load bench.Config) ([]finding, error) {
	var folder unix.Stat_t
	if err := unix.Stat(c.folder, &folder); err != nil {
		return nil, err
	}
	device := fmt.Sprint(unix.Major(folder.Dev), ":", unix.Minor(folder.Dev))
	var groups cgroups
	var before time.Duration
	registry := c.registry()
	registry.BeforeTurn = func(ctx context.Context) (err error) {
		if err := errors.Join(cool.do(ctx, c), awaitRestOf(ctx, c.processes())); err != nil {
			return err
		}
		before, err = diskTime(device)
		return errors.Join(err, groups.confine(c.processes(), readLimit(device, int(time.Second/seekTime), diskBytesPerSecond)))
	}
	load.Workload, load.Size, load.Cold = "pull", crowdLayerBytes, true
	config := (&row{load: load}).config(l.options)
	config.Registries, config.Duration = []bench.Registry{registry}, maxDuration
	var times, speeds []float64
	var turnsErr error
	config.Progress = func(_ string, _ int, turn bench.Turn) {
		after, err := diskTime(device)
		if turn.Failed > 0 {
			err = fmt.Errorf("%d pulls have failed%s", turn.Failed, firstFault(turn))
		}
		turnsErr = errors.Join(turnsErr, err, groups.release())
		times = append(times, 1e3*(after-before).Seconds()/float64(turn.Operations))
		speeds = append(speeds, float64(turn.Bytes)/1e6/turn.Seconds)
	}
	_, err := bench.Run(ctx, config)
	if err := errors.Join(err, turnsErr, groups.release()); err != nil {
		return nil, err
	}
	return []finding{bounds{median: 220}.judge("disk time for a layer, "+how, "ms", times), bounds{}.judge("speed, "+how, "MB/s", speeds)}, nil
}
