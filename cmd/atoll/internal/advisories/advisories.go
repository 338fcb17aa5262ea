// Package advisories has the commands that manage the feed of advisories.
package advisories

import (
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

// NewCommand returns the command 'atoll security advisories'.
func NewCommand() *cobra.Command {
	return cli.WithData(cli.NewGroup("advisories", "Load the advisories that images are compared with",
		`atoll finds vulnerabilities by comparing the packages of images with a feed of advisories,
which it compiles from the bulk export of OSV. It ships with none, and fetches none unless you
tell it to. To refresh the feed on a schedule, set advisories.source with 'atoll cluster settings set'.`,
		newLoadCommand(), newStatusCommand(), newUnloadCommand()))
}

func newStatusCommand() *cobra.Command {
	return cli.WithJSON(&cobra.Command{
		Use: "status", Short: "Show how old the advisories are, what they cover, and how they are refreshed", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.Show(cmd, vulnerabilities.GetAdvisories, api.None{}, printStatus)
		},
	})
}

func printStatus(w io.Writer, s *vulnerabilities.Status) error {
	table := cli.NewTable(w)
	row := func(cells ...string) { fmt.Fprintln(table, cli.Row(cells...)) }
	if s.Feed == nil {
		row("feed", "none: load one with 'atoll security advisories load'")
	} else {
		row("feed", s.Image)
		row("date", fmt.Sprintf("%s (%s old)", s.Feed.Date.Local().Format(time.DateTime), age(time.Since(s.Feed.Date))))
		row("records", records(s))
		row("loaded", fmt.Sprintf("%s from %s, by %s", s.Loaded.Local().Format(time.DateTime), s.Source, cli.Dash(s.LoadedBy)))
	}
	switch schedule := s.Schedule; {
	case schedule == nil:
		row("refresh", "never: advisories.source is not set")
	case schedule.Next.IsZero():
		row("refresh", fmt.Sprintf("every %s from %s; the first one is due", schedule.Every, schedule.Source))
	default:
		row("refresh", fmt.Sprintf("every %s from %s; next at %s", schedule.Every, schedule.Source, schedule.Next.Local().Format(time.DateTime)))
	}
	for _, dropped := range s.Dropped {
		row("dropped", dropped.String())
	}
	for _, problem := range s.Problems {
		row("problem", problem)
	}
	if err := table.Flush(); err != nil || len(s.Tables) == 0 {
		return err
	}
	fmt.Fprintln(w)
	row("ECOSYSTEM", "RECORDS", "NEWEST", "SIZE")
	for _, t := range s.Tables {
		row(t.Name, strconv.FormatUint(t.Records, 10), t.Date.Format(time.DateOnly), input.FormatBytes(t.Bytes))
	}
	return table.Flush()
}

func records(s *vulnerabilities.Status) string {
	text := cli.Count(s.Records, "record") + " in " + cli.Count(len(s.Tables), "table")
	if s.Malformed > 0 {
		text += fmt.Sprintf("; %d more could not be read", s.Malformed)
	}
	dropped := -int(s.Malformed)
	for _, d := range s.Dropped {
		dropped += d.Records
	}
	if dropped > 0 {
		text += fmt.Sprintf("; %d dropped", dropped)
	}
	return text
}

func age(d time.Duration) string {
	if hours := int(max(0, d.Hours())); hours < 48 {
		return cli.Count(hours, "hour")
	}
	return cli.Count(int(d.Hours()/24), "day")
}

func newUnloadCommand() *cobra.Command {
	return cli.WithJSON(&cobra.Command{
		Use: "unload", Short: "Do without advisories",
		Long: `Do without advisories. Vulnerabilities are then unknown, so gates that ask about them admit
no further images. The feed stays in atoll/advisories until you delete it.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			done, err := cli.Run(cmd, vulnerabilities.UnloadAdvisories, api.None{})
			if err != nil {
				return err
			}
			return cli.Printf(cmd, done, "no advisories are loaded now\n")
		},
	})
}
