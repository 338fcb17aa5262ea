package edges

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/serve/systemd"
	"github.com/atollregistry/atoll/consensus/util/linux"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node/edge"
	"github.com/atollregistry/atoll/node/settings"
)

// variablePrefix begins the name of the variable that stands in for a flag of 'atoll edge serve'.
const variablePrefix = "ATOLL_EDGE_"

// garbagePercent is GOGC unless that is set. Moving bytes makes little garbage, and most of a large edge's heap is the index of
// its cache, which would otherwise count twice.
const garbagePercent = 25

type serveFlags struct {
	edge.Config
	size, level string
}

func newServeCommand() *cobra.Command {
	var f serveFlags
	cmd := &cobra.Command{
		Use: "serve", Short: "Run an edge", Args: cobra.NoArgs,
		Long: `Run an edge until it is interrupted. It enrols with the token at its first start, and again if its
folder is deleted. Each flag can also be given as a variable, such as ATOLL_EDGE_TOKEN_FILE.
It follows its CA, certificate and key when their files are replaced, and at once on SIGHUP.
The exit status is 3 if the edge was removed, or its token is refused.`,
		Example: "  atoll edge serve --join https://registry.example.net --token-file edge.token --data /var/cache/atoll --zone site1/rack7",
		RunE:    func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	flags := cmd.Flags()
	flags.StringSliceVar(&f.Join, "join", nil, "the registry's `URL`, or those of its nodes")
	flags.StringVar(&f.TokenFile, "token-file", "", "the `file` with a token from 'atoll edge token'")
	flags.StringVar(&f.Data, "data", "", "the `folder` for the cache")
	flags.StringVar(&f.size, "max-size", "20GiB", "the `size` that blobs may take in the folder")
	flags.StringVar(&f.Listen, "listen", "127.0.0.1:5000", "the `address` from which clients pull")
	flags.StringVar(&f.Name, "name", "", "a `name` that no other edge of the group has (default the host's name)")
	flags.StringVar(&f.Zone, "zone", "", "the `place` of this host, like site1/rack7; \"\" for none")
	flags.StringVar(&f.Platform, "platform", "", "the `platform` for which images are warmed (default this host's)")
	flags.StringVar(&f.CAFile, "ca-file", "", "the `file` with the CA of the registry's certificate (default the system's)")
	flags.BoolVar(&f.PlainHTTP, "plain-http", false, "allow an http:// URL of another machine, which sends tokens in clear text")
	flags.StringVar(&f.TLSCert, "tls-cert", "", "the `file` with a certificate for clients")
	flags.StringVar(&f.TLSKey, "tls-key", "", "the `file` with the key of that certificate")
	flags.StringVar(&f.PeerListen, "peer-listen", ":5300", "the `address` on which it feeds other edges, or off")
	flags.StringVar(&f.PeerAddress, "peer-address", "", "the `address` by which other edges reach that (default this host's towards the cluster)")
	flags.StringVar(&f.MetricsListen, "metrics-listen", "", "an `address` for /metrics, /livez and /readyz; \"\" for none")
	flags.Var(input.NewDurationFlag(&f.ShutdownTimeout, edge.DefaultShutdownTimeout), "shutdown-timeout", "time for running pulls to finish when the edge stops")
	flags.StringVar(&f.level, "log-level", "info", "the lowest `level` that is logged: debug, info, warn or error")
	return cmd
}

func (f *serveFlags) run(cmd *cobra.Command) error {
	if runtime.GOOS != "linux" {
		return fmt.Errorf("%w: run 'atoll edge serve' on a Linux machine or in a container", linux.ErrNeeded)
	}
	if err := readVariables(cmd.Flags()); err != nil {
		return err
	}
	size, err := input.ParseBytes(f.size)
	if err != nil || size < 0 {
		return fmt.Errorf("--max-size %q is no size: write one like 200GiB", f.size)
	}
	if !slices.Contains([]string{"debug", "info", "warn", "error"}, f.level) {
		return fmt.Errorf("--log-level %q is unknown: choose debug, info, warn or error", f.level)
	}
	if f.ShutdownTimeout <= 0 {
		return errors.New("--shutdown-timeout is too short: give a time like 1s or 5m")
	}
	if f.PeerListen == "off" {
		f.PeerListen = ""
	}
	log, queue := cli.NewServerLogger(settings.LogConfig{Level: f.level}, systemd.WithPriorities(cmd.ErrOrStderr()))
	defer queue.Flush()
	f.MaxBytes, f.Log = uint64(size), log
	f.Listening = func(net.Addr) {
		if _, err := daemon.SdNotify(false, daemon.SdNotifyReady); err != nil {
			f.Log.Warn().Err(err).Msg("systemd can't be told that the edge is ready")
		}
	}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(garbagePercent)
	}
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)
	f.Reload = hangups
	defer loop.Start(context.WithoutCancel(cmd.Context()), feedWatchdog)() // Also while the last pulls finish.
	return edge.Run(cmd.Context(), f.Config)
}

// readVariables sets the flags that were not given from the environment. An empty variable counts as unset.
func readVariables(flags *pflag.FlagSet) (mistakes error) {
	flags.VisitAll(func(flag *pflag.Flag) {
		name := variablePrefix + strings.ToUpper(strings.ReplaceAll(flag.Name, "-", "_"))
		if value := os.Getenv(name); value != "" && !flag.Changed {
			plain, err := input.Plain(value)
			if err == nil {
				err = flag.Value.Set(plain)
			}
			if err != nil {
				mistakes = errors.Join(mistakes, fmt.Errorf("%s: %w", name, err))
			}
		}
	})
	return mistakes
}
