package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/cluster/upgrade"
)

// NewUpgradeCommand returns the command 'atoll upgrade'.
func NewUpgradeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "upgrade",
		Short: "Show the nodes' releases, and control an upgrade",
		Long: `To upgrade a cluster, stop one node at a time, once 'atoll upgrade check' allows it,
and start it with the new release.

New features start with the next level. It begins when every node supports it and has
run for 24 hours. Until then you can go back to the previous release; afterwards that
release refuses the data. To skip a release, stop all nodes; there is no way back then.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.Show(cmd, cluster.GetUpgrade, api.None{}, writeUpgrade)
		},
	}
	cli.AddDataFlag(cmd.PersistentFlags(), new(string))
	cmd.PersistentFlags().Bool("json", false, "print JSON")
	for _, sub := range []struct {
		use, short string
		op         api.Op[api.None, cluster.Upgrade]
	}{
		{"hold", "Hold the upgrade at the current level, so that you can still downgrade", cluster.HoldUpgrade},
		{"resume", "End a hold", cluster.ResumeUpgrade},
		{"finish", "Begin the next level now instead of after 24 hours", cluster.FinishUpgrade},
	} {
		cmd.AddCommand(&cobra.Command{
			Use: sub.use, Short: sub.short, Args: cobra.NoArgs,
			RunE: func(cmd *cobra.Command, _ []string) error {
				return cli.Show(cmd, sub.op, api.None{}, writeUpgrade)
			},
		})
	}
	cmd.AddCommand(newStopCheckCommand(), newReplicasCommand(), newChartCertsCommand())
	return cmd
}

// writeUpgrade prints the state of an upgrade as text.
func writeUpgrade(w io.Writer, u *cluster.Upgrade) error {
	table := cli.NewTable(w)
	fmt.Fprintf(table, "level\t%d\n", u.Level)
	switch {
	case u.Next == 0:
		fmt.Fprintf(table, "next\tnone: the highest level of all nodes is in use\n")
	default:
		fmt.Fprintf(table, "next\t%d\n", u.Next)
	}
	if u.Held {
		fmt.Fprintf(table, "held\tyes\n")
	}
	for _, reason := range u.Waiting {
		fmt.Fprintf(table, "waiting\t%s\n", reason)
	}
	fmt.Fprintln(table, "\nNODE\tLEVELS\tRELEASE")
	for _, n := range u.Nodes {
		levels := make([]string, len(n.Levels))
		for i, level := range n.Levels {
			levels[i] = fmt.Sprint(level)
		}
		release := n.Release
		if n.Away {
			release = strings.TrimSpace(release + " (does not answer)")
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", n.ID, strings.Join(levels, ", "), release)
	}
	return table.Flush()
}

func newStopCheckCommand() *cobra.Command {
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "check [NODE]",
		Short: "Check whether a node can be stopped now",
		Long: `Check whether a node can be stopped without clients noticing: the other nodes are healthy
and keep a quorum, they can take pushes, and no data is only on this one. A leader hands
over its leadership. If the node should keep running, the command fails with the reasons.

In a cluster that survives the loss of a zone, other nodes of the same zone may be stopped
already, so that you can upgrade one zone at a time.

Without NODE, the command checks the node in --data.`,
		Example: "  atoll upgrade check n2",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			check, err := awaitStop(cmd, cli.Data(cmd), args, wait)
			if err != nil {
				return err
			}
			if cli.WantsJSON(cmd) {
				err = cli.PrintJSON(cmd.OutOrStdout(), check)
			} else if check.Ready {
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "node %s can be stopped now\n", check.Node)
				if check.OthersRead != "" {
					fmt.Fprintln(cmd.ErrOrStderr(), check.OthersRead)
				}
			}
			if !check.Ready {
				err = errors.Join(err, fmt.Errorf("node %s should not be stopped now: %s", check.Node, strings.Join(check.Reasons, "; ")))
			}
			return err
		},
	}
	cmd.Flags().Var(input.NewDurationFlag(&wait, 0), "wait", "keep asking for up to this long while the answer is no")
	return cmd
}

const (
	// stopCheckInterval is the pause between two checks, each of which goes through the records of the node's shards.
	stopCheckInterval = 2 * time.Second
	// lastStopCheck is how much longer than the wait a check may take.
	lastStopCheck = 10 * time.Second
)

// awaitStop returns the first check that lets the node stop, or the last one within wait, and tells what it waits for.
// Errors don't end the wait: Kubernetes stops a pod as soon as its hook fails.
func awaitStop(cmd *cobra.Command, data string, args []string, wait time.Duration) (*cluster.StopCheck, error) {
	if wait <= 0 {
		return checkStop(cmd.Context(), data, args)
	}
	deadline, told := time.Now().Add(wait), ""
	ctx, cancel := context.WithDeadline(cmd.Context(), deadline.Add(lastStopCheck))
	defer cancel()
	for {
		check, err := checkStop(ctx, data, args)
		if err == nil && check.Ready || time.Now().After(deadline) {
			return check, err
		}
		if err == nil {
			err = errors.New(strings.Join(check.Reasons, "; "))
		}
		if err.Error() != told {
			told = err.Error()
			fmt.Fprintln(cmd.ErrOrStderr(), "waiting:", told)
		}
		if loop.Sleep(ctx, min(time.Until(deadline), stopCheckInterval)) != nil {
			return nil, ctx.Err()
		}
	}
}

// checkStop asks about the node that the arguments name, or else the one with the data folder.
func checkStop(ctx context.Context, data string, args []string) (*cluster.StopCheck, error) {
	var in cluster.CheckStopInput
	if len(args) > 0 {
		in.Node = args[0]
	} else if err := checkIsOneNode(data); err != nil {
		return nil, err
	}
	check, err := cli.Do(ctx, data, cluster.CheckStop, in)
	if err != nil {
		return nil, err
	}
	// A node of an older release does not know that this program would not serve in its place.
	progress, err := cli.Do(ctx, data, cluster.GetUpgrade, api.None{})
	if err != nil {
		return nil, err
	}
	if served := upgrade.ServedLevels()[0]; progress.Level < served && len(progress.Nodes) > 0 {
		check.Ready = false
		check.Reasons = append(check.Reasons, fmt.Sprintf("the cluster has level %d, and this release serves only from "+
			"level %d on: finish the upgrade to the release before it first, or stop all nodes to upgrade them "+
			"(docs/upgrade.md#from-an-older-release)", progress.Level, served))
	}
	return check, nil
}

// checkIsOneNode refuses a place that is not the data folder of a single node.
func checkIsOneNode(data string) error {
	switch places, err := cli.Places(data); {
	case err != nil:
		return err
	case cli.IsRemote(data):
		return errors.New("name the node: atoll upgrade check NODE")
	case len(places) > 1:
		return fmt.Errorf("%s has several nodes: name the one to stop, or set --data to its data folder", data)
	default:
		return nil
	}
}
