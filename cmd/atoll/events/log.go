package events

import (
	"cmp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/internal/argument"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/gateway/api/events"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// NewLogCommand returns the command 'atoll log'.
func NewLogCommand() *cobra.Command {
	var repository, project, account string
	var since input.Moment
	cmd := &cobra.Command{
		Use:        "log [REPOSITORY]",
		SuggestFor: []string{"audit", "activity"},
		Short:      "Show what people, retention and garbage collection have changed",
		Long: `Show the changes in repositories that you may pull from, the newest first. Owners also see
what has changed in their projects, and operators what has in accounts, nodes, settings and the
policy. Every node has the same log, for retention.trail (90 days).`,
		Example: "  atoll log team/app --since 7d\n  atoll log --account robot:ci --json\n  atoll log --project payments",
		PreRunE: imagename.InFlag(&repository, reference.ToLook),
		RunE: func(cmd *cobra.Command, _ []string) error {
			imagename.WarnIfAbsent(cmd, project)
			columns := []string{"TIME", "BY", "ACTION", "WHAT", "DETAILS"}
			in := events.ListLogInput{Repository: repository, Project: project, Account: account, Since: since.Time}
			if account != "" {
				warnIfIdle(cmd, account)
			}
			return cli.PrintList(cmd, events.ListLog, in, columns, logRow)
		},
	}
	cmd.Flags().StringVar(&repository, "repository", "", "only changes in this `REPOSITORY`")
	cmd.Flags().StringVar(&project, "project", "", "only changes of this `PROJECT`, and in its repositories")
	cmd.Flags().StringVar(&account, "account", "", "only changes by this `ACCOUNT`, like ann, shop+ci or operator")
	cmd.Flags().Var(&since, "since", "only changes since this `TIME`, or since so long ago")
	return cli.ForCluster(argument.ForFlag(cmd, "repository"))
}

// warnIfIdle says so if the log has nothing by an account. An empty table alone would look like proof that nothing has happened.
func warnIfIdle(cmd *cobra.Command, account string) {
	first, err := cli.Run(cmd, events.ListLog, events.ListLogInput{Account: account, Limit: 1})
	if err == nil && len(first.Items) == 0 && first.Next == "" {
		const advice = ": check the name, and write a removed robot as robot:NAME; pulls are only in the audit log"
		cli.PrintWarnings(cmd.ErrOrStderr(), []string{"the log has no change by " + account + " that you may see" + advice})
	}
}

func logRow(e events.LogEntry) []string {
	digest := cmp.Or(e.NewDigest, e.OldDigest)
	details := []string{digest[:min(len(digest), len("sha256:")+shortDigest)], e.Cause, describeFindings(e.Findings)}
	if e.Repository != "" {
		details = append(details, e.Subject)
	}
	if e.Bytes > 0 {
		details = append(details, input.FormatBytes(e.Bytes))
	}
	if e.Forever {
		details = append(details, "forever")
	}
	details = append(details, strings.ReplaceAll(e.Details, "\n", "; "))
	what := cmp.Or(strings.TrimSuffix(e.Repository+":"+e.Tag, ":"), e.Subject)
	return []string{e.Time.Local().Format(time.DateTime), cli.Dash(e.Account), e.Action, cli.Dash(what), cli.Dash(strings.Join(strings.Fields(strings.Join(details, " ")), " "))}
}
