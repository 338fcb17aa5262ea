package access

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
)

// newAccountDisableCommand returns the disable command for a kind of accounts.
func newAccountDisableCommand(kind string) *cobra.Command {
	return asDeparture(kind, access.DepartDisable, &cobra.Command{
		Short:   "Keep a " + kind + " from logging in until it is enabled",
		Long:    "Its tokens are revoked at once, on every node.",
		Example: "  atoll " + kind + " disable NAME --dry-run",
	})
}

// newAccountRemoveCommand returns the remove command for a kind of accounts.
func newAccountRemoveCommand(kind string) *cobra.Command {
	return asDeparture(kind, access.DepartRemove, &cobra.Command{
		Aliases: []string{"delete", "rm"},
		Short:   "Remove a " + kind,
		Long: `The account's tokens are revoked at once, on every node, and it is removed from all projects
and from the policy. Its webhooks and mirrors pause. Images that it pushed stay.`,
		Example: "  atoll " + kind + " remove NAME --dry-run\n  atoll " + kind + " remove NAME --disable-robots",
	})
}

// asDeparture completes a command that takes away somebody's access.
func asDeparture(kind, action string, cmd *cobra.Command) *cobra.Command {
	d := access.Departure{Kind: kind, Action: action}
	cmd.Use, cmd.Args = action+" NAME", cobra.ExactArgs(1)
	cmd.Long += `

The command lists what stays behind: the robots whose secrets this ` + kind + ` or its robots have
seen, their webhooks, and its roles in projects. --disable-robots disables those robots,
too. You can repeat that after an interruption, and when the ` + kind + ` is gone.`
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		d.Name = args[0]
		done, err := cli.Run(cmd, access.Depart, api.WithBody(d))
		if err != nil {
			return err
		}
		err = cli.Print(cmd, done, func(w io.Writer) error { return printDeparted(w, d, done) })
		noteMadeOnNode(cmd, done.Leftovers)
		return err
	}
	cmd.Flags().BoolVar(&d.DisableRobots, "disable-robots", false, "also disable the robots whose secrets it has seen")
	cmd.Flags().BoolVar(&d.DryRun, "dry-run", false, "change nothing, and list what would stay behind")
	if action != access.DepartLogout {
		cli.AddForceFlag(cmd, &d.Force)
	}
	return cli.ForCluster(cmd)
}

// departureLine says what has happened to whoever leaves.
func departureLine(d access.Departure, done *access.Departed) string {
	name := cli.OneLine(done.Name)
	switch {
	case done.Gone:
		return fmt.Sprintf("there is no %s %s any more", d.Kind, name)
	case d.DryRun && d.Action == access.DepartLogout:
		return "all logins of " + name + " would end"
	case d.DryRun:
		return fmt.Sprintf("%s %s would be %sd", d.Kind, name, d.Action)
	case d.Action == access.DepartLogout:
		return fmt.Sprintf("ended all logins of %s, with %d sessions", name, done.Sessions)
	case d.Action == access.DepartRemove:
		return fmt.Sprintf("%s %s was removed", d.Kind, name)
	}
	return fmt.Sprintf("%s %s is disabled, and its tokens are revoked", d.Kind, name)
}
