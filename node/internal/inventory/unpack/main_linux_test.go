package unpack

import (
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"testing"
)

// A goroutine may run on any thread, so one that kept its priority would compete with the node.
func TestAllThreadsGiveWay(t *testing.T) {
	const childVariable = "ATOLL_TEST_LOWERS_PRIORITY"
	if os.Getenv(childVariable) == "" {
		child := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), childVariable+"=1")
		if output, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, output)
		}
		return
	}
	const highestNiceness = 19
	want := min(nicenessOf(t, os.Getpid())+niceness, highestNiceness)
	LowerPriority()
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil || len(threads) < 2 {
		t.Fatalf("the process has %d threads: %v", len(threads), err)
	}
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		if got := nicenessOf(t, id); got != want {
			t.Errorf("thread %d has the niceness %d, want %d", id, got, want)
		}
	}
}

func nicenessOf(t *testing.T, thread int) int {
	t.Helper()
	priority, err := syscall.Getpriority(syscall.PRIO_PROCESS, thread)
	if err != nil {
		t.Fatal(err)
	}
	return 20 - priority
}
