package edges

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/edges"
	"github.com/atollregistry/atoll/metadata/policy"
)

func newGroupCommand() *cobra.Command {
	return cli.NewGroup("group", "Say what the edges of a group open, and who may warm them",
		"The edges of a group share their settings and their warm images, and feed each other.",
		newGroupListCommand(), newGroupSetCommand(), newGroupRotateCommand(), newGroupRemoveCommand())
}

var groupColumns = []string{"NAME", "OPEN", "OFFLINE", "WARMERS", "RULES", "TOKENS"}

func groupRow(g edges.EdgeGroup) []string {
	offline := "-"
	if g.OfflineSeconds > 0 {
		offline = policy.FormatAge(g.Offline())
	}
	return []string{g.Name, cli.Dash(strings.Join(g.Open, ",")), offline, cli.Dash(strings.Join(g.Warmers, ",")), strconv.Itoa(len(g.Rules)), strconv.Itoa(len(g.Tokens))}
}

func newGroupListCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "list", Short: "List the groups of edges", Example: "  atoll edge group list", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.PrintList(cmd, edges.ListEdgeGroups, api.Page{}, groupColumns, groupRow)
		},
	})
}

func newGroupSetCommand() *cobra.Command {
	var open, warmers []string
	var offline time.Duration
	cmd := &cobra.Command{
		Use: "set GROUP", Short: "Change the settings of a group, or make it", Args: cobra.ExactArgs(1),
		Long: `Change the given settings of a group. A list replaces the one before, and "" empties it.
What a group opens can be pulled without a login by everybody who reaches one of its edges.
A pattern reaches into a private project only if it begins with the project's name.`,
		Example: "  atoll edge group set ship --open 'apps/**' --offline 7d --warmer robot:ci",
		RunE: func(cmd *cobra.Command, args []string) error {
			subjects := policy.RejoinDNs(warmers)
			cli.TrimEntries(open, subjects)
			var settings edges.EdgeGroupSettings
			if cmd.Flags().Changed("open") {
				settings.Open = &open
			}
			if cmd.Flags().Changed("warmer") {
				settings.Warmers = &subjects
			}
			if cmd.Flags().Changed("offline") {
				settings.OfflineSeconds = new(int64(offline.Seconds()))
			}
			group, err := ask(cmd, target{args[0]}, edges.SetEdgeGroup, edges.SetEdgeGroupInput{Group: args[0], Body: settings})
			if err != nil {
				return err
			}
			cli.PrintWarnings(cmd.ErrOrStderr(), group.Warnings)
			if len(open) > 0 {
				fmt.Fprintf(cmd.ErrOrStderr(), "everybody who reaches an edge of %s may now pull %s without a login\n", group.Name, strings.Join(group.Open, ", "))
			}
			if len(group.Tokens) == 0 {
				fmt.Fprintf(cmd.ErrOrStderr(), "warning: group %s is new or has no valid token: check its name, or run 'atoll edge token --group %[1]s'\n", group.Name)
			}
			return printTable(cmd, group, [][]string{groupColumns, groupRow(*group)})
		},
	}
	cmd.Flags().StringSliceVar(&open, "open", nil, "`patterns` of the repositories that need no login at its edges; \"\" for none")
	cmd.Flags().Var(input.NewDurationFlag(&offline, 0), "offline", "for how long an edge that is cut off goes on serving those; 0 for not at all")
	cmd.Flags().StringSliceVar(&warmers, "warmer", nil, "the `subjects` that may warm images besides operators, like robot:ci; \"\" for none")
	return cli.ForCluster(cmd)
}

func newGroupRotateCommand() *cobra.Command {
	var revoke bool
	cmd := &cobra.Command{
		Use: "rotate GROUP", Short: "Replace the key of a group", Args: cobra.ExactArgs(1),
		Long: `Give a group a new key. Its edges move to it by themselves and keep their caches, and pulls go on.
The old key is accepted for 90 more days, for edges that are switched off or cut off.

After a node's folder was stolen, add --revoke. Every edge then needs a new token in its file,
and fills its cache anew. Until then, clients that use it as a mirror pull from the cluster.`,
		Example: "  atoll edge group rotate gpu",
		RunE: func(cmd *cobra.Command, args []string) error {
			group, err := ask(cmd, target{args[0]}, edges.RotateEdgeGroup, edges.RotateEdgeGroupInput{Group: args[0], Revoke: revoke})
			if err != nil {
				return err
			}
			if revoke {
				return cli.Printf(cmd, group, "group %s has a new key, and its earlier keys and tokens are revoked: "+
					"its edges serve nothing until they get a token from 'atoll edge token --group %[1]s'\n", group.Name)
			}
			return cli.Printf(cmd, group, "group %s has a new key, to which its edges move by themselves\n"+
				"the old key is accepted for 90 more days: if it was stolen, repeat this with --revoke\n", group.Name)
		},
	}
	cmd.Flags().BoolVar(&revoke, "revoke", false, "end all earlier keys and all tokens of the group at once")
	return cli.ForCluster(cmd)
}

func newGroupRemoveCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "remove GROUP", Short: "Remove a group, whose edges and tokens stop working at once", Example: "  atoll edge group remove gpu", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			group, err := ask(cmd, target{args[0]}, edges.RemoveEdgeGroup, edges.NamedGroup{Group: args[0]})
			if err != nil {
				return err
			}
			return cli.Printf(cmd, group, "group %s removed: its edges serve nothing until they get a new token\n", group.Name)
		},
	})
}
