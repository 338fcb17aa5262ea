package systemtest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// capMemory restarts each node in a cgroup of its own, and checks that the node has found its limit.
func (c *devCluster) capMemory(bytes int) {
	needtest.Root(c.t)
	for _, n := range c.file().Nodes {
		c.kill(n.ID)
		c.startByHand(n.ID, c.cappingWrapper(bytes)...)
		c.t.Cleanup(func() { c.kill(n.ID) })
		c.waitBack(n.ID)
		if limit := metricAt(c.t, n.Operations, "go_gc_gomemlimit_bytes"); limit <= 0 || limit >= float64(bytes) {
			c.t.Fatalf("under a cap of %d bytes, node %s limits its heap to %g", bytes, n.ID, limit)
		}
	}
}

// cappingWrapper returns a command that runs its arguments under a memory limit, without swap. With cgroups of version 1, it makes one
// below that of the test. With version 2, a cgroup that has processes can't limit others below it, so the new one is at the top.
func (c *devCluster) cappingWrapper(bytes int) []string {
	own := filetest.Read(c.t, "/proc/self/cgroup")
	parent, limit, swap := "/sys/fs/cgroup", "memory.max", "memory.swap.max"
	if _, path, isVersion1 := strings.Cut(own, ":memory:"); isVersion1 {
		path, _, _ = strings.Cut(path, "\n")
		parent, limit, swap = filepath.Join(parent, "memory", path), "memory.limit_in_bytes", "memory.swappiness"
	}
	group, err := os.MkdirTemp(parent, "atoll-test-")
	if err != nil {
		needtest.Missing(c.t, "a cgroup: "+err.Error())
	}
	c.t.Cleanup(func() {
		proctest.Eventually(c.t, proctest.ReadyTimeout, "the cgroup is empty", func() bool { return os.Remove(group) == nil })
	})
	if _, err := os.Stat(filepath.Join(group, limit)); err != nil {
		needtest.Missing(c.t, "cgroups can't limit memory: in a container, prepare them as .github/workflows/ci.yml does")
	}
	filetest.Write(c.t, filepath.Join(group, limit), strconv.Itoa(bytes))
	filetest.Write(c.t, filepath.Join(group, swap), "0")
	return []string{"sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, group}
}

// peakMemory returns the most resident memory that any node has had, with the pages of its program. It fails if a node has ended.
func (c *devCluster) peakMemory() (peak int) {
	for _, n := range c.file().Nodes {
		status, readErr := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID))
		_, line, _ := strings.Cut(string(status), "VmHWM:")
		var kibibytes int
		if _, err := fmt.Sscan(line, &kibibytes); err != nil {
			c.t.Errorf("node %s has ended: %v", n.ID, errors.Join(readErr, err))
		}
		peak = max(peak, kibibytes<<10)
	}
	return peak
}
