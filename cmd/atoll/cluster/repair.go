package cluster

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// NewRepairCommand returns the command 'atoll cluster repair'.
func NewRepairCommand() *cobra.Command {
	var rate string
	var concurrency uint32
	cmd := &cobra.Command{
		Use:   "repair",
		Short: "Show the progress of repair, or limit its speed",
		Long: `Show what needs repair, what is being repaired, and what the rest waits for. --rate and
--concurrency limit each node's share of the work; the limits hold for the whole cluster
until they are changed again. By default, and after --rate auto, repair uses what clients
leave of the links.`,
		Example: "  atoll cluster repair --rate 64MiB\n  atoll cluster repair --rate auto",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var change cluster.ChangeRepairInput
			if rate == "auto" {
				change.BytesPerSecond = rate
			} else if cmd.Flags().Changed("rate") {
				bytes, err := input.ParseBytes(rate)
				if err != nil {
					return fmt.Errorf("--rate: %q is not %s, or auto", rate, input.Bytes.Allowed())
				}
				change.BytesPerSecond = fmt.Sprint(uint64(bytes))
			}
			if cmd.Flags().Changed("concurrency") {
				change.Concurrency = fmt.Sprint(concurrency)
			}
			repair, err := changeRepair(cmd.Context(), cli.Data(cmd), change)
			if err != nil {
				return err
			}
			return cli.Print(cmd, repair, func(w io.Writer) error { return printRepair(w, repair) })
		},
	}
	cmd.Flags().StringVar(&rate, "rate", "", "`BYTES` per second that each node may write, like 64MiB; 0 for no limit, auto for what clients leave")
	cmd.Flags().Uint32Var(&concurrency, "concurrency", 0, "extents that each node repairs at once")
	return cli.ForCluster(cmd)
}

