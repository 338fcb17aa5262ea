package cluster

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// NewRemoveCommand returns the command 'atoll node remove'.
func NewRemoveCommand() *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "remove NODE",
		Short: "Remove a node from the cluster for good",
		Long: `Remove a node that is empty, or that will never come back. Its process ends, and it
can come back only as a new node. Drain a running node first. For a dead one, the command
waits until its shards were rebuilt on the others: keep its disks until then. Without --force,
no node is removed that still has the only copy of some data, or writes that wait for
'atoll node rescue'.`,
		Args:    cobra.ExactArgs(1),
		Example: "  atoll node remove n3",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := confirmDeparture(cmd, args[0]); err != nil {
				return err
			}
			removal, err := remove(cmd, cluster.RemoveNodeInput{Node: args[0], Force: force})
			if err != nil {
				return err
			}
			return cli.Print(cmd, removal, func(w io.Writer) error { return printRemoval(w, removal) })
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "don't wait for a drain or a repair, and give up data that only this node has")
	return cli.ForCluster(cli.WithConfirmation(cmd))
}

// remove asks for a node's removal, and tells the progress while that waits for the repair of a dead node's shards.
func remove(cmd *cobra.Command, in cluster.RemoveNodeInput) (*cluster.Removal, error) {
	tell := tellRebuild(cmd.ErrOrStderr())
	for {
		removal, err := cli.Run(cmd, cluster.RemoveNode, in)
		if err != nil || removal.Waits == nil {
			return removal, err
		}
		tell(removal.Waits) // The node has waited before it answered.
	}
}

// confirmDeparture asks a person first if the cluster survives less without a node.
func confirmDeparture(cmd *cobra.Command, name string) error {
	return cli.Confirm(cmd, func() ([]string, error) {
		drain, err := cli.Run(cmd, cluster.GetDrain, cluster.AboutNode{Node: name})
		if err != nil || drain.Without == "" {
			return nil, err
		}
		return []string{drain.Without}, nil
	})
}

// tellRebuild returns a function that prints the progress of the repair when that has changed.
func tellRebuild(w io.Writer) func(*cluster.Drain) {
	var last cluster.Drain
	return func(d *cluster.Drain) {
		if d.Shards != last.Shards {
			fmt.Fprintf(w, "rebuilding the shards of node %s first, so keep its disks: %s\n", d.Node, drainLeft(d))
		}
		if d.Waiting != "" && d.Waiting != last.Waiting {
			fmt.Fprintf(w, "some shards wait: %s\n", d.Waiting)
		}
		last = *d
	}
}

// printRemoval prints a removal as text. A refusal is an error.
func printRemoval(w io.Writer, r *cluster.Removal) error {
	verb := "would be lost"
	if r.Removed {
		verb = "lost"
	}
	for _, blob := range r.Lost {
		fmt.Fprintf(w, "%s: %s, %s, in %s\n", verb, blob.Digest, input.FormatBytes(blob.Bytes), strings.Join(blob.Repositories, ", "))
		if len(blob.Images) > 0 {
			fmt.Fprintf(w, "  breaks %s\n", strings.Join(blob.Images, ", "))
		}
	}
	if more := r.Blobs - uint64(len(r.Lost)); more > 0 {
		fmt.Fprintf(w, "%s: %d more blobs\n", verb, more)
	}
	if r.Uploads > 0 {
		fmt.Fprintf(w, "%s: %d uploads in progress\n", verb, r.Uploads)
	}
	if !r.Removed {
		return fmt.Errorf("node %s was not removed: %s", r.Node, r.Refusal)
	}
	fmt.Fprintf(w, "node %s was removed from the cluster\n", r.Node)
	for _, warning := range r.Warnings {
		fmt.Fprintf(w, "warning: %s\n", warning)
	}
	return nil
}
