package unpack

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"syscall"
	"time"

	"github.com/google/osv-scalibr/log"
	"github.com/klauspost/compress/zstd"
	"golang.org/x/sys/unix"
	pb "google.golang.org/protobuf/proto"
)

const (
	// pipeBytes is the largest pipe that Linux grants by default. With the usual 64 KiB, the node and the child wake each other all the time.
	pipeBytes = 1 << 20
	// garbagePercent is low since most of the heap is the spool's buffer. Collecting beside it costs less than as many new pages.
	garbagePercent = 20
	// retireAfter is the CPU time after which a process takes no other layer, so that each layer finds nearly the whole limit.
	retireAfter = 10 * time.Second
	// niceness is added to the node's. It leaves the process a tenth of a core that the node wants too. With SCHED_IDLE it would get
	// a three-hundredth, and gates would admit nothing while a machine is busy.
	niceness = 10
)

// Main is all that the child process does: it limits the process, and reads one layer after the other. The arguments are a folder for
// temporary files, the bytes of memory, and the seconds of CPU time.
//
// Each layer follows a line with its size and the bytes that its temporary files may have. The answer is a proto.PackageList,
// compressed with zstd. It follows a line with its size, the process's CPU time in nanoseconds, and whether it is the last answer.
func Main(args []string, layers io.Reader, answers io.Writer) error {
	var memory, seconds int64
	if len(args) != 3 {
		return errors.New("only a node starts this command")
	}
	for i, number := range []*int64{&memory, &seconds} {
		var err error
		if *number, err = strconv.ParseInt(args[i+1], 10, 64); err != nil {
			return err
		}
	}
	if err := limitProcess(uint64(memory), uint64(seconds)); err != nil {
		return fmt.Errorf("limit the process: %w", err)
	}
	debug.SetGCPercent(garbagePercent)
	if pipe, ok := layers.(*os.File); ok {
		_, _ = unix.FcntlInt(pipe.Fd(), unix.F_SETPIPE_SZ, pipeBytes) // A smaller one is only slower.
	}
	log.SetLogger(silence{})
	spool, err := newSpool(args[0], 0)
	if err != nil {
		return err
	}
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithZeroFrames(true))
	if err != nil {
		return err
	}
	s := server{layers: bufio.NewReader(layers), answers: answers, layer: bufio.NewReaderSize(nil, inputBytes), spool: spool, encoder: encoder}
	for fresh := true; ; fresh = false {
		if last, err := s.serveLayer(fresh); last || err != nil {
			return err
		}
	}
}

// server is all that lasts from one layer to the next: the pipes and some buffers.
type server struct {
	layers  *bufio.Reader
	answers io.Writer
	// layer ends where the current layer does.
	layer   *bufio.Reader
	spool   *spool
	encoder *zstd.Encoder
}

// serveLayer reads the next layer and answers. It reports whether the process should end.
func (s server) serveLayer(fresh bool) (last bool, err error) {
	var size int64
	if _, err := fmt.Fscanln(s.layers, &size, &s.spool.room); err != nil {
		return true, fmt.Errorf("wait for a layer: %w", err)
	}
	s.layer.Reset(io.LimitReader(s.layers, size))
	list, err := read(context.Background(), s.layer, s.spool, defaultLimits)
	if err != nil {
		return true, err
	}
	failed := list.GetIncomplete() != ""
	if failed && !fresh {
		return true, errors.New("only a fresh process may give up a layer")
	}
	if _, err := io.Copy(io.Discard, s.layer); err != nil { // Bytes may follow the archive's end.
		return true, err
	}
	encoded, err := pb.MarshalOptions{Deterministic: true}.Marshal(list)
	if err != nil {
		return true, err
	}
	packed := s.encoder.EncodeAll(encoded, nil)
	cpu := cpuTime()
	// An extractor that has failed, or has opened a database, may have left goroutines, memory or open files behind.
	last = failed || s.spool.wroteFile || cpu >= retireAfter
	_, err = fmt.Fprintf(s.answers, "%d %d %t\n%s", len(packed), cpu, last, packed)
	return last, err
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // It fails only for wrong arguments.
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// LowerPriority has the process give way to the node, unless a filter of system calls forbids that.
func LowerPriority() {
	const zeroNiceness = 20 // The system call subtracts the niceness from this.
	priority, err := syscall.Getpriority(syscall.PRIO_PROCESS, 0)
	if err != nil || syscall.Setpgid(0, 0) != nil {
		return
	}
	// A priority belongs to a thread. Only the runtime also reaches one that it is just creating.
	wanted := zeroNiceness - priority + niceness
	_, _, errno := syscall.AllThreadsSyscall(syscall.SYS_SETPRIORITY, syscall.PRIO_PROCESS, 0, uintptr(wanted))
	if errno == syscall.ENOTSUP { // It can't in a build with cgo, which no release is.
		_ = syscall.Setpriority(syscall.PRIO_PGRP, os.Getpid(), wanted)
	}
}

// limitProcess has the kernel refuse further memory beyond a limit, and kill the process after some CPU time. Both are set by
// prlimit, which systemd's filter @resources leaves open, unlike setrlimit.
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
