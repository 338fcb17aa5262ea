// Command jepsen runs a real cluster, injects faults while clients use it, and checks whether the replies are consistent. See
// README.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

// Exit codes. A run without a verdict is no pass.
const (
	exitValid   = 0
	exitInvalid = 1
	exitUnknown = 2
)

const usage = `usage: go run ./jepsen [flags]            test a cluster once, or for --soak
       go run ./jepsen matrix [flags]     test all workloads under each nemesis
       go run ./jepsen mutants [flags]    test programs with known bugs, all of which must be found
       go run ./jepsen standby [flags]    test a primary and its standby
       go run ./jepsen record FILE...     print verdict files as records, one line each
       go run ./jepsen table FILE...      print records as Markdown tables
       go run ./jepsen list               list workloads, nemeses and mutants

Exit code: 0 if no anomaly was found, 1 if one was, 2 if there is no verdict.

`

func main() {
	code, err := start(os.Args[1:])
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "jepsen:", err)
	}
	os.Exit(code)
}

// start does what the command line asks for.
func start(args []string) (code int, err error) {
	command := "run"
	if len(args) > 0 && args[0] != "" && args[0][0] != '-' {
		command, args = args[0], args[1:]
	}
	switch command {
	case "list":
		return exitValid, list(os.Stdout)
	case "record":
		return exitValid, printRecords(os.Stdout, args)
	case "table":
		return exitValid, table(os.Stdout, args)
	case "run", "matrix", "mutants", "standby":
	default:
		return exitUnknown, fmt.Errorf("unknown command %q\n%s", command, usage)
	}
	options, err := parse(command, args)
	if err != nil {
		return exitUnknown, err
	}
	// Mounts in a namespace of their own disappear with this process, however it ends.
	if again, code, err := inOwnMounts(options); again {
		return code, err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	switch command {
	case "matrix":
		return matrix(ctx, options)
	case "mutants":
		return mutants(ctx, options)
	case "standby":
		return twoSites(ctx, options)
	}
	if options.soak > 0 {
		return soak(ctx, options)
	}
	return single(ctx, options)
}
