// Package standbys has the commands for a second site that follows the first, and can take over from it.
package standbys

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/standbys"
)

// maxFileBytes is more than the API takes of a token or of certificates, so none is cut unnoticed.
const maxFileBytes = 128 << 10

const nothingChanged = "this was a dry run, so nothing has changed"

// NewCommand returns the command 'atoll standby'.
func NewCommand() *cobra.Command {
	return cli.NewGroup("standby", "Keep a second site ready to take over", `A standby is a cluster that gets all images, accounts and rules of its primary.
It serves pulls all the time, and takes pushes once you promote it.`,
		newTokenCommand(), newFollowCommand(), newStatusCommand(), newPromoteCommand(), newRescueCommand(), newRemoveCommand())
}

func newTokenCommand() *cobra.Command {
	var wanted standbys.NewStandbyToken
	cmd := &cobra.Command{
		Use: "token", Short: "Make a token with which another cluster follows this one", Args: cobra.NoArgs,
		Long:    "Whoever has the token can read all images, password hashes and keys,\nand can take the role of the primary. It is valid until you remove it.",
		Example: "  atoll standby token --name second > standby.token",
		RunE: func(cmd *cobra.Command, _ []string) error {
			token, err := cli.Run(cmd, standbys.AddToken, api.WithBody(wanted))
			if err != nil {
				return err
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "standby token %s reads all images and secrets, and is not shown again\n", token.Name)
			return cli.Printf(cmd, token, "%s\n", token.Token)
		},
	}
	cmd.Flags().StringVar(&wanted.Name, "name", "", "the standby's `NAME` in the status; random by default")
	return cli.ForCluster(cmd)
}

func newFollowCommand() *cobra.Command {
	var primary standbys.PrimaryToFollow
	cmd := &cobra.Command{
		Use: "follow URL", Short: "Make this cluster a standby of the one at URL", Args: cobra.ExactArgs(1),
		Long: `The primary's accounts and rules replace this cluster's. Give a name of the primary alone,
not the one that moves between the sites. A standby keeps the flags that you leave out.`,
		Example: "  atoll standby follow https://main.example.net --token-file standby.token",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			primary.URL = args[0]
			if primary.Token, err = cli.ReadOptional(cmd.InOrStdin(), "--token-file", cmd.Flag("token-file").Value.String(), maxFileBytes); err != nil {
				return err
			}
			if primary.Token, err = textfile.Word([]byte(primary.Token)); err != nil {
				return fmt.Errorf("--token-file: %w", err)
			}
			if primary.CA, err = cli.ReadOptional(cmd.InOrStdin(), "--ca", cmd.Flag("ca").Value.String(), maxFileBytes); err != nil {
				return err
			}
			if limit := cmd.Flag("limit"); limit.Changed {
				bytes, err := input.ParseBytes(limit.Value.String())
				if err != nil {
					return fmt.Errorf("--limit: %w", err)
				}
				primary.BytesPerSecond = new(uint64(bytes))
			}
			status, err := cli.RunLong(cmd, standbys.Follow, api.WithBody(primary))
			if err != nil {
				return err
			}
			return cli.Print(cmd, status, func(w io.Writer) error {
				printFollowing(w, status, primary.DryRun)
				return nil
			})
		},
	}
	flags := cmd.Flags()
	flags.String("token-file", "", "`FILE` with what 'atoll standby token' has printed at the primary; - for standard input")
	flags.String("ca", "", "also trust the CAs in `FILE` for the certificates of both sites")
	flags.BoolVar(&primary.StoreUnsealed, "store-unsealed", false, "store secrets in the clear that the primary seals")
	flags.String("limit", "", "fetch at most this `SIZE` of blobs a second, such as 50MiB; 0 for no limit")
	flags.StringVar(&primary.OwnURL, "own-url", "", "the `URL` at which the other site reaches this one after a switch; by default that of one node")
	flags.BoolVar(&primary.Force, "force", false, "follow although this cluster has images that the primary lacks; history keeps them until a rescue")
	flags.BoolVar(&primary.DryRun, "dry-run", false, "only list what the primary lacks")
	return cli.ForCluster(cmd)
}

func printFollowing(w io.Writer, status *standbys.SiteStatus, dryRun bool) {
	printOnlyHere(w, status)
	if !dryRun {
		fmt.Fprintf(w, "this cluster follows %s: 'atoll standby status --wait 1h' ends when it has everything\n", status.Primary)
		return
	}
	if status.OnlyHereCount == 0 {
		fmt.Fprintln(w, "the primary lacks no image of this site")
	}
	for _, refusal := range status.Warnings {
		fmt.Fprintln(w, "the command would be refused:", cli.OneLine(refusal))
	}
	fmt.Fprintln(w, nothingChanged)
}

func newPromoteCommand() *cobra.Command {
	var promotion standbys.Promotion
	cmd := &cobra.Command{
		Use: "promote", Short: "Make this standby the primary", Args: cobra.NoArgs,
		Long:    "The primary stops taking pushes, sends its last writes, and becomes a standby of this cluster.",
		Example: "  atoll standby promote\n  atoll standby promote --force",
		RunE: func(cmd *cobra.Command, _ []string) error {
			before, err := cli.Run(cmd, standbys.GetStatus, api.None{})
			if err != nil {
				return err
			}
			after, err := cli.RunLong(cmd, standbys.Promote, api.WithBody(promotion))
			if err != nil {
				return err
			}
			if before.Role == standbys.RolePrimary {
				return cli.Printf(cmd, after, "this cluster is the primary already\n")
			}
			return cli.Print(cmd, after, func(w io.Writer) error {
				printPromotion(w, before.Primary, after.Warnings, promotion)
				return nil
			})
		},
	}
	cmd.Flags().BoolVar(&promotion.Force, "force", false, "do without a primary that is gone, and without what has not arrived")
	cmd.Flags().BoolVar(&promotion.DryRun, "dry-run", false, "with --force, only say what may be lost and what is paused")
	return cli.ForCluster(cmd)
}

func printPromotion(w io.Writer, oldPrimary string, warnings []string, promotion standbys.Promotion) {
	if promotion.DryRun {
		fmt.Fprintln(w, nothingChanged+"; if you promote this cluster by force:")
	} else {
		fmt.Fprintln(w, "this cluster is the primary now: point the registry's name at it, and run 'atoll standby follow' at any other standby")
	}
	for _, warning := range warnings {
		fmt.Fprintln(w, cli.OneLine(warning))
	}
	if promotion.Force {
		fmt.Fprintln(w, "if the old primary returns, run 'atoll standby rescue' and then 'atoll standby follow' there")
	} else {
		fmt.Fprintf(w, "nothing was lost, and %s is its standby\n", oldPrimary)
	}
}

func newRemoveCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "remove NAME", Short: "Revoke a token at the primary, and forget its standby", Example: "  atoll standby remove second", Args: cobra.ExactArgs(1),
		Long: "With the id of a cluster in place of a token's name, it forgets only that site, and the token stays valid.",
		RunE: func(cmd *cobra.Command, args []string) error {
			status, err := cli.Run(cmd, standbys.Remove, standbys.NamedStandby{Name: args[0]})
			if err != nil {
				return err
			}
			return cli.Printf(cmd, status, "standby %s removed: it gets no more changes, and serves what it has until you stop it\n", args[0])
		},
	})
}
