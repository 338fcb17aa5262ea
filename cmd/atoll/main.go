// Command atoll is a replicated container registry: serve runs a node, dev a whole cluster on this machine, and the other
// commands look after it.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	_ "golang.org/x/crypto/x509roots/fallback" // Public authorities for systems without any, such as an image with this program alone.

	"github.com/atollregistry/atoll/cmd/atoll/cluster"
	"github.com/atollregistry/atoll/cmd/atoll/serve/systemd"
	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/node"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/cluster/membership"
	"github.com/atollregistry/atoll/node/edge"
	"github.com/atollregistry/atoll/node/recovery/lineage"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// A second signal ends the process at once.
	context.AfterFunc(ctx, stop)
	if err := runProcess(ctx, os.Args[1:]); err != nil {
		_ = new(outside.Resource).Do(func() error { return printError(err) }) // If nobody reads it, the process must end all the same.
		os.Exit(exitCode(err))
	}
}

func printError(failure error) error {
	for line := range strings.SplitSeq(audit.WithoutSecrets(failure.Error()), "\n") {
		if _, err := fmt.Fprintln(systemd.WithPriorities(os.Stderr), "atoll:", line); err != nil {
			return err
		}
	}
	return nil
}

const (
	exitFailed = 1
	// exitUnreadable is for 'atoll status --check' when blobs are unreadable, or no node answers.
	exitUnreadable = 2
	// exitRemoved is for a node that was removed from its cluster, whose cluster was recovered without it, that is a copy
	// of a running node, or that has writes which its cluster has lost. Service managers should not start it again.
	// The same holds for an edge that its cluster refuses.
	exitRemoved = 3
)

func exitCode(err error) int {
	if errors.Is(err, identity.ErrRemoved) || errors.Is(err, lineage.ErrSuperseded) ||
		errors.Is(err, membership.ErrCopy) || node.HasLostWrites(err) || errors.Is(err, edge.ErrRefused) {
		return exitRemoved
	}
	if errors.Is(err, cluster.ErrUnreadable) || errors.Is(err, cluster.ErrUnanswered) {
		return exitUnreadable
	}
	return exitFailed
}

// run is the program without the process around it.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	root := newRootCommand()
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	return root.ExecuteContext(ctx)
}
