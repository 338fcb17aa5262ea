package cluster

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// compactionProgressInterval is the least time between two lines of progress.
const compactionProgressInterval = 5 * time.Second

// compacted is the JSON of 'atoll cluster gc --compact'.
type compacted struct {
	Collection any                  `json:"collection"`
	Nodes      []cluster.Compaction `json:"nodes"`
}

// compactAfter compacts the state of all nodes, and prints the result after that of a collection.
func compactAfter(cmd *cobra.Command, collection collected) error {
	started, err := cli.Run(cmd, cluster.Compact, api.None{})
	if err != nil {
		return fmt.Errorf("garbage was collected, but the compaction did not start: %w", err)
	}
	nodes := *started
	if err := awaitCompactions(cmd, nodes); err != nil {
		return fmt.Errorf("the nodes go on compacting, as 'atoll status' shows: %w", err)
	}
	var lines strings.Builder
	var failed []string
	for _, n := range nodes {
		if n.State == cluster.CompactionDone {
			fmt.Fprintf(&lines, "%s: compacted the state from %s to %s\n", n.Node, input.FormatBytes(n.BeforeBytes), input.FormatBytes(n.AfterBytes))
		} else {
			fmt.Fprintf(&lines, "%s: not compacted: %s\n", n.Node, cli.OneLine(n.Error))
			failed = append(failed, n.Node)
		}
	}
	err = cli.Printf(cmd, compacted{collection.answer, nodes}, "%s%s", collection.text, lines.String())
	if err == nil && len(failed) > 0 {
		return fmt.Errorf("the state was not compacted on %s", strings.Join(failed, ", "))
	}
	return err
}

// awaitCompactions updates nodes until none waits or runs.
func awaitCompactions(cmd *cobra.Command, nodes []cluster.Compaction) error {
	printed := time.Now()
	failures := 0
	for slices.ContainsFunc(nodes, isUnderWay) {
		if err := loop.Sleep(cmd.Context(), taskPoll); err != nil {
			return err
		}
		latest, err := cli.Run(cmd, cluster.GetCompaction, api.None{})
		if err != nil {
			failures++
			if failures > taskPatience {
				return err
			}
			continue
		}
		failures = 0
		updateCompactions(nodes, *latest)
		if time.Since(printed) >= compactionProgressInterval {
			printed = time.Now()
			printCompactionProgress(cmd.ErrOrStderr(), nodes)
		}
	}
	return nil
}

func isUnderWay(c cluster.Compaction) bool {
	return c.State == cluster.CompactionWaiting || c.State == cluster.CompactionRunning
}

// updateCompactions changes only those that are under way: a node that has missed the request would report an earlier result.
func updateCompactions(nodes, latest []cluster.Compaction) {
	for i, n := range nodes {
		if !isUnderWay(n) {
			continue
		}
		at := slices.IndexFunc(latest, func(c cluster.Compaction) bool { return c.Node == n.Node })
		if at < 0 || latest[at].State == cluster.CompactionIdle {
			nodes[i].State = cluster.CompactionFailed
			nodes[i].Error = "the node was restarted or removed meanwhile: try again"
		} else {
			nodes[i] = latest[at]
		}
	}
}

func printCompactionProgress(w io.Writer, nodes []cluster.Compaction) {
	for _, n := range nodes {
		if n.State == cluster.CompactionRunning {
			fmt.Fprintf(w, "%s: compacting %s, the copy has %s\n", n.Node, input.FormatBytes(n.BeforeBytes), input.FormatBytes(n.CopiedBytes))
		}
	}
}
