package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// stopTimeout is how long a server may take to stop before it is killed.
	stopTimeout = 30 * time.Second
	// maxLogTail is how much of its log is told when a server fails, in bytes.
	maxLogTail = 1000
)

// process is one that this program has started.
type process struct {
	cmd *exec.Cmd
	// log is the file with all that it prints.
	log string
	// ended is closed when it is gone.
	ended chan struct{}
}

// startProcess starts a server that ends with this program, however that ends: the kernel
// stops it when the calling thread has gone (PR_SET_PDEATHSIG in prctl(2)). It is the main
// goroutine that calls, which keeps its thread. Ctrl-C does not reach the server, so that it is
// stopped in order. The caller must stop it.
func startProcess(log string, argv ...string) (*process, error) {
	return startWith(func(*exec.Cmd) {}, log, argv...)
}

// startWith is startProcess with a change to the command.
func startWith(change func(*exec.Cmd), log string, argv ...string) (*process, error) {
	out, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", argv[0], err)
	}
	defer out.Close() // the process has its own
	p := &process{cmd: exec.Command(argv[0], argv[1:]...), log: log, ended: make(chan struct{})}
	p.cmd.Stdout, p.cmd.Stderr = out, out
	p.cmd.Env = environment(os.Environ())
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM, Setpgid: true}
	change(p.cmd)
	if err := p.cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", argv[0], err)
	}
	go func() { // ends with the process, for which stop and kill wait
		defer close(p.ended)
		_ = p.cmd.Wait() // how it ended stays in cmd.ProcessState
	}()
	return p, nil
}

// environment is without the variables by which servers are configured, and without those of the Go runtime: what they
// are told is in their command lines and files alone, and the rest is as they come.
func environment(all []string) []string {
	prefixes := []string{"GODEBUG=", "GOGC=", "GOMEMLIMIT=", "GOMAXPROCS=", "ATOLL_", "REGISTRY_", "OTEL_"}
	kept := slices.DeleteFunc(all, func(entry string) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(entry, prefix) })
	})
	// Without this, distribution spends time on sending traces to a collector that is not there.
	return append(kept, "OTEL_TRACES_EXPORTER=none")
}

// runCommand runs a command to its end. An error has the last of what it printed.
func runCommand(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", cmd, err, bytes.TrimSpace(out[max(0, len(out)-maxLogTail):]))
	}
	return nil
}

func (p *process) pid() int { return p.cmd.Process.Pid }

func (p *process) hasEnded() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

// failure is an error with the end of the log if the process has ended, nil if it runs.
func (p *process) failure() error {
	if !p.hasEnded() {
		return nil
	}
	said, err := os.ReadFile(p.log)
	if err != nil {
		return fmt.Errorf("%s has ended (%s), and its log can't be read: %w", p.name(), p.cmd.ProcessState, err)
	}
	said = bytes.TrimSpace(said)
	return fmt.Errorf("%s has ended (%s): %s", p.name(), p.cmd.ProcessState, said[max(0, len(said)-maxLogTail):])
}

func (p *process) name() string { return filepath.Base(p.cmd.Path) }

// stop asks the process to end, kills it if it takes too long, and returns when it is gone.
func (p *process) stop() error {
	if err := p.signal(syscall.SIGTERM); err != nil {
		return err
	}
	select {
	case <-p.ended:
		return nil
	case <-time.After(stopTimeout):
		return errors.Join(fmt.Errorf("%s did not stop within %s, and was killed", p.name(), stopTimeout), p.kill())
	}
}

// kill ends the process at once, and returns when it is gone.
func (p *process) kill() error {
	if err := p.signal(syscall.SIGKILL); err != nil {
		return err
	}
	<-p.ended
	return nil
}

// signal sends one unless the process is gone.
func (p *process) signal(signal syscall.Signal) error {
	if err := p.cmd.Process.Signal(signal); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("signal %s, process %d: %w", p.name(), p.pid(), err)
	}
	return nil
}

// children are the ids of the processes that it has started itself.
func (p *process) children() (pids []int, err error) {
	lists, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", p.pid()))
	if err != nil {
		return nil, fmt.Errorf("find what %s has started: %w", p.name(), err)
	}
	var content []byte
	for _, path := range lists {
		if list, err := os.ReadFile(path); err == nil { // Otherwise the thread has ended.
			content = append(content, list...)
		}
	}
	for field := range strings.FieldsSeq(string(content)) {
		pid, err := strconv.Atoi(field)
		if err != nil {
			return nil, fmt.Errorf("find what %s has started: %w", p.name(), err)
		}
		pids = append(pids, pid)
	}
	return pids, nil
}

// cpuTime is what it has taken so far, exactly: the ticks in /proc are too coarse for an idle process.
func (p *process) cpuTime() (time.Duration, error) {
	var taken unix.Timespec
	clock := int32(^p.pid()<<3 | 2) // what clock_getcpuclockid(3) returns
	if err := unix.ClockGettime(clock, &taken); err != nil {
		return 0, errors.Join(fmt.Errorf("read the CPU time of %s: %w", p.name(), err), p.failure())
	}
	return time.Duration(taken.Nano()), nil
}

// ownBytes is its resident memory without mapped files, which the kernel can take back.
func (p *process) ownBytes() (int64, error) {
	text, err := procValue(fmt.Sprintf("/proc/%d/status", p.pid()), "RssAnon", "")
	if err != nil {
		return 0, errors.Join(err, p.failure())
	}
	kb, err := strconv.ParseInt(strings.TrimSuffix(text, " kB"), 10, 64)
	return kb * kib, err
}
