package serve

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/config"
	"github.com/atollregistry/atoll/consensus/util/loop"
)

const (
	// probeTimeout bounds one probe, and maxProbeAnswer what is read of its answer.
	probeTimeout   = 3 * time.Second
	maxProbeAnswer = 256
	// probeInterval is the pause between two probes of --wait.
	probeInterval = 250 * time.Millisecond
)

var probePaths = map[string]string{"ready": "/readyz", "read": "/readyz/read", "live": "/livez"}

// NewHealthCommand returns the command 'atoll node health'.
func NewHealthCommand() *cobra.Command {
	var kind string
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check that the node on this machine serves, for containers and scripts",
		Long: `Ask the operations port of the node on this machine, as a balancer does. The exit
status is 0 if the node passes, and otherwise 1. For the whole cluster, use
'atoll status --check'.

  ready   it can serve everything
  read    it can serve pulls by digest, which need no quorum
  live    its process answers`,
		Example: "  atoll node health --wait 2m",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if probePaths[kind] == "" {
				return fmt.Errorf("--probe: %q is not ready, read or live", kind)
			}
			if err := takeFile(cmd, nil); err != nil {
				return err
			}
			cfg, err := config.Load(cmd.Flags(), os.Environ())
			if err != nil { // The node runs on with its old settings, and must not count as sick for that.
				fmt.Fprintln(cmd.ErrOrStderr(), "atoll: the settings have errors, so the port may be another: run 'atoll config check'")
			}
			if err := AwaitProbe(cmd.Context(), cfg.Operations.Listen, probePaths[kind], wait); err != nil {
				return err
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), "ok")
			return err
		},
	}
	cmd.Flags().StringVar(&kind, "probe", "ready", "`WHAT` to check: ready, read or live")
	cmd.Flags().DurationVar(&wait, "wait", 0, "how long to wait for the node to pass")
	cmd.Flags().String(config.FlagName, "", "the node's configuration `FILE`, for its port (environment: "+config.Variable+")")
	cmd.Flags().String("operations-listen", "", "`ADDRESS` of the port (default: as in the environment or the file, or 127.0.0.1:5200)")
	return cmd
}

// AwaitProbe asks the operations port at an address until the probe at a path passes, or the time is over.
func AwaitProbe(ctx context.Context, address, path string, wait time.Duration) error {
	for deadline := time.Now().Add(wait); ; {
		err := probe(ctx, address, path)
		if err == nil || time.Until(deadline) <= 0 {
			return err
		}
		if loop.Sleep(ctx, probeInterval) != nil {
			return err
		}
	}
}

// probe asks at a listen address. One without a host, or for all hosts, leads to this machine.
func probe(ctx context.Context, address, path string) error {
	target := url.URL{Scheme: "http", Host: address, Path: path}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target.String(), nil)
	if err != nil {
		return fmt.Errorf("operations.listen: %q is not HOST:PORT", address)
	}
	client := http.Client{Timeout: probeTimeout, Transport: &http.Transport{DisableKeepAlives: true}} // by no proxy
	answer, err := client.Do(request)
	if err != nil {
		return fmt.Errorf("no node answers at %s: start it, or name its port with --config or --operations-listen (%w)", address, err)
	}
	defer answer.Body.Close()
	why, _ := io.ReadAll(io.LimitReader(answer.Body, maxProbeAnswer)) // the status decides
	switch answer.StatusCode {
	case http.StatusOK:
		return nil
	case http.StatusServiceUnavailable:
		return fmt.Errorf("the node is not ready: %q: see its log, and 'atoll status'", strings.TrimSpace(string(why)))
	default:
		return fmt.Errorf("%s answers %d, so it is not an operations port: name that with --config or --operations-listen", address, answer.StatusCode)
	}
}
