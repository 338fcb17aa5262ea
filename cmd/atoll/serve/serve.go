// Package serve has the commands that take a node's settings: they run the node, check its configuration, or recover its
// cluster from its data.
package serve

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/config"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/serve/systemd"
	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/node"
)

// NewCommand returns the command 'atoll serve'.
func NewCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run a node",
		Long: `Run a node until SIGTERM or Ctrl-C.

Every setting is a key of a YAML file (registry.listen), an environment variable
(ATOLL_REGISTRY_LISTEN) and a flag (--registry-listen). Flags override variables, and
variables override the file. An unknown name is an error.

On SIGHUP the node reloads its certificates, password file and log level, and logs
which changed settings need a restart.`,
		Example: `  atoll serve --config /etc/atoll.yaml --bootstrap                     # the first node
  atoll serve --config /etc/atoll.yaml --token-file /etc/atoll.token   # another one, see 'atoll node token'
  atoll serve --witness --data /var/lib/atoll --join n1:5100 --token-file /etc/atoll.token   # one that only votes`,
		SuggestFor: []string{"start", "run"},
		Args:       serveArguments,
		RunE:       serve,
	}
	config.AddFlags(cmd.Flags())
	return cmd
}

// stopMargin is what a stop may take beside waiting for clients and for the disk.
const stopMargin = 15 * time.Second

// serve ends after a signal, whatever hangs. A node that is cut off loses nothing.
func serve(cmd *cobra.Command, _ []string) error {
	hangups := catchHangups()
	defer signal.Stop(hangups)
	var stopTime atomic.Int64
	done := make(chan error, 1)
	go func() { done <- runNode(cmd, hangups, &stopTime) }() // ends with the process
	select {
	case err := <-done:
		return err
	case <-cmd.Context().Done():
	}
	limit := max(time.Duration(stopTime.Load()), outside.Patience)
	select {
	case err := <-done:
		return err
	case <-time.After(limit):
		return fmt.Errorf("the node has not stopped within %s, and is cut off: check the disks and file servers that its settings name", limit)
	}
}

// runNode sets stopTime once there is a node to stop.
func runNode(cmd *cobra.Command, hangups <-chan os.Signal, stopTime *atomic.Int64) error {
	cfg, sources, err := config.LoadWithSources(cmd.Flags(), os.Environ())
	if err != nil {
		return err
	}
	if err := RunAsOwner(cmd, cfg.Home()); err != nil {
		return err
	}
	out := systemd.WithPriorities(cmd.ErrOrStderr())
	if cfg.Log.File != "" {
		// It stays open: after a fatal error, parts of the node log until the process ends.
		if out, err = openLogFile(cfg.Log.File, out); err != nil && !cfg.IsMember() {
			return err
		}
	}
	// New reports wrong log settings with all others.
	log, queue := cli.NewServerLogger(cfg.Log, out)
	defer queue.Flush()
	n, err := node.New(cfg, log, append(nodeOptions(cmd.Context()), node.WithLog(queue))...)
	if err != nil {
		return err
	}
	n.ShowSettings(config.Show(cfg, sources))
	paceGC()
	ctx, cancel := context.WithCancel(cmd.Context())
	defer cancel()
	limitHeap(ctx, log)
	service := systemd.NewService(n.Pulse, log)
	r := &reloader{node: n, flags: cmd.Flags(), running: cfg, sources: sources, service: service, log: log}
	go service.Run(ctx)    // ends with ctx
	go r.Run(ctx, hangups) // too
	stopTime.Store(int64(2*cfg.ShutdownTimeout + stopMargin))
	return n.Run(ctx)
}

// serveArguments accepts none, and explains the one that people try: the configuration file.
func serveArguments(cmd *cobra.Command, args []string) error {
	if len(args) == 1 && (strings.HasSuffix(args[0], ".yaml") || strings.HasSuffix(args[0], ".yml")) {
		return input.Advice("pass the configuration file with --config: atoll serve --config " + args[0])
	}
	return cobra.NoArgs(cmd, args)
}
