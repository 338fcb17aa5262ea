package serve

import (
	"errors"
	"os"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/config"
	"github.com/atollregistry/atoll/node"
)

// errNotTheNodesSettings replaces the advice on single settings, which would have the operator set up a different node.
var errNotTheNodesSettings = errors.New("a rescue runs the node, so it needs all of the node's settings: give the node's --config FILE, " +
	"or the flags and environment of its 'atoll serve'; if you did, 'atoll config check' with the same says what is wrong")

// NewRescueCommand returns the command 'atoll node rescue'.
func NewRescueCommand() *cobra.Command {
	var discard bool
	cmd := &cobra.Command{
		Use:   "rescue",
		Short: "Bring back the pushes that only a stopped node still has",
		Long: `Bring back the images and tags that this node has acknowledged and its cluster has lost,
because other nodes were reset to snapshots. Such a node stops and names this command.

Run it on that node's machine, with the settings of 'atoll serve', while the other nodes
run. It sets the node's log and state aside, lets the node catch up, and pushes again what
is missing. Then start the node as usual.

A tag that was pushed or deleted since stays as it is; its lost image gets a tag that
begins with "rescued-". Lost deletions, and changes of accounts, rules and settings, are
listed but not repeated. If the command fails or is cut off, run it again.`,
		Example: `  atoll node rescue --config /etc/atoll.yaml
  atoll node rescue --config /etc/atoll.yaml --discard   # give up what can't be brought back`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := config.Load(cmd.Flags(), os.Environ())
			if err != nil {
				return err
			}
			if err := RunAsOwner(cmd, cfg.Home()); err != nil {
				return err
			}
			log := cli.NewLogger(cfg.Log, cmd.ErrOrStderr())
			if zerolog.GlobalLevel() == zerolog.InfoLevel {
				log = log.Level(zerolog.ErrorLevel) // The node's usual lines would bury the report.
			}
			n, err := node.New(cfg, log)
			if err != nil && !cmd.Flags().Changed("config") {
				return errNotTheNodesSettings
			}
			if err != nil {
				return err
			}
			return n.Rescue(cmd.Context(), discard, cmd.OutOrStdout())
		},
	}
	config.AddFlags(cmd.Flags())
	cmd.Flags().BoolVar(&discard, "discard", false, "give up the lost writes that are still missing, so that the node can start again")
	return cmd
}
