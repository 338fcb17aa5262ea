// Package edges has the commands that run, manage and warm edges.
package edges

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/edges"
)

// NewCommand returns the command 'atoll edge'.
func NewCommand() *cobra.Command {
	return cli.NewGroup("edge", "Run caches on hosts, in racks or at remote sites",
		`An edge serves pulls from its own disk and from its neighbours, while tags, rights and gates
stay with the cluster. Make a token for a group with 'atoll edge token', and start any number
of edges with it.`,
		newServeCommand(), newContainerdCommand(), newListCommand(), newRemoveCommand(), newTokenCommand(), newTokensCommand(), newRevokeCommand(), newGroupCommand())
}

// target is the group that a command asks about.
type target struct{ group string }

// withGroup is cli.ForCluster for a command that requires --group.
func (t *target) withGroup(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringVar(&t.group, "group", "", "the `name` of the group of edges")
	return cli.ForCluster(cmd)
}

// ask sends a request for a path below that of the group.
func ask[In, Out any](cmd *cobra.Command, t target, op api.Op[In, Out], in In) (*Out, error) {
	if t.group == "" {
		return nil, errors.New("the group of edges is missing: name it with --group")
	}
	return cli.Run(cmd, op, in)
}

// printTable prints rows for people, or the answer with --json.
func printTable(cmd *cobra.Command, answer any, rows [][]string) error {
	return cli.Print(cmd, answer, func(w io.Writer) error {
		table := cli.NewTable(w)
		for _, row := range rows {
			fmt.Fprintln(table, cli.Row(row...))
		}
		return table.Flush()
	})
}

func warnUnanswered(cmd *cobra.Command, nodes []string) {
	if len(nodes) > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: no answer from %s: edges that have reported only there are left out\n", strings.Join(nodes, ", "))
	}
}

func newListCommand() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use: "list", Short: "List the edges, what they hold, and where their bytes came from", Args: cobra.NoArgs,
		Long:    "List the edges that have reported within the last hour. The counts of bytes begin when an edge starts.",
		Example: "  atoll edge list --group gpu",
		RunE: func(cmd *cobra.Command, _ []string) error {
			all := []edges.Edge{}
			for query := (edges.ListEdgesInput{Group: t.group, Limit: 1000}); ; {
				page, err := cli.Run(cmd, edges.ListEdges, query)
				if err != nil {
					return err
				}
				warnUnanswered(cmd, page.Unanswered)
				if all = append(all, page.Items...); page.Next == "" {
					break
				}
				query.After = page.Next
			}
			rows := [][]string{{"GROUP", "NAME", "ZONE", "STATE", "BLOBS", "HOLDS", "SERVED", "FROM CLUSTER", "FROM NEIGHBOURS", "WARM"}}
			for _, e := range all {
				u, size, warm := e.Usage, input.FormatBytes, strconv.Itoa(e.Warming.Warm)
				if e.Warming.Problem != "" {
					warm += ", but not " + e.Warming.Problem
				}
				rows = append(rows, []string{
					e.Group, e.Name, cli.Dash(e.Zone), e.State, fmt.Sprint(u.Blobs), size(u.Bytes) + " of " + size(u.Limit),
					size(u.Served), size(u.FromCluster), size(u.FromNeighbours), warm,
				})
			}
			return printTable(cmd, all, rows)
		},
	}
	cmd.Flags().StringVar(&t.group, "group", "", "list only the group of this `name`")
	return cli.ForCluster(cmd)
}

func newRemoveCommand() *cobra.Command {
	var t target
	var revoke, force bool
	cmd := &cobra.Command{
		Use: "remove NAME --group GROUP", Short: "Shut an edge out, and have it delete its cache", Args: cobra.ExactArgs(1),
		Long: `Remove an edge. It gets nothing more, deletes its cache and exits. Its name can enrol again only
with a token that is made later. Whoever has a token can still enrol under another name, so
add --revoke-tokens if the host is not to be trusted. An edge that is only switched off needs no removal.`,
		Example: "  atoll edge remove host17 --group gpu\n  atoll edge remove host17 --group gpu --revoke-tokens",
		RunE: func(cmd *cobra.Command, args []string) error {
			in := edges.RemoveEdgeInput{Group: t.group, Name: args[0], RevokeTokens: revoke, Force: force}
			removed, err := ask(cmd, t, edges.RemoveEdge, in)
			switch {
			case err != nil:
				return err
			case revoke:
				return cli.Printf(cmd, removed, "edge %s removed, and all tokens of its group revoked: the other edges go on, but new ones need a new token\n", args[0])
			}
			var hints strings.Builder
			for _, id := range removed.ValidTokens {
				fmt.Fprintf(&hints, "token %d still enrols other names: if the host has it, run 'atoll edge revoke %[1]d --group %s'\n", id, t.group)
			}
			return cli.Printf(cmd, removed, "edge %s removed\n%s", args[0], &hints)
		},
	}
	cmd.Flags().BoolVar(&revoke, "revoke-tokens", false, "also revoke all tokens of the group, since the host may have any of them")
	cmd.Flags().BoolVar(&force, "force", false, "remove it although it is not in the list of edges")
	return t.withGroup(cmd)
}
