package cluster

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

const (
	// drainPoll is the interval at which drain --wait asks for progress.
	drainPoll = time.Second
	// drainPatience is how many requests in a row may fail, which is enough for an election or the restart of a node.
	drainPatience = 60
)

// NewDrainCommand returns the command 'atoll node drain'.
func NewDrainCommand() *cobra.Command {
	var wait, cancel bool
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Move a node's data to other nodes, so that it can be removed",
		Long: `Move a node's shards to the other nodes, and place no new ones on it. Clients push and
pull as usual. The drain continues after this command ends: 'atoll status' shows its
progress. It is refused if the other nodes lack space, or if the setting redundancy is zone
and they could not survive the loss of a zone. Otherwise it warns, and asks on a terminal,
if the cluster would survive less without the node.`,
		Example: "  atoll node drain n3 --wait\n  atoll node drain n3 --cancel",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cli.NotBoth(cmd, "cancel", "wait"); err != nil {
				return err
			}
			if cancel {
				return cancelDrain(cmd, args[0])
			}
			if err := confirmDeparture(cmd, args[0]); err != nil {
				return err
			}
			d, err := cli.Run(cmd, cluster.DrainNode, cluster.DrainInput{Node: args[0]})
			if err != nil {
				return err
			}
			return cli.Print(cmd, d, func(w io.Writer) error { return followDrain(cmd.Context(), w, cli.Data(cmd), d, wait) })
		},
	}
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the node is empty, and print progress")
	cmd.Flags().BoolVar(&cancel, "cancel", false, "cancel the drain, so that the node takes shards again")
	return cli.ForCluster(cli.WithConfirmation(cmd))
}

func followDrain(ctx context.Context, w io.Writer, data string, d *cluster.Drain, wait bool) error {
	name := d.Node
	fmt.Fprintf(w, "node %s is draining: %s\n", name, drainLeft(d))
	if d.Warning != "" {
		fmt.Fprintf(w, "warning: %s\n", d.Warning)
	}
	if d.OthersRead != "" {
		fmt.Fprintln(w, d.OthersRead)
	}
	if wait {
		if err := waitDrain(ctx, w, data, d); err != nil {
			return err
		}
	}
	if wait || d.Shards == 0 {
		fmt.Fprintf(w, "node %s is empty: remove it with 'atoll node remove %s'\n", name, name)
	}
	return nil
}

// waitDrain waits until the node is empty.
func waitDrain(ctx context.Context, w io.Writer, data string, last *cluster.Drain) error {
	for failed := 0; last.Shards > 0; {
		if loop.Sleep(ctx, drainPoll) != nil {
			return fmt.Errorf("stopped waiting; the drain continues: %w", ctx.Err())
		}
		d, err := cli.Do(ctx, data, cluster.GetDrain, cluster.AboutNode{Node: last.Node})
		if err != nil {
			if failed++; failed > drainPatience {
				return err
			}
			continue
		}
		failed = 0
		if !d.Draining {
			return fmt.Errorf("the drain of node %s was cancelled", d.Node)
		}
		if d.Shards != last.Shards {
			fmt.Fprintln(w, drainLeft(d))
		}
		if d.Waiting != "" && d.Waiting != last.Waiting {
			fmt.Fprintf(w, "some shards wait: %s\n", d.Waiting)
		}
		*last = *d
	}
	return nil
}

func drainLeft(d *cluster.Drain) string {
	return fmt.Sprintf("%s, %s left", cli.Count(d.Shards, "shard"), input.FormatBytes(d.Bytes))
}

func cancelDrain(cmd *cobra.Command, name string) error {
	d, err := cli.Run(cmd, cluster.DrainNode, cluster.DrainInput{Node: name, Cancel: true})
	if err != nil {
		return err
	}
	if d.Warning != "" {
		return cli.Printf(cmd, d, "%s\n", d.Warning)
	}
	return cli.Printf(cmd, d, "node %s takes shards again\n", name)
}
