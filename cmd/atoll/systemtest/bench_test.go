package systemtest

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/cmd/bench"
)

// Every workload runs against a node, and everything that is pulled is what was pushed.
func TestBenchAtoll(t *testing.T) {
	besideOthers(t)
	c := startDev(t, t.TempDir(), "--nodes=1", "--set=registry.redirect=always")
	n := c.node("n1")
	for _, w := range bench.Workloads() {
		args := []string{
			program(t, "atoll"), "cluster", "bench", w.Name, "--url=" + n.Registry, "--url=http://" + c.host(""),
			fmt.Sprint("--pids=", n.PID), "--json",
			"--size=64KiB", "--chunk=4KiB", "--blobs=2", "--tags=5", "--count=20", "--duration=5m", "--warm-up=0s",
		}
		if strings.HasPrefix(w.Name, "pull") {
			args = append(args, "--verify")
		}
		out, err := tryCommand(t, args...)
		if err != nil {
			t.Errorf("%s: %v: %s", w.Name, err, out)
			continue
		}
		var report bench.Report
		if err := json.Unmarshal([]byte(out), &report); err != nil {
			t.Fatalf("%s: %v: %s", w.Name, err, out)
		}
		if turn := report.Registries[0].Turns[0]; turn.Operations != 20 || turn.Servers == nil || turn.Servers.PeakBytes == 0 {
			t.Errorf("%s: %+v", w.Name, turn)
		}
	}
}
