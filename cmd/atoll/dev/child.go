package dev

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/config"
)

// pipeDelay is how long to wait for the rest of a dead child's output.
const pipeDelay = 5 * time.Second

// child is a node's process that dev has started.
type child struct {
	pid int
	// ended is closed when the process is gone; then outcome says how.
	ended   chan struct{}
	outcome string
	cmd     *exec.Cmd
}

func (c *child) id() int { return c.pid }

func (c *child) running() (yes bool, outcome string) {
	select {
	case <-c.ended:
		return false, c.outcome
	default:
		return true, ""
	}
}

func (c *child) stop(ctx context.Context) error {
	fault := c.signal(syscall.SIGTERM)
	select {
	case <-c.ended:
		return fault
	case <-ctx.Done():
	}
	// This loses nothing that was acknowledged.
	fault = errors.Join(fault, c.signal(syscall.SIGKILL))
	<-c.ended
	return fault
}

func (c *child) release() {}

// signal sends a signal unless the process has ended.
func (c *child) signal(signal syscall.Signal) error {
	if err := c.cmd.Process.Signal(signal); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("signal process %d: %w", c.pid, err)
	}
	return nil
}

// childSpec describes a process to start.
type childSpec struct {
	argv []string
	log  *nodeLog
}

// startChildren starts processes that end with this one, even by kill -9. The kernel ties them to the thread that started them
// (PR_SET_PDEATHSIG in prctl(2)), so that one thread starts all and lives until release. On an error, those already running
// are killed.
func startChildren(specs []childSpec) (children []*child, release func(), err error) {
	started, released := make(chan struct{}), make(chan struct{})
	go func() { // ends with release
		runtime.LockOSThread()
		for _, spec := range specs {
			var c *child
			if c, err = startChild(spec); err != nil {
				break
			}
			children = append(children, c)
		}
		close(started)
		<-released
		// The thread ends with the goroutine, since it stays locked.
	}()
	<-started
	release = func() { close(released) }
	if err != nil {
		for _, c := range children {
			err = errors.Join(err, c.signal(syscall.SIGKILL))
			<-c.ended
		}
		release()
		return nil, nil, err
	}
	return children, release, nil
}

func startChild(spec childSpec) (*child, error) {
	cmd := exec.Command(spec.argv[0], spec.argv[1:]...)
	// All settings are in argv, so that it alone starts the node again.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, config.VariablePrefix) })
	cmd.Stdout, cmd.Stderr = spec.log, spec.log
	cmd.WaitDelay = pipeDelay
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Pdeathsig: syscall.SIGKILL,
		// In a process group of its own, the node does not receive Ctrl-C, and dev can stop all in order.
		Setpgid: true,
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", strings.Join(spec.argv, " "), err)
	}
	c := &child{pid: cmd.Process.Pid, ended: make(chan struct{}), cmd: cmd}
	go func() { // ends with the process
		err := cmd.Wait()
		c.outcome = "exit status 0"
		if err != nil {
			c.outcome = err.Error()
		}
		if err := spec.log.Close(); err != nil {
			c.outcome += "; close log: " + err.Error()
		}
		close(c.ended)
	}()
	return c, nil
}

// shellLine quotes a command for a shell.
func shellLine(argv []string) string {
	var words []string
	for _, word := range argv {
		if strings.ContainsAny(word, " \t\n'\"\\$&;|<>()*?[]{}~#!`") {
			word = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}

// programName is the command that runs this program.
func programName(executable string) string {
	if ranByGo(executable) {
		return "go run ./cmd/atoll"
	}
	return filepath.Base(executable)
}

// ranByGo reports whether a program is a temporary binary of go run.
func ranByGo(executable string) bool {
	return strings.Contains(executable, string(filepath.Separator)+"go-build")
}
