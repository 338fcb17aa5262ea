package unpack

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"syscall"

	"github.com/google/osv-scalibr/log"
	"github.com/klauspost/compress/zstd"
	"golang.org/x/sys/unix"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

const (
	// pipeBytes is the largest pipe that Linux grants by default. With the usual 64 KiB, the node and the child wake each other all the time.
	pipeBytes = 1 << 20
	// garbagePercent is low since most of the heap is the spool's buffer. Collecting beside it costs less than as many new pages.
	garbagePercent = 20
)

// Main is all that the child process does: it limits the process, reads a layer, and writes a proto.PackageList, compressed with
// zstd. The arguments are a folder for temporary files, the bytes that they may have, the bytes of memory, and the seconds of CPU time.
func Main(args []string, layer io.Reader, out io.Writer) error {
	var room, memory, seconds int64
	if len(args) != 4 {
		return errors.New("only a node starts this command")
	}
	for i, number := range []*int64{&room, &memory, &seconds} {
		var err error
		if *number, err = strconv.ParseInt(args[i+1], 10, 64); err != nil {
			return err
		}
	}
	if err := limitProcess(uint64(memory), uint64(seconds)); err != nil {
		return fmt.Errorf("limit the process: %w", err)
	}
	debug.SetGCPercent(garbagePercent)
	if pipe, ok := layer.(*os.File); ok {
		_, _ = unix.FcntlInt(pipe.Fd(), unix.F_SETPIPE_SZ, pipeBytes) // A smaller one is only slower.
	}
	log.SetLogger(silence{})
	spool, err := newSpool(args[0], room)
	if err != nil {
		return err
	}
	list, err := read(context.Background(), layer, spool, defaultLimits)
	if err != nil {
		return err
	}
	return write(out, list)
}

// limitProcess has the kernel refuse further memory beyond a limit, and kill the process after some CPU time. Both are set by
// prlimit, which systemd's filter @resources leaves open, unlike setrlimit and setpriority.
func limitProcess(memory, seconds uint64) error {
	runtime.GOMAXPROCS(1)
	debug.SetMemoryLimit(int64(memory / 2))
	// If the machine runs out of memory all the same, the kernel should not pick the node.
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0)
	statm, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return err
	}
	var other, pages uint64
	if _, err := fmt.Sscan(string(statm), &other, &other, &other, &other, &other, &pages); err != nil {
		return err
	}
	return errors.Join(lower(syscall.RLIMIT_DATA, pages*uint64(os.Getpagesize())+memory), lower(syscall.RLIMIT_CPU, seconds), lower(syscall.RLIMIT_CORE, 0))
}

// lower lowers a limit, unless it is lower already.
func lower(resource int, to uint64) error {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(resource, &limit); err != nil {
		return err
	}
	to = min(to, limit.Cur)
	return syscall.Setrlimit(resource, &syscall.Rlimit{Cur: to, Max: to})
}

func write(out io.Writer, list *proto.PackageList) error {
	encoded, err := pb.MarshalOptions{Deterministic: true}.Marshal(list)
	if err != nil {
		return err
	}
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithZeroFrames(true))
	if err != nil {
		return err
	}
	_, err = out.Write(encoder.EncodeAll(encoded, nil))
	return err
}

// silence drops what extractors log. They report in their errors what matters.
type silence struct{}

func (silence) Errorf(string, ...any) {}
func (silence) Warnf(string, ...any)  {}
func (silence) Infof(string, ...any)  {}
func (silence) Debugf(string, ...any) {}
func (silence) Error(...any)          {}
func (silence) Warn(...any)           {}
func (silence) Info(...any)           {}
func (silence) Debug(...any)          {}
