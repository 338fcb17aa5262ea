// Package events has the command that shows what happens in a registry.
package events

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/argument"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/gateway/api/events"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/node/operator"
)

// NewCommand returns the command 'atoll repository events'.
func NewCommand() *cobra.Command {
	var data string
	var asJSON bool
	query := &operator.EventQuery{}
	cmd := &cobra.Command{
		Use:   "events [REPOSITORY]",
		Short: "Show what has happened to images, tags and repositories",
		Long: `Show what has happened in repositories that you may pull from, the oldest event first.
With --follow, the command shows events as they come, from now on or after a cursor, and
continues at another node when one stops. --json prints the cursor of each event.`,
		Example: "  atoll repository events --repository 'team/**'\n  atoll repository events --follow --action tag_moved --json",
		PreRunE: imagename.InFlag(&query.Repository, reference.ToLook),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if query.Follow && query.After == "" {
				query.After = "now"
			}
			query.Actions = strings.FieldsFunc(strings.Join(query.Actions, ","), func(c rune) bool { return c == ',' })
			show := printEvent
			if asJSON {
				show = printLine
			}
			return (&reader{data: data, query: query, out: cmd.OutOrStdout(), notes: cmd.ErrOrStderr(), show: show}).run(cmd.Context())
		},
	}
	cli.AddDataFlag(cmd.Flags(), &data)
	cmd.Flags().BoolVarP(&query.Follow, "follow", "f", false, "keep showing new events as they happen")
	cmd.Flags().StringVar(&query.After, "after", "", "begin after the event with this `CURSOR`")
	cmd.Flags().StringVar(&query.Repository, "repository", "", "only events of this repository, or of those that match a `PATTERN` like team/**")
	cmd.Flags().StringArrayVar(&query.Actions, "action", nil, "only events with this `ACTION`, like tag_moved; repeatable, or with commas")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print each event as a line of JSON")
	return argument.ForFlag(cmd, "repository")
}

func printEvent(w io.Writer, event events.Event, _ []byte) error {
	name, digest := cmp.Or(event.Repository, event.Signer), cmp.Or(event.NewDigest, event.OldDigest)
	if r := event.Ruling; r != nil {
		name, digest = cmp.Or(r.Repositories, r.ID), r.Digest
	}
	if event.Tag != "" {
		name += ":" + event.Tag
	}
	if algorithm, sum, _ := strings.Cut(digest, ":"); len(sum) > shortDigest {
		digest = algorithm + ":" + sum[:shortDigest]
	}
	last := cmp.Or(describeFindings(event.Findings), describeLoss(event.Loss), event.Account)
	_, err := fmt.Fprintf(w, "%s  %-18s  %s  %s  %s\n", event.Time.Local().Format(time.DateTime), event.Action, name, cli.Dash(digest), cli.Dash(cli.OneLine(last)))
	return err
}

// describeLoss is like "tags v1 latest; tried caches, backups"; empty for nil.
func describeLoss(loss *events.LostLayer) string {
	if loss == nil {
		return ""
	}
	return fmt.Sprintf("tags %s; tried %s", cli.Dash(strings.Join(loss.Tags, " ")), strings.Join(loss.Tried, ", "))
}

// describeFindings is like "2 new, up to high: CVE-2026-1234 CVE-2026-2345"; empty for nil.
func describeFindings(f *events.NewFindings) string {
	if f == nil {
		return ""
	}
	return fmt.Sprintf("%d new, up to %s: %s", f.Count, f.Severity, strings.Join(f.IDs, " "))
}

// shortDigest is how many digits tell images apart for people.
const shortDigest = 12

func printLine(w io.Writer, _ events.Event, line []byte) error {
	_, err := fmt.Fprintf(w, "%s\n", line)
	return err
}
