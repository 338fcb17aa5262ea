package cluster

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/time/rate"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/consensus/util/flow"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/backups"
)

func newBackupNowCommand() *cobra.Command {
	var wait bool
	cmd := &cobra.Command{
		Use: "now", SuggestFor: []string{"run", "start", "trigger"}, Short: "Have the cluster make its scheduled backup now", Args: cobra.NoArgs,
		Long: `Have the nodes with the setting backup.to make their backup now, and wait for it. It has all
that was acknowledged before, and takes the place of no scheduled backup. The command fails
unless every place that has answered gets a good backup. Ending it does not stop the backup.`,
		Example: "  atoll backup now",
		RunE: func(cmd *cobra.Command, _ []string) error {
			before, err := cli.Run(cmd, backups.BackUpNow, api.None{})
			if err != nil {
				return err
			}
			if !wait {
				return cli.Printf(cmd, before, "the backup has begun: 'atoll status' shows when it is done\n")
			}
			after, err := awaitBackups(cmd, *before)
			if err != nil {
				return fmt.Errorf("the backup has begun, and 'atoll status' shows when it is done: %w", err)
			}
			return cli.Print(cmd, after, func(w io.Writer) error { return tellBackups(w, *before, after) })
		},
	}
	cmd.Flags().BoolVar(&wait, "wait", true, "wait until the backup is done")
	return cli.ForCluster(cmd)
}

// awaitBackups waits for the nodes that were asked, and for a while for one of them that does not answer.
func awaitBackups(cmd *cobra.Command, asked []backups.NodeBackups) ([]backups.NodeBackups, error) {
	fellSilent := func(n backups.NodeBackups) bool {
		return n.Error != "" && slices.ContainsFunc(asked, func(was backups.NodeBackups) bool { return was.Node == n.Node && was.Error == "" })
	}
	warning := rate.Sometimes{Interval: time.Minute}
	for patience := 15; ; {
		nodes, err := cli.Run(cmd, backups.ListBackups, api.None{})
		if err != nil {
			return nil, err
		}
		for _, n := range *nodes {
			if strings.HasPrefix(n.Fault, flow.ErrStandstill.Error()) {
				warning.Do(func() {
					fmt.Fprintf(cmd.ErrOrStderr(), "warning: still waiting for %s on %s: %s\n", n.Place, n.Node, n.Fault)
				})
			}
		}
		if !slices.ContainsFunc(*nodes, func(n backups.NodeBackups) bool { return n.Pending }) {
			if patience--; patience == 0 || !slices.ContainsFunc(*nodes, fellSilent) {
				return *nodes, nil
			}
		}
		if err := loop.Sleep(cmd.Context(), time.Second); err != nil {
			return nil, err
		}
	}
}

// tellBackups says for each node that was asked whether its place has a new backup, and fails if one has not.
func tellBackups(w io.Writer, before, after []backups.NodeBackups) (failures error) {
	for _, was := range before {
		var is backups.NodeBackups
		if at := slices.IndexFunc(after, func(n backups.NodeBackups) bool { return n.Node == was.Node }); at >= 0 {
			is = after[at]
		}
		switch {
		case was.Error != "":
			fmt.Fprintf(w, "%s was not asked: %s\n", was.Node, was.Error)
		case is.Fault != "":
			failures = errors.Join(failures, fmt.Errorf("the backup to %s has failed on %s: %s", was.Place, was.Node, is.Fault))
		case is.Last == nil || was.Last != nil && is.Last.Equal(*was.Last):
			failures = errors.Join(failures, fmt.Errorf("%s has stopped or was cut off before %s had a new backup: try again", was.Node, was.Place))
		default:
			fmt.Fprintf(w, "%s on %s has a good backup of %s\n", is.Place, is.Node, is.Last.Local().Format(time.DateTime))
		}
	}
	return failures
}
