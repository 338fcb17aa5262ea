package simtest

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"runtime/pprof"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"
)

const (
	// orderVariable gives a process its order, as JSON.
	orderVariable = "ATOLL_SIMULATION"
	// A process that uses less than idleCPUTime in lookEvery of the real clock only waits.
	lookEvery, idleCPUTime = 30 * time.Second, 10 * time.Millisecond
)

// The files that a process leaves in its folder.
const (
	reportFile = "report.json"
	traceFile  = "steps.txt"
	logFile    = "nodes.log"
	outputFile = "output.txt"
)

// order says what one process simulates.
type order struct {
	Seed uint64
	// Steps, if not nil, are the only ones to take.
	Steps []int
	// Sabotage names a way to break the nodes, for the simulation's own test.
	Sabotage string
	Folder   string
}

// simulate runs an order in a process that has namespaces of its own for mounts and the network. Nodes leave goroutines behind that
// never end, so it returns as soon as there is a report, and the process must then exit.
func simulate(t *testing.T, o order) error {
	disks := filepath.Join(o.Folder, "disks")
	if err := os.MkdirAll(disks, 0o700); err != nil {
		return err
	}
	if err := unix.Mount("tmpfs", disks, "tmpfs", 0, ""); err != nil {
		return fmt.Errorf("mount a file system in memory: %w", err)
	}
	t.Setenv("TMPDIR", disks)
	trace, err := os.Create(filepath.Join(o.Folder, traceFile))
	if err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(o.Folder, logFile))
	if err != nil {
		return err
	}
	zerolog.TimeFieldFormat = "15:04:05.000"
	w := &world{trace: trace, log: log, options: sabotages[o.Sabotage].options()}
	content, err := json.Marshal(runInBubble(t, w, o))
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(o.Folder, reportFile), content, 0o600)
}

// runInBubble prints all goroutines after a violation.
func runInBubble(t *testing.T, w *world, o order) report {
	reports := make(chan report)
	w.finish = func(r report) {
		reports <- r
		reports <- r // Nobody takes this one, which stops the clock.
	}
	var seconds atomic.Int64
	today := time.Now()
	go synctest.Test(t, func(*testing.T) {
		time.Sleep(time.Until(today)) // A bubble begins in 2000, long before the times that files get.
		go func() {
			for range time.Tick(time.Second) {
				seconds.Add(1)
			}
		}()
		w.run(o.Seed, o.Steps)
	})
	r := awaitReport(reports, &seconds)
	if r.Violation != "" {
		_ = pprof.Lookup("goroutine").WriteTo(os.Stderr, 2) // The report says enough without it.
	}
	return r
}

// awaitReport watches the virtual clock from outside, since a goroutine that waits for a mutex or never waits stops it. It goes by
// the process's CPU time, so that a busy machine is no such fault.
func awaitReport(reports <-chan report, seconds *atomic.Int64) report {
	var spent time.Duration // on the present virtual second
	for {
		seen, before := seconds.Load(), cpuTime()
		select {
		case r := <-reports:
			return r
		case <-time.After(lookEvery):
		}
		used := cpuTime() - before
		if spent += used; seconds.Load() != seen {
			spent = 0
		} else if used < idleCPUTime || spent > time.Minute {
			return report{Violation: "virtual time stands still: look in " + outputFile + " for a goroutine that is not marked durable"}
		}
	}
}

func cpuTime() time.Duration {
	var used unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &used) // Linux has this clock.
	return time.Duration(used.Nano())
}
