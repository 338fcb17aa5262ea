// Package tombstones has the commands about what was taken away.
package tombstones

import (
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api/tombstones"
)

// NewCommand returns the command 'atoll cluster tombstone'.
func NewCommand() *cobra.Command {
	group := cli.NewGroup("tombstone", "Show what was taken away, and let it come back",
		`A tombstone stays where an image was deleted for good, an account removed, or a secret or password
revoked. Files, imports, mirrors, caches and restores don't bring such a thing back. That of a
deleted repository only keeps its name from being looked up at the default upstream.`)
	group.AddCommand(newListCommand(), newLiftCommand())
	return group
}

func addKindFlag(cmd *cobra.Command, kind *string) *cobra.Command {
	cmd.Flags().StringVar(kind, "kind", "", "only this `KIND`: image, name, account, secret or password")
	return cli.ForCluster(cmd)
}

func newListCommand() *cobra.Command {
	var in tombstones.ListInput
	return addKindFlag(&cobra.Command{
		Use: "list [NAME]", Short: "List the tombstones, or those of a repository, a pattern or an account", Args: cobra.MaximumNArgs(1),
		Example: "  atoll cluster tombstone list 'shop/**'",
		RunE: func(cmd *cobra.Command, args []string) error {
			in.Name = strings.Join(args, "")
			return cli.PrintList(cmd, tombstones.List, in, []string{"KIND", "NAME", "SINCE", "BY"}, func(t tombstones.Tombstone) []string {
				return []string{t.Kind, t.Name, t.Created.Local().Format(time.DateTime), cli.Dash(t.By)}
			})
		},
	}, &in.Kind)
}

func newLiftCommand() *cobra.Command {
	var in tombstones.Choice
	return addKindFlag(&cobra.Command{
		Use: "lift NAME", Short: "Let an image, an account or a secret come back, or release a name", Args: cobra.ExactArgs(1),
		Long: `Lift tombstones. NAME is an image with its digest, an account like user:ann, or a repository or
a pattern, whose names the default upstream then answers for. With --kind, it stands for all
images there, or for the account's secrets or passwords. Nothing comes back by this alone.`,
		Example: `  atoll cluster tombstone lift user:ann
  atoll cluster tombstone lift 'shop/**' --kind image`,
		RunE: func(cmd *cobra.Command, args []string) error {
			in.Name = args[0]
			lifted, err := cli.Run(cmd, tombstones.Lift, in)
			if err != nil {
				return err
			}
			effect := ""
			if lifted.Kind == "name" {
				effect = "; a default upstream now answers for that, and deleted images stay away unless you give --kind image"
			}
			return cli.Printf(cmd, lifted, "lifted %s of the kind %s%s\n", cli.Count(lifted.Count, "tombstone"), lifted.Kind, effect)
		},
	}, &in.Kind)
}
