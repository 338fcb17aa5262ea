package mirrors

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/mirrors"
)

func newListCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "list", Short: "List the mirrors", Example: "  atoll mirror list", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			columns := []string{"NAME", "STATE", "COMPLETE AS OF", "REGISTRY", "REPOSITORIES", "TAGS"}
			return cli.PrintList(cmd, mirrors.ListMirrors, api.Page{}, columns, func(m mirrors.Mirror) []string {
				return []string{m.Name, m.State, cli.Dash(date(m.Complete)), m.Other(), strings.Join(m.Repositories, ","), strings.Join(m.Tags, ",")}
			})
		},
	})
}

// date is empty for the zero time.
func date(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.Local().Format(time.DateTime)
}

func printMirror(w io.Writer, _ string, m *mirrors.Mirror) error {
	row := func(name, value string) {
		if value != "" {
			fmt.Fprintf(w, "%-16s%s\n", name, cli.OneLine(value))
		}
	}
	row("mirror", m.Name+" "+m.Rule())
	row("login", m.User)
	row("password file", m.NodePasswordFile)
	row("state", m.State)
	row("node", m.Node)
	row("complete as of", cli.Dash(date(m.Complete)))
	row("so far", fmt.Sprintf("%s and %s copied, %s deleted", cli.Count(m.CopiedTags, "tag"), input.FormatBytes(m.CopiedBytes), cli.Count(m.DeletedTags, "tag")))
	row("no events", m.FeedError)
	row("next run", date(m.Next))
	if run := m.Running; run != nil {
		row("runs since", date(run.Started)+"; "+run.Summary())
		row("waiting", waiting(run))
	}
	if run := m.Last; run != nil {
		row("last run", date(run.Ended)+"; "+run.Summary())
		row("error", run.Error)
		printLines(w, run.Findings)
	}
	printHold(w, m)
	return nil
}

// waiting is empty unless a run obeys a rate limit.
func waiting(run *mirrors.MirrorRun) string {
	if run.PausedUntil.IsZero() {
		return ""
	}
	return "until " + date(run.PausedUntil) + ", as the other registry's rate limit asks"
}

func printHold(w io.Writer, m *mirrors.Mirror) {
	if m.Hold == nil {
		return
	}
	fmt.Fprintf(w, "\nheld: %s\n", m.Hold.Reason)
	printLines(w, m.Hold.Tags)
	fmt.Fprintf(w, "to make the target follow the source: atoll mirror run %s --confirm %s\n", m.Name, m.Hold.ID)
}

func printLines(w io.Writer, lines []string) {
	for _, line := range lines {
		fmt.Fprintln(w, " ", cli.OneLine(line))
	}
}
