package inventory

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// childMemoryBytes and childCPUTime are the child's limits, which it sets itself. readTime bounds all, with waits.
	childMemoryBytes = 512 << 20
	childCPUTime     = 10 * time.Minute
	readTime         = time.Hour
	// childIdleTime is how long a child waits for another layer.
	childIdleTime = 10 * time.Second
	// crashStatus is that of a Go program that has ended with a panic or a fatal error.
	crashStatus = 2

	// feedBytes is how much goes into the pipe at once.
	feedBytes = 256 << 10
)

// hopeless is why a layer is not examined, if another try would end the same.
type hopeless string

func (h hopeless) Error() string { return string(h) }

var errListTooLarge = hopeless(fmt.Sprintf("its list of packages has more than %d MiB", maxListBytes>>20))

// errShards marks failures that are neither the layer's fault nor the child's.
var errShards = errors.New("read its shards")

// source is a layer that can be read more than once.
type source struct {
	size uint64
	open func() (io.ReadCloser, error)
}

// child keeps a process that reads one layer after the other. It is for one goroutine at a time, and must be ended.
type child struct {
	// program is the path of a program that calls unpack.Main, and the arguments that make it do so.
	program []string
	// dir is for temporary files. Whatever is there is removed.
	dir         string
	memoryBytes int64
	cpuTime     time.Duration
	// spareMemory is Reader.Memory.
	spareMemory func() int64
	// room returns how many bytes the temporary files may have.
	room func() uint64
	// count is told the bytes and the CPU time of each attempt.
	count func(size uint64, cpu time.Duration)

	// process is nil while none runs.
	process  *process
	lastRead time.Time
	// piece is what goes into the pipe next.
	piece bytes.Buffer
}

// read returns a layer's compressed list. Earlier layers have used up a part of a process's limits, so only the failure of a fresh
// one counts.
func (c *child) read(ctx context.Context, layer source) ([]byte, error) {
	used := c.process != nil
	packed, err := c.attempt(ctx, layer)
	if err != nil && used && c.process == nil && !errors.Is(err, errShards) {
		return c.attempt(ctx, layer)
	}
	return packed, err
}

// attempt gives a layer to the running process, or to a new one. A process that fails is ended.
func (c *child) attempt(ctx context.Context, layer source) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	content, err := layer.open()
	if err != nil {
		return nil, err
	}
	defer content.Close()
	if err := c.start(); err != nil {
		return nil, fmt.Errorf("start the reader: %w", err)
	}
	p := c.process
	before := p.cpu
	defer func() { c.count(layer.size, max(0, p.cpu-before)) }()
	stopWatching := context.AfterFunc(ctx, p.kill)
	defer stopWatching()
	if err := c.feed(content, layer.size); err != nil {
		c.end()
		return nil, err
	}
	packed, last, err := p.answer()
	c.lastRead = time.Now()
	if err != nil || last {
		c.end()
	}
	if err != nil && !errors.Is(err, errListTooLarge) {
		return nil, c.explain(p)
	}
	return packed, err
}

// start starts a process, unless one runs.
func (c *child) start() (err error) {
	if c.process != nil {
		return nil
	}
	if err := os.RemoveAll(c.dir); err != nil {
		return err
	}
	args := []string{c.dir, strconv.FormatInt(c.memoryLimit(), 10), strconv.Itoa(int(c.cpuTime.Seconds()))}
	c.process, err = startProcess(slices.Concat(c.program, args))
	return err
}

func (c *child) memoryLimit() int64 {
	if c.spareMemory == nil {
		return c.memoryBytes
	}
	return min(c.memoryBytes, cmp.Or(c.spareMemory(), c.memoryBytes))
}

// end ends the process, if one runs, and removes its files.
func (c *child) end() {
	if c.process == nil {
		return
	}
	c.process.end()
	c.process = nil
	c.piece = bytes.Buffer{}
	_ = os.RemoveAll(c.dir) // The next start tries again, and reports a failure.
}

func (c *child) endIfIdle(now time.Time) {
	if now.Sub(c.lastRead) >= childIdleTime {
		c.end()
	}
}

// feed copies a layer into the pipe until either ends.
func (c *child) feed(layer io.Reader, left uint64) error {
	c.piece.Reset()
	fmt.Fprintln(&c.piece, left, min(c.room(), 1<<62))
	for {
		n, err := io.CopyN(&c.piece, layer, int64(min(left, feedBytes)))
		if err != nil {
			return fmt.Errorf("%w: %w", errShards, err)
		}
		left -= uint64(n)
		if _, err := c.piece.WriteTo(c.process.layers); err != nil || left == 0 {
			return nil //nolint:nilerr // A child that reads no more says why.
		}
	}
}

// explain says why a process has ended without an answer.
func (c *child) explain(p *process) error {
	crashed := p.cmd.ProcessState.ExitCode() == crashStatus
	said := p.complaint.kept.String()
	first, _, _ := strings.Cut(said, "\n")
	switch {
	case crashed && (strings.Contains(said, "out of memory") || strings.Contains(said, "cannot allocate memory")):
		if limit := c.memoryLimit(); limit < c.memoryBytes { // Another node may have more.
			return fmt.Errorf("reading it takes more than the %d MiB that the node's memory limit leaves: raise that to 2 GiB", limit>>20)
		}
		return hopeless(fmt.Sprintf("reading it takes more than %d MiB of memory", c.memoryBytes>>20))
	// Go ends with the same status after SIGQUIT, or if the machine has no thread for it.
	case crashed && (strings.HasPrefix(first, "panic: ") || strings.HasPrefix(first, "runtime: goroutine stack exceeds")):
		return hopeless("the reader has crashed: " + first)
	case p.cpu >= c.cpuTime-max(c.cpuTime/10, 500*time.Millisecond): // The kernel enforces the limit by samples, which err on a busy machine.
		return hopeless(fmt.Sprintf("reading it takes more than %s of CPU time", c.cpuTime))
	case first != "":
		return errors.New(strings.TrimPrefix(first, "atoll: "))
	}
	return fmt.Errorf("the reader has ended: %s", p.cmd.ProcessState)
}
