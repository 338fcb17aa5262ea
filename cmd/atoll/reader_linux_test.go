package main

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/serve"
	"github.com/atollregistry/atoll/consensus/util/waittest"
)

// A goroutine may run on any thread, so one that kept its priority would compete with the node.
func TestAllThreadsOfAScanGiveWay(t *testing.T) {
	const lowest, steps = 1, 10 // The system call returns 20 less the niceness.
	own, err := syscall.Getpriority(syscall.PRIO_PROCESS, 0)
	if err != nil || own == lowest {
		t.Skipf("no priority is below this test's: %v", err)
	}
	child := exec.CommandContext(t.Context(), "/proc/self/exe", serve.ReadLayerCommand, t.TempDir(), strconv.Itoa(1<<46), "600")
	layers, err := child.StdinPipe()
	if err == nil {
		err = child.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = layers.Close(), child.Wait() }()
	_, _, errno := syscall.AllThreadsSyscall(syscall.SYS_GETPID, 0, 0, 0)
	hasCgo := errno == syscall.ENOTSUP
	waittest.ForNil(t, time.Minute, "a low priority", func() error {
		threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", child.Process.Pid))
		if err != nil || len(threads) < 2 {
			return fmt.Errorf("the process has %d threads: %w", len(threads), err)
		}
		for _, thread := range threads {
			id, _ := strconv.Atoi(thread.Name())
			if hasCgo && id != child.Process.Pid { // Such a build may miss a thread that is just being created.
				continue
			}
			if priority, _ := syscall.Getpriority(syscall.PRIO_PROCESS, id); priority != max(own-steps, lowest) {
				return fmt.Errorf("thread %d has the priority %d, and the node %d", id, priority, own)
			}
		}
		return nil
	})
}
