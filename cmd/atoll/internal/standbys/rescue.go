package standbys

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/standbys"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

func newRescueCommand() *cobra.Command {
	var options standbys.RescueOptions
	cmd := &cobra.Command{
		Use: "rescue [REPOSITORIES]", Short: "Bring what only this site has to the primary", Args: cobra.MaximumNArgs(1),
		Long: `Run it at the old site after a forced promotion. It brings bans, projects without their members, and then images and tags.
It also repeats deletions, removals and moves of tags, unless the primary has changed them since.
It brings back nothing that was deleted there. If it is cut off, run it again.`,
		Example: "  atoll standby rescue --dry-run\n  atoll standby rescue\n  atoll standby rescue 'scratch/**' --discard",
		PreRunE: imagename.InLastArgument(reference.ToChange),
		RunE: func(cmd *cobra.Command, args []string) error {
			options.Repositories = cmp.Or(args...)
			if options.Discard && !options.DryRun && cli.Watched(cmd) {
				if err := cli.CountDown(cmd, []string{"what only this site has in " + cmp.Or(options.Repositories, "all repositories")}); err != nil {
					return err
				}
			}
			report, err := cli.RunLong(cmd, standbys.Rescue, api.WithBody(options))
			if err != nil {
				return err
			}
			return cli.Print(cmd, report, func(w io.Writer) error { return printRescue(w, report, options.DryRun) })
		},
	}
	flags := cmd.Flags()
	flags.BoolVar(&options.DryRun, "dry-run", false, "only say what would happen")
	flags.BoolVar(&options.Force, "force", false, "do without changes of rules that the primary lacks; with REPOSITORIES, without any restriction")
	flags.BoolVar(&options.Discard, "discard", false, "delete them for good instead; a fenced site must follow first")
	cli.AddYesFlag(cmd)
	return cli.ForCluster(cmd)
}

func printRescue(w io.Writer, report *standbys.RescueReport, dryRun bool) error {
	for _, record := range report.Records {
		if record.By != "" {
			record.What += ", by " + record.By
		}
		fmt.Fprintf(w, "%-10s %s\n", record.Outcome, cli.OneLine(record.What))
		if record.Reason != "" {
			fmt.Fprintf(w, "%-10s %s\n", "", cli.OneLine(record.Reason))
		}
	}
	fmt.Fprintln(w, cmp.Or(report.Summary(), "this site lists nothing of that kind to rescue: 'atoll standby follow URL --dry-run' compares it with another"))
	if dryRun {
		fmt.Fprintln(w, nothingChanged)
	}
	if refused := report.Counts[standbys.Refused]; refused > 0 {
		return fmt.Errorf("the primary does not take %s, which this site keeps: mend the reasons above, and run the command again", cli.Count(refused, "record"))
	}
	return nil
}
