package moving

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/internal/tty"
	"github.com/atollregistry/atoll/consensus/util/flow"
	"github.com/atollregistry/atoll/gateway/transfer"
)

// logInterval is the time between lines of progress that go to no terminal.
const logInterval = 10 * time.Second

// copyWithProgress is transfer.Copy that tells on standard error how far it is, and the watchdog of all progress.
func copyWithProgress(cmd *cobra.Command, watchdog *flow.Watchdog, source transfer.Source, target transfer.Target, selections []transfer.Selection, options transfer.Options) (*transfer.Report, error) {
	w := cmd.ErrOrStderr()
	terminal := tty.Is(w)
	began, logged, width := time.Now(), time.Now(), 0
	var last transfer.Counts
	options.Progress = func(n transfer.Counts) {
		if n != last {
			last = n
			watchdog.NoteProgress()
		}
		line := fmt.Sprintf("%d of %d repositories, %s, %s, %s", n.RepositoriesDone, n.Repositories,
			cli.Count(n.Tags+n.TagsUnchanged, "tag"), cli.Count(n.Faults, "fault"), input.FormatBytes(uint64(n.Bytes)))
		if !options.DryRun {
			line += " at " + input.FormatBytes(uint64(float64(n.Bytes)/time.Since(began).Seconds())) + "/s"
		}
		if terminal {
			width = max(width, len(line))
			fmt.Fprintf(w, "\r%-*s", width, line)
		} else if time.Since(logged) >= logInterval {
			logged = time.Now()
			fmt.Fprintln(w, line)
		}
	}
	report, err := transfer.Copy(cmd.Context(), source, target, selections, options)
	if width > 0 {
		fmt.Fprintf(w, "\r%*s\r", width, "")
	}
	return report, err
}

func printFindings(w io.Writer, report *transfer.Report) {
	for _, finding := range report.Findings {
		fmt.Fprintf(w, "%-11s  %s\n", finding.Kind, cli.OneLine(finding.String()))
	}
	if more := report.Faults + report.Notes - len(report.Findings); more > 0 {
		fmt.Fprintf(w, "and %d more: take fewer repositories at a time to see them\n", more)
	}
}

func images(report *transfer.Report) string {
	return cli.Count(report.Tags, "tag") + " and " + cli.Count(report.Manifests, "manifest")
}

func blobs(report *transfer.Report) string {
	return cli.Count(report.Blobs, "blob") + ", " + input.FormatBytes(uint64(report.Bytes))
}
