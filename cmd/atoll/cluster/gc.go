package cluster

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/internal/rules"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// NewCollectCommand returns the command 'atoll cluster gc'.
func NewCollectCommand() *cobra.Command {
	var dryRun, skipGrace, compact bool
	spare := input.Lifetime(time.Hour)
	cmd := &cobra.Command{
		Use:   "gc",
		Short: "Delete unreferenced data now, or show what would be deleted",
		Long: `Delete data whose grace period is over: blobs that no manifest refers to, abandoned
uploads and images that nobody tagged or pulled in collect.untagged. The leader does the same
every collect.interval, but gives manifests the notice of retention first. Pushes and pulls
continue. Disk space is freed an hour or two later.

--skip-grace frees at once all that nothing refers to, except what was pushed, mounted or
confirmed by HEAD in the last hour. Deleted images keep their space while they can be
restored: delete them with --forever.

--compact then shrinks the file with each node's metadata, one node at a time, and returns
when all are done. Nodes also do that by themselves.`,
		Example: "  atoll cluster gc --dry-run",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var collection collected
			var err error
			switch {
			case compact && dryRun:
				return errors.New("--compact has no dry run: 'atoll status' shows the size of the state")
			case skipGrace:
				collection, err = collectNow(cmd, cluster.CollectNowInput{Spare: spare.String(), DryRun: dryRun})
			case cmd.Flags().Changed("spare"):
				return errors.New("--spare needs --skip-grace")
			default:
				collection, err = collectDue(cmd, dryRun)
			}
			if err != nil {
				return err
			}
			if compact {
				return compactAfter(cmd, collection)
			}
			return cli.Printf(cmd, collection.answer, "%s", collection.text)
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "delete nothing")
	cmd.Flags().BoolVar(&skipGrace, "skip-grace", false, "free the space now, without waiting for collect.grace")
	cmd.Flags().BoolVar(&compact, "compact", false, "then compact the state on all nodes")
	cmd.Flags().Var(&spare, "spare", "with --skip-grace, spare what a push has touched within this `TIME`; pushes that take longer fail")
	return cli.ForCluster(cmd)
}

// collected is the result of a collection, for programs and for people.
type collected struct {
	answer any
	text   string
}

// collectTimeout bounds one collection on request. The leader's own rounds collect the rest.
const collectTimeout = 10 * time.Minute

// collectDue collects what is past its grace.
func collectDue(cmd *cobra.Command, dryRun bool) (collected, error) {
	in := cluster.CollectInput{DryRun: dryRun}
	collection, err := cli.DoWithin(cmd.Context(), collectTimeout, cli.Data(cmd), cluster.Collect, in)
	if err != nil {
		return collected{}, err
	}
	var text strings.Builder
	err = printCollection(&text, collection)
	_ = rules.PrintUntagged(cmd, &text, "**") // The collection is done, and its report does without this hint.
	return collected{collection, text.String()}, err
}

// collectNow collects without grace, and says what that has freed.
func collectNow(cmd *cobra.Command, query cluster.CollectNowInput) (collected, error) {
	freed, err := cli.RunLong(cmd, cluster.CollectNow, query)
	if err != nil {
		return collected{}, err
	}
	if freed.Warning != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning:", freed.Warning)
	}
	size := fmt.Sprintf("%s (%d bytes)", input.FormatBytes(freed.FreedBytes), freed.FreedBytes)
	said := fmt.Sprintf("freed %s in %s, %s on disks with parity\n", size, cli.Count(freed.Blobs, "blob"), input.FormatBytes(freed.ShardBytes))
	if freed.DryRun {
		said = "dry run: nothing was deleted; 'atoll cluster gc --skip-grace' would free " + size + "\n"
	}
	if freed.SparedBytes > 0 {
		said += "spared " + input.FormatBytes(freed.SparedBytes) + " that pushes may still need: see --spare\n"
	}
	if freed.HistoryBytes > 0 {
		said += historyHint(freed.HistoryBytes)
	}
	return collected{freed, said}, nil
}

func historyHint(bytes uint64) string {
	return "history keeps " + input.FormatBytes(bytes) + ": 'atoll repository usage' shows where, and 'atoll delete --history' frees it\n"
}

// printCollection prints a collection as text.
func printCollection(w io.Writer, c *cluster.Collection) error {
	for _, garbage := range c.Garbage {
		for _, name := range garbage.Names {
			fmt.Fprintf(w, "%s %s\n", garbage.Kind, name)
		}
		if more := garbage.Due - len(garbage.Names); more > 0 {
			fmt.Fprintf(w, "%s: %d more\n", garbage.Kind, more)
		}
	}
	table := cli.NewTable(w)
	fmt.Fprintln(table, "WHAT\tDUE\tBYTES\tLATER\tBYTES")
	for _, garbage := range c.Garbage {
		if garbage.Kept {
			fmt.Fprintf(table, "%s\tkept\t\t\t\n", garbage.Kind)
			continue
		}
		fmt.Fprintf(table, "%s\t%d\t%s\t%d\t%s\n", garbage.Kind,
			garbage.Due, input.FormatBytes(garbage.DueBytes), garbage.Later, input.FormatBytes(garbage.LaterBytes))
	}
	if err := table.Flush(); err != nil {
		return err
	}
	verdict := fmt.Sprintf("deleted %d records", c.Dropped)
	if c.DryRun {
		verdict = "dry run: nothing was deleted"
		if c.FreedBytes+c.FreedLaterBytes > 0 {
			verdict += fmt.Sprintf("; 'atoll cluster gc' would free %s now and %s later", input.FormatBytes(c.FreedBytes), input.FormatBytes(c.FreedLaterBytes))
		}
	}
	if _, err := fmt.Fprintln(w, verdict); err != nil || c.Unrecorded.Shards == 0 {
		return err
	}
	_, err := fmt.Fprintf(w, "deleted earlier: %s\n", awaitsSweep(c.Unrecorded))
	return err
}

// awaitsSweep describes shards on disks that no record mentions.
func awaitsSweep(s cluster.ShardCount) string {
	return fmt.Sprintf("%d shards (%s) are still on disk, for up to two hours", s.Shards, input.FormatBytes(s.Bytes))
}
