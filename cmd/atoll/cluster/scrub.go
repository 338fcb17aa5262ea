package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// scrubPoll is the interval at which scrub --now asks for progress.
const scrubPoll = time.Second

// NewScrubCommand returns the command 'atoll cluster scrub'.
func NewScrubCommand() *cobra.Command {
	var now bool
	cmd := &cobra.Command{
		Use:   "scrub",
		Short: "Check all stored shards for corruption",
		Long: `Show the progress of the scrub, which finds bit rot. Within scrub.period each node reads all
its shards once, and corrupt or missing ones are rebuilt.

With --now, all nodes start at once, each limited by scrub.bytes-per-second, and the
command waits for them. It fails if they found damage, or if a node did not answer.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			scrubs, err := scrub(cmd.Context(), cli.Data(cmd), now)
			if err != nil {
				return err
			}
			err = cli.Print(cmd, scrubs, func(w io.Writer) error { return printScrubs(w, scrubs) })
			if now {
				err = errors.Join(err, verdictOf(scrubs))
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&now, "now", false, "have all nodes check all their shards now, and wait for them")
	return cli.ForCluster(cmd)
}

// scrub returns the nodes' progress. With now it starts them and waits until they have finished.
func scrub(ctx context.Context, data string, now bool) ([]cluster.Scrub, error) {
	op := cluster.GetScrub
	if now {
		op = cluster.StartScrub
	}
	isRunning := func(s cluster.Scrub) bool { return s.Running }
	for {
		scrubs, err := cli.DoBriefly(ctx, data, op, api.None{})
		if err != nil {
			return nil, err
		}
		if !now || !slices.ContainsFunc(*scrubs, isRunning) {
			return *scrubs, nil
		}
		if loop.Sleep(ctx, scrubPoll) != nil {
			return nil, fmt.Errorf("stopped waiting; the scrub continues: %w", ctx.Err())
		}
		op = cluster.GetScrub
	}
}

// verdictOf returns an error if a scrub found damage or could not run.
func verdictOf(scrubs []cluster.Scrub) error {
	var found uint64
	var silent []error
	for _, s := range scrubs {
		if s.Error != "" {
			silent = append(silent, fmt.Errorf("node %s was not scrubbed: %s", s.Node, s.Error))
		}
		if s.Last != nil {
			found += s.Last.Damaged + s.Last.Missing
		}
	}
	if found > 0 {
		silent = append(silent, fmt.Errorf("%d shards were damaged or missing and are being rebuilt: 'atoll status' is ok once that is done, or names what is lost", found))
	}
	return errors.Join(silent...)
}

// printScrubs prints the nodes' progress as text.
func printScrubs(w io.Writer, scrubs []cluster.Scrub) error {
	table := cli.NewTable(w)
	fmt.Fprintln(table, "NODE\tSCRUB\tSHARDS\tBYTES\tDAMAGED\tMISSING\tLAST ENDED")
	for _, s := range scrubs {
		if s.Error != "" {
			fmt.Fprintf(table, "%s\tno answer\t\t\t\t\t%s\n", s.Node, s.Error)
			continue
		}
		state, pass, ended := "idle", s.Last, "never"
		if s.Running {
			state, pass = fmt.Sprintf("%.1f %%", s.DonePercent), s.Current
		}
		if s.Last != nil && s.Last.Ended != nil {
			ended = s.Last.Ended.Local().Format(time.DateTime)
		}
		if pass == nil {
			pass = &cluster.ScrubPass{}
		}
		fmt.Fprintf(table, "%s\t%s\t%d\t%s\t%d\t%d\t%s\n", s.Node, state, pass.Shards, input.FormatBytes(pass.Bytes), pass.Damaged, pass.Missing, ended)
	}
	return table.Flush()
}