// NewRebalanceCommand returns the command 'atoll cluster rebalance'.
func NewRebalanceCommand() *cobra.Command {
	var pause, resume, reencode bool
	cmd := &cobra.Command{
		Use:   "rebalance",
		Short: "Show how full the nodes are, or pause rebalancing",
		Long: `Show how full the nodes are. While nothing needs repair, the leader gives stored data the
layout of new data, for example after the cluster has grown, and moves shards from full
nodes to emptier ones. --pause stops both for the whole cluster until --resume.

--reencode converts all data once even while that is paused. --reencode=false ends the request.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cli.NotBoth(cmd, "pause", "resume"); err != nil {
				return err
			}
			var change cluster.ChangeRepairInput
			if pause || resume {
				change.RebalancePaused = fmt.Sprint(pause)
			}
			if cmd.Flags().Changed("reencode") {
				change.Reencode = fmt.Sprint(reencode)
			}
			repair, err := changeRepair(cmd.Context(), cli.Data(cmd), change)
			if err != nil {
				return err
			}
			status, err := fetchStatus(cmd.Context(), cli.Data(cmd))
			if err != nil {
				return err
			}
			return cli.Print(cmd, repair, func(w io.Writer) error { return printBalance(w, repair, status) })
		},
	}
	cmd.Flags().BoolVar(&pause, "pause", false, "stop converting data and moving shards between nodes")
	cmd.Flags().BoolVar(&resume, "resume", false, "convert data and move shards again")
	cmd.Flags().BoolVar(&reencode, "reencode", false, "convert all data once, even while paused")
	return cli.ForCluster(cmd)
}

// changeRepair makes the change, if any, and returns the state of repair.
func changeRepair(ctx context.Context, data string, change cluster.ChangeRepairInput) (*cluster.Repair, error) {
	if change == (cluster.ChangeRepairInput{}) {
		return cli.Do(ctx, data, cluster.GetRepair, api.None{})
	}
	return cli.Do(ctx, data, cluster.ChangeRepair, change)
}

// printRepair prints the state of repair as text.
func printRepair(w io.Writer, r *cluster.Repair) error {
	table := cli.NewTable(w)
	fmt.Fprintf(table, "to do\t%s\n", repairBacklog(r))
	if r.UnreachableShards > 0 {
		fmt.Fprintf(table, "away\tblobs lack %d shards on nodes that don't answer; these are rebuilt once the nodes count as down\n", r.UnreachableShards)
	}
	if r.Blocked != "" {
		fmt.Fprintf(table, "blocked\t%s\n", r.Blocked)
	}
	if r.Leader == "" {
		fmt.Fprintln(table, "running\tunknown: there is no leader")
	} else {
		fmt.Fprintf(table, "running\t%s\n", running(r.Running))
		fmt.Fprintf(table, "done\t%d extents, %s, since %s became leader; %d attempts failed\n", r.Done, input.FormatBytes(r.DoneBytes), r.Leader, r.Failed)
	}
	for _, reason := range slices.Sorted(maps.Keys(r.Waiting)) {
		fmt.Fprintf(table, "waiting\t%d extents: %s\n", r.Waiting[reason], reason)
	}
	if r.MissingBytes > 0 {
		fmt.Fprintf(table, "missing\tabout %s, beside the room that is kept for pushes\n", input.FormatBytes(r.MissingBytes))
	}
	if r.OutdatedExtents > 0 {
		fmt.Fprintf(table, "outdated\t%d extents lack the layout of new ones\n", r.OutdatedExtents)
	}
	if r.LastError != "" {
		fmt.Fprintf(table, "last error\t%s\n", r.LastError)
	}
	rate := "any number of bytes"
	if r.Settings.AutoRate {
		rate = "as fast as clients leave room for (auto)"
	} else if r.Settings.BytesPerSecond > 0 {
		rate = input.FormatBytes(r.Settings.BytesPerSecond) + " per second"
	}
	fmt.Fprintf(table, "limits\teach node writes %s and repairs %d extents at once\n", rate, r.Settings.Concurrency)
	return table.Flush()
}

// repairBacklog lists the work that is left. It names no zeros, which would contradict the status: there, a blob also lacks
// the shards of nodes that are away.
func repairBacklog(r *cluster.Repair) string {
	var work []string
	if r.DegradedExtents > 0 {
		work = append(work, fmt.Sprintf("rebuild the missing or damaged shards of %d extents", r.DegradedExtents))
	}
	if r.DownShards > 0 {
		work = append(work, fmt.Sprintf("rebuild %d shards of nodes that are down", r.DownShards))
	}
	if r.DrainingShards > 0 {
		work = append(work, fmt.Sprintf("move %d shards off draining nodes", r.DrainingShards))
	}
	switch {
	case len(work) > 0:
		return strings.Join(work, "; ")
	case r.UnreachableShards > 0:
		return "wait for the nodes that are away"
	}
	return "no shard needs repair, as far as is known: 'atoll cluster scrub --now' looks for damage"
}

// running lists how many extents each node repairs.
func running(extents map[string]uint32) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(extents)) {
		parts = append(parts, fmt.Sprintf("%d extents on %s", extents[name], name))
	}
	return cmp.Or(strings.Join(parts, ", "), "nothing")
}

// printBalance prints how full the nodes are as text.
func printBalance(w io.Writer, r *cluster.Repair, s *cluster.Status) error {
	table := cli.NewTable(w)
	rebalance := "on"
	if r.Settings.RebalancePaused {
		rebalance = "paused"
	}
	reencode := "off"
	if r.Settings.Reencode {
		reencode = "on, until all data has the layout of new data"
	}
	fmt.Fprintf(table, "rebalance\t%s\nreencode\t%s\n", rebalance, reencode)
	if err := table.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(w)
	fmt.Fprintln(table, "NODE\tSTATE\tSHARDS\tHOLDS\tCAPACITY\tFULL")
	for _, n := range dataNodes(s) {
		full := 100 * float64(n.ShardBytes) / float64(max(n.CapacityBytes, 1))
		fmt.Fprintf(table, "%s\t%s\t%d\t%s\t%s\t%.1f %%\n", n.ID, n.State, n.Shards, input.FormatBytes(n.ShardBytes), input.FormatBytes(n.CapacityBytes), full)
	}
	return table.Flush()
}
