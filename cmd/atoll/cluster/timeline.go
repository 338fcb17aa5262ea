package cluster

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/timeline"
)

// showTimeline is 'atoll status --history'.
func showTimeline(cmd *cobra.Command) error {
	return cli.PrintList(cmd, timeline.ListTimeline, api.Page{}, []string{"TIME", "LASTED", "WHAT"}, timelineRow)
}

func timelineRow(entry timeline.TimelineEntry) []string {
	what := entry.Summary
	if entry.Reason != "" {
		what += ": " + entry.Reason
	}
	entry.First = entry.First.Local()
	if repeats := entry.Repeats(); repeats != "" {
		what += " (" + repeats + ")"
	}
	return []string{entry.Since.Local().Format(time.DateTime), cli.Dash(entry.Lasted()), what}
}
