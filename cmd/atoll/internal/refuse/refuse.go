// Package refuse has the command that gets a cluster past a log entry which it can't apply.
package refuse

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/entries"
)

// NewCommand returns the command 'atoll cluster refuse'.
func NewCommand() *cobra.Command {
	var without []string
	cmd := &cobra.Command{
		Use:   "refuse INDEX:TERM:CHECKSUM",
		Short: "Go on without a log entry at which a bug has halted the nodes",
		Long: `Have all nodes treat one entry of the Raft log as refused. The request behind it was
never acknowledged, and nothing else is lost. 'atoll status' names the entry.

Run it once, on the machine of a halted node. It asks all members, and changes nothing
if one has applied the entry. A refusal can't be taken back.`,
		Example: `  atoll cluster refuse 1234:5:9f3c01ab
  atoll cluster refuse 1234:5:9f3c01ab --without n3   # n3 was down before the halt`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			request := api.WithBody(entries.EntryToRefuse{Entry: args[0], Without: without})
			return cli.Show(cmd, entries.RefuseEntry, request, func(w io.Writer, done *entries.RefusedEntry) error {
				_, err := fmt.Fprintf(w, "log entry %s is refused on %s; absent and new nodes learn of it by themselves\n", done.Entry, strings.Join(done.Nodes, ", "))
				return err
			})
		},
	}
	cmd.Flags().StringSliceVar(&without, "without", nil, "names of absent nodes of which you know that they have not applied the entry")
	return cli.ForCluster(cmd)
}
