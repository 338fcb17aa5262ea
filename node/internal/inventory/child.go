package inventory

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/loop"
)

const (
	// childMemoryBytes and childCPUTime are the child's limits, which it sets itself. readTime bounds all, with pauses.
	childMemoryBytes = 512 << 20
	childCPUTime     = 10 * time.Minute
	readTime         = time.Hour
	// maxComplaintBytes is how much of the child's standard error is looked at.
	maxComplaintBytes = 4 << 10
	// crashStatus is that of a Go program that has ended with a panic or a fatal error.
	crashStatus = 2

	// feedBytes is how much goes into the pipe at once.
	feedBytes = 256 << 10
	// While clients transfer blobs, each write to the child is followed by a pause of yieldFactor times its length, up to maxYield.
	yieldFactor = 3
	maxYield    = 5 * time.Second
)

// hopeless is why a layer is not examined, if another try would end the same.
type hopeless string

func (h hopeless) Error() string { return string(h) }

// child starts processes that read layers.
type child struct {
	// program is the path of a program that calls unpack.Main, and the arguments that make it do so.
	program []string
	// dir is for temporary files. Whatever is there is removed.
	dir         string
	memoryBytes int64
	cpuTime     time.Duration
	// busy reports whether clients need the node.
	busy func() bool
}

// read has a process read a layer, with at most room bytes of temporary files. It returns the compressed list, and the CPU time.
func (c child) read(ctx context.Context, layer io.Reader, room uint64) (packed []byte, cpu time.Duration, err error) {
	if err := os.RemoveAll(c.dir); err != nil {
		return nil, 0, err
	}
	defer func() { _ = os.RemoveAll(c.dir) }() // The next read tries again, and reports a failure.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	cmd := exec.CommandContext(ctx, c.program[0], c.program[1:]...)
	cmd.Args = append(cmd.Args, c.dir, strconv.FormatUint(min(room, 1<<62), 10), strconv.FormatInt(c.memoryBytes, 10), strconv.Itoa(int(c.cpuTime.Seconds())))
	cmd.Env = []string{"GOMAXPROCS=1"} // The node's own may have secrets.
	// The child must not outlive a node that is killed. Go ends no thread that is locked like this.
	cmd.SysProcAttr = endingWithThread()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	out, complaint := &head{limit: maxListBytes}, &head{limit: maxComplaintBytes}
	cmd.Stdout, cmd.Stderr = out, complaint
	pipe, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, 0, fmt.Errorf("start the reader: %w", err)
	}
	feedErr := c.feed(ctx, pipe, layer)
	if feedErr != nil {
		cancel() // It would take the layer for a damaged one.
	}
	_ = pipe.Close() // The child may have ended.
	err = cmd.Wait()
	if state := cmd.ProcessState; state != nil {
		cpu = state.UserTime() + state.SystemTime()
	}
	switch {
	case feedErr != nil:
		return nil, cpu, feedErr
	case err != nil:
		return nil, cpu, c.explain(err, cpu, complaint.kept.String())
	case out.cut:
		return nil, cpu, errListTooLarge
	}
	return out.kept.Bytes(), cpu, nil
}

var errListTooLarge = hopeless(fmt.Sprintf("its list of packages has more than %d MiB", maxListBytes>>20))

// feed copies a layer into the pipe until either ends. A write takes as long as the child needs for the bytes before it, so pauses in
// proportion to that leave it a fixed share of the time.
func (c child) feed(ctx context.Context, pipe io.Writer, layer io.Reader) error {
	buffer := make([]byte, feedBytes)
	for {
		began := time.Now()
		n, readErr := layer.Read(buffer)
		if _, err := pipe.Write(buffer[:n]); err != nil || errors.Is(readErr, io.EOF) {
			return nil //nolint:nilerr // A child that reads no more says why.
		}
		if readErr != nil {
			return fmt.Errorf("read its shards: %w", readErr)
		}
		if c.busy() {
			if err := loop.Sleep(ctx, min(yieldFactor*time.Since(began), maxYield)); err != nil {
				return err
			}
		}
	}
}

// explain says why a child has failed.
func (c child) explain(err error, cpu time.Duration, complaint string) error {
	var exit *exec.ExitError
	crashed := errors.As(err, &exit) && exit.ExitCode() == crashStatus
	first, _, _ := strings.Cut(complaint, "\n")
	switch {
	case crashed && (strings.Contains(complaint, "out of memory") || strings.Contains(complaint, "cannot allocate memory")):
		return hopeless(fmt.Sprintf("reading it takes more than %d MiB of memory", c.memoryBytes>>20))
	case crashed:
		return hopeless("the reader has crashed: " + first)
	case cpu >= c.cpuTime-max(c.cpuTime/10, 500*time.Millisecond): // The kernel enforces the limit by samples, which err on a busy machine.
		return hopeless(fmt.Sprintf("reading it takes more than %s of CPU time", c.cpuTime))
	case first != "":
		return errors.New(strings.TrimPrefix(first, "atoll: "))
	}
	return fmt.Errorf("the reader has ended: %w", err)
}

// head keeps the first bytes that are written to it.
type head struct {
	kept  bytes.Buffer
	limit int
	cut   bool
}

func (h *head) Write(p []byte) (int, error) {
	room := h.limit - h.kept.Len()
	h.cut = h.cut || len(p) > room
	h.kept.Write(p[:min(len(p), room)])
	return len(p), nil
}
