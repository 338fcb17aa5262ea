// Package freeze has the commands that stop and allow all changes of images.
package freeze

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/argument"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/freeze"
)

// NewFreezeCommand returns the command 'atoll cluster freeze'.
func NewFreezeCommand() *cobra.Command {
	var asked freeze.NewFreeze
	cmd := &cobra.Command{
		Use: "freeze [--reason] TEXT", Short: "Make the registry read-only: stop all changes of images",
		Long: `Refuse all pushes, deletions and restores of images, and tell clients the reason. Retention,
garbage collection and mirrors rest. Pulls, repair and backups go on, and you can still change
accounts, permissions and bans. The freeze lasts until 'atoll cluster unfreeze'.`,
		Example: `  atoll cluster freeze --reason "we move to the new site until 14:00 UTC"`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if asked.Reason == "" {
				return errors.New("say why, with --reason: clients are told")
			}
			answer, err := cli.Run(cmd, freeze.FreezeCluster, api.WithBody(asked))
			if err != nil {
				return err
			}
			if !answer.Changed {
				return cli.Printf(cmd, answer, "nothing was changed: the cluster is frozen for that reason already\n")
			}
			return cli.Printf(cmd, answer, "the cluster is frozen: %s\n'atoll cluster unfreeze' ends that\n", answer.Reason)
		},
	}
	cmd.Flags().StringVar(&asked.Reason, "reason", "", "why, in a line of `TEXT` that everybody who pushes can read")
	return cli.ForCluster(argument.ForFlag(cmd, "reason"))
}

// NewUnfreezeCommand returns the command 'atoll cluster unfreeze'.
func NewUnfreezeCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "unfreeze", SuggestFor: []string{"thaw"}, Short: "Allow changes of images again", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			answer, err := cli.Run(cmd, freeze.UnfreezeCluster, api.None{})
			if err != nil {
				return err
			}
			if !answer.Changed {
				return cli.Printf(cmd, answer, "nothing was changed: the cluster is not frozen\n")
			}
			return cli.Printf(cmd, answer, "the freeze has ended: images can be pushed and deleted again\n")
		},
	})
}

// Mention has a command warn that it removes no image during a freeze.
func Mention(cmd *cobra.Command) *cobra.Command {
	cmd.PostRun = func(cmd *cobra.Command, _ []string) {
		if now, err := cli.Run(cmd, freeze.GetFreeze, api.None{}); err == nil && now.Frozen {
			cli.PrintWarnings(cmd.ErrOrStderr(), []string{"no image or history expires while the cluster is frozen: 'atoll cluster unfreeze' ends that"})
		}
	}
	return cmd
}
