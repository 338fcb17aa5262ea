package cluster

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// NewContinueCommand returns the command 'atoll cluster continue'.
func NewContinueCommand() *cobra.Command {
	var without []string
	cmd := &cobra.Command{
		Use:   "continue --without NODE",
		Short: "Go on after a rollback, without a voter that is gone for good",
		Long: `A node that was reset to a snapshot does not vote while a voter that may have newer
writes is down. If that voter will never come back, this command lets the others
elect a leader. Writes that only the missing voter had are given up.

Run it on the machine of a voter that is running. Then remove the missing node with
'atoll node remove'. If it does come back, 'atoll node rescue' gets its writes.`,
		Args:    cobra.NoArgs,
		Example: "  atoll cluster continue --without n3",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(without) == 0 {
				return errors.New("name the voters that are gone for good with --without: 'atoll status' shows which don't answer")
			}
			done, err := cli.Run(cmd, cluster.Continue, cluster.ContinueInput{Without: without})
			if err != nil {
				return err
			}
			return cli.Print(cmd, done, func(w io.Writer) error {
				fmt.Fprintf(w, "the cluster has a leader again, and goes on without %s\n", strings.Join(done.Without, ", "))
				for _, name := range done.Without {
					fmt.Fprintf(w, "unless node %s comes back, remove it once the others have caught up, in some seconds: atoll node remove %s\n", name, name)
				}
				return nil
			})
		},
	}
	cmd.Flags().StringSliceVar(&without, "without", nil, "names of the voters that are gone for good")
	return cli.ForCluster(cmd)
}
