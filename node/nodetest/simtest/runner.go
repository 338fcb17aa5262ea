package simtest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// longRun is the number of seeds from which each kind of step must have been taken.
const longRun = 500

// runner runs seeds, each in a process of its own.
type runner struct {
	options
	out io.Writer

	mu sync.Mutex // guards the rest, and out
	// next is the first seed that has not begun.
	next       uint64
	total      report
	seeds      int
	cpu        time.Duration
	violations []result
}

// result is a report with its origin.
type result struct {
	order
	report
	cpu time.Duration
}

// run returns whether all invariants have held. When ctx ends, the running seeds are dropped.
func (r *runner) run(ctx context.Context) bool {
	r.next = r.seed
	r.total = report{Taken: map[string]int{}, Routes: map[string]int{}}
	deadline := time.Now().Add(time.Duration(r.minutes * float64(time.Minute)))
	var workers sync.WaitGroup
	for range r.jobs {
		workers.Go(func() {
			for seed, more := r.take(deadline); more; seed, more = r.take(deadline) {
				got := r.simulate(ctx, order{Seed: seed, Steps: r.steps})
				if ctx.Err() != nil {
					_ = os.RemoveAll(got.Folder) // It is among the temporary files.
					return
				}
				r.add(got)
			}
		})
	}
	workers.Wait()
	if len(r.violations) > 0 && !r.keepGoing {
		r.explain(r.shrinkResult(ctx, r.violations[0]))
	}
	missing := r.neverTaken()
	if len(missing) > 0 {
		fmt.Fprintf(r.out, "These steps were never taken, these routes never succeeded, or these checks never applied: %s\n", strings.Join(missing, ", "))
	}
	fmt.Fprintf(r.out, "seeds: %d from %d, simulated hours: %.1f, operations: %d, faults: %d, their CPU minutes: %.1f, violations: %d\n",
		r.seeds, r.seed, r.total.Simulated.Hours(), r.total.Operations, r.total.Faults, r.cpu.Minutes(), len(r.violations))
	return len(r.violations) == 0 && len(missing) == 0 && ctx.Err() == nil
}

// take returns the next seed. The first one runs even without time.
func (r *runner) take(deadline time.Time) (seed uint64, more bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	begun := int(r.next - r.seed)
	switch {
	case len(r.violations) > 0 && !r.keepGoing:
		return 0, false
	case r.count > 0 && begun >= r.count, r.count == 0 && begun > 0 && time.Now().After(deadline):
		return 0, false
	}
	r.next++
	return r.next - 1, true
}

func (r *runner) add(got result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.seeds++
	r.cpu += got.cpu
	r.total.Simulated += got.Simulated
	r.total.Operations += got.Operations
	r.total.Faults += got.Faults
	for name, count := range got.Taken {
		r.total.Taken[name] += count
	}
	for id, count := range got.Routes {
		r.total.Routes[id] += count
	}
	if got.Violation != "" {
		r.violations = append(r.violations, got)
		fmt.Fprintf(r.out, "seed %d breaks invariant %d after %.1f CPU minutes (%s): %.600s\n", got.Seed, got.Invariant, r.cpu.Minutes(), got.Folder, got.Violation)
	} else if r.verbose {
		fmt.Fprintf(r.out, "seed %d holds: %s simulated in %s of CPU time (%s)\n", got.Seed, got.Simulated.Round(time.Second), got.cpu.Round(time.Second), got.Folder)
	}
}

// simulate runs one process. Its folder stays if it has found a violation.
func (r *runner) simulate(ctx context.Context, o order) result {
	got := result{order: o}
	err := r.runProcess(ctx, &got)
	if err != nil {
		got.Violation = err.Error()
	}
	if got.Violation == "" && !r.verbose {
		_ = os.RemoveAll(got.Folder) // It is among the temporary files.
	}
	return got
}

func (r *runner) runProcess(ctx context.Context, got *result) (err error) {
	if got.Folder, err = os.MkdirTemp("", fmt.Sprintf("atoll-seed-%d-", got.Seed)); err != nil {
		return err
	}
	output, err := os.Create(filepath.Join(got.Folder, outputFile))
	if err != nil {
		return err
	}
	defer output.Close()
	text, _ := json.Marshal(got.order) // It has only numbers and strings.
	cmd := exec.CommandContext(ctx, "/proc/self/exe", append([]string{"-test.run=^TestSeed$"}, r.passed...)...)
	// One processor for each process wastes the least, since all goroutines must wait before time passes.
	cmd.Env = append(os.Environ(), orderVariable+"="+string(text), "GOMAXPROCS=1", "GOGC=400")
	cmd.Args[0] = fmt.Sprint("simulation of seed ", got.Seed)
	cmd.Stdout = output
	cmd.Stderr = output
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Setpgid: true, Pdeathsig: syscall.SIGKILL, // Only the runner gets Ctrl-C, and no seed outlives it.
		Cloneflags: syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET, Unshareflags: syscall.CLONE_NEWNS,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start a process with namespaces of its own: %w: allow user namespaces, or run this as root", err)
	}
	ended := cmd.Wait()
	got.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	content, err := os.ReadFile(filepath.Join(got.Folder, reportFile))
	if err == nil && ended == nil {
		return json.Unmarshal(content, &got.report)
	}
	said, _ := os.ReadFile(output.Name()) // The error says enough without it.
	if strings.Contains(string(said), "\ngoroutine ") {
		got.Invariant = nodesAgree
	}
	return fmt.Errorf("the process has failed (%w): %.1500s", errors.Join(ended, err), said)
}

func joined[T any](items []T) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(items), "[]"), " ", ",")
}

// neverTaken returns the kinds, routes and checks that a long run has not come to.
func (r *runner) neverTaken() []string {
	if r.seeds < longRun {
		return nil
	}
	missing := map[string]bool{}
	for _, check := range rareChecks {
		missing[check] = r.total.Taken[check] == 0
	}
	for _, k := range allKinds() {
		missing[k.name] = r.total.Taken[k.name] == 0
		for _, id := range k.routes {
			missing[id] = r.total.Routes[id] == 0
		}
	}
	return those(slices.Sorted(maps.Keys(missing)), func(name string) bool { return missing[name] })
}
