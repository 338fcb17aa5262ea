// Command performance measures atoll against what else serves the same bytes on this machine,
// and writes docs/performance.md, which says what the figures mean.
//
// It starts all servers itself, with TLS: atoll's nodes, and as its peers distribution and zot. Each row of the table (rows.go)
// has servers of its own on empty folders (setup.go). They take turns (compare.go) at a workload of cmd/bench, or at serving
// containerd, with a cap on their CPU time (cost.go). Trials (trial.go) have no peers: they limit disks, time gates, or kill nodes.
// Strain rows (strain.go) count what fails while links are full or a node half works.
//
// With "scale" as its first argument, it measures one cluster that grows to many images (scale.go).
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"syscall"
)

// errFailures ends a run that has measured everything, with the exit status failuresStatus.
var errFailures = errors.New("a count of failures is not 0: see the lines with \"not met\"")

const failuresStatus = 3

func main() {
	// Servers are tied to the thread that starts them (see startProcess): this one, for good.
	runtime.LockOSThread()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// A second signal ends this process at once, and the kernel ends the servers.
	context.AfterFunc(ctx, stop)
	if err := run(ctx, os.Args[1:]); err != nil && !errors.Is(err, flag.ErrHelp) {
		for line := range strings.SplitSeq(err.Error(), "\n") {
			fmt.Fprintln(os.Stderr, "performance:", line)
		}
		if errors.Is(err, errFailures) {
			os.Exit(failuresStatus)
		}
		os.Exit(1)
	}
}

// run does what the command line asks for. A target that is not met is a result, not an error, unless it is binding.
func run(ctx context.Context, args []string) error {
	if len(args) > 0 && args[0] == "scale" {
		return runScale(ctx, args[1:], os.Stdout)
	}
	o, err := parseOptions(args)
	if err != nil {
		return err
	}
	l, err := newLab(ctx, o)
	if err != nil {
		return err
	}
	err = errors.Join(l.measureAll(ctx), l.close())
	if err != nil || !o.write {
		return err
	}
	return l.writeDocs()
}
