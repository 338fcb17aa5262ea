// Package nodes has the commands about one node of a cluster.
package nodes

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// NewCommand returns the command 'atoll node'.
func NewCommand() *cobra.Command {
	return cli.NewGroup("node", "List, add, drain and remove nodes, or stop one for maintenance",
		`To add a node, run 'atoll node token create' here and 'atoll join' on its machine.
To take one out for good, drain it and then remove it.`, newMaintenanceCommand())
}

func newMaintenanceCommand() *cobra.Command {
	var in cluster.BeginMaintenanceInput
	var end bool
	cmd := &cobra.Command{
		Use: "maintenance NODE", Short: "Hold off repair and alerts while a node is stopped", Args: cobra.ExactArgs(1),
		Long: `Check that the cluster can do without a node, and move its leadership and floating addresses
to the others. Until the time is over, its absence starts no repair and raises no alert.
Shards that another failure takes are rebuilt as usual. Run it again to set a new time.`,
		Example: "  atoll node maintenance n3 --for 4h\n  atoll node maintenance n3 --end",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := errors.Join(cli.NotBoth(cmd, "for", "end"), cli.NotBoth(cmd, "ttl", "end"), cli.NotBoth(cmd, "force", "end")); err != nil {
				return err
			}
			if end {
				return cli.Show(cmd, cluster.EndMaintenance, cluster.AboutNode{Node: args[0]}, printMaintenance)
			}
			if in.For == "" {
				return errors.New("say how long the maintenance lasts, as in --for 4h, or end it with --end")
			}
			in.Node = args[0]
			return cli.Show(cmd, cluster.BeginMaintenance, in, printMaintenance)
		},
	}
	cmd.Flags().StringVar(&in.For, "for", "", "`time` after which it ends by itself, like 4h; at most 7d")
	cmd.Flags().StringVar(&in.For, "ttl", "", "the same as --for, with a `time`")
	cmd.Flags().BoolVar(&end, "end", false, "end it now")
	cmd.Flags().BoolVar(&in.Force, "force", false, "begin even if the cluster can't do without the node")
	return cli.ForCluster(cmd)
}

func printMaintenance(w io.Writer, m *cluster.Maintenance) error {
	if m.Until == nil {
		_, err := fmt.Fprintln(w, cmp.Or(m.Warning, "the maintenance of node "+m.Node+" has ended"))
		return err
	}
	verdict := "the cluster can do without node " + m.Node
	if len(m.Objections) > 0 {
		verdict = fmt.Sprintf("warning: node %s should not be stopped now: %s", m.Node, strings.Join(m.Objections, "; "))
	}
	if m.OthersRead != "" {
		verdict += "\n" + m.OthersRead
	}
	_, err := fmt.Fprintf(w, "%s\nnode %s is in maintenance until %s UTC\n", verdict, m.Node, m.Until.UTC().Format(time.DateTime))
	return err
}
