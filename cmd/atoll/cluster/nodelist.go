package cluster

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
)

// NewNodeListCommand returns the command 'atoll node list'.
func NewNodeListCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use:        "list",
		Short:      "List the nodes with their roles, space and addresses",
		SuggestFor: []string{"show", "inspect"},
		Args:       cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			status, err := fetchStatus(cmd.Context(), cli.Data(cmd))
			if err != nil {
				return err
			}
			return cli.Print(cmd, status.Nodes, func(w io.Writer) error { return printNodes(w, status.Nodes) })
		},
	})
}
