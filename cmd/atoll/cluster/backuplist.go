package cluster

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/internal/argument"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// backupTime is in UTC, like the schedule.
const backupTime = time.DateTime + " UTC"

func newBackupListCommand() *cobra.Command {
	var source backupSource
	cmd := &cobra.Command{
		Use:   "list [--from] PLACE",
		Short: "List the backups in a folder or a bucket",
		Long: `List the backups in a folder or at s3://BUCKET/PREFIX, newest first. No node has to run.
Scheduled backups are good, or partial if blobs could not be read; manual ones were made
by 'atoll backup'. 'atoll cluster restore' uses the current backup, unless you name another metadata file.
An incomplete backup is of a standby that had not copied everything from its primary.`,
		Example: "  atoll backup list /backup/atoll",
		RunE: func(cmd *cobra.Command, _ []string) error {
			from, err := source.location()
			if err != nil {
				return err
			}
			all, err := from.List(cmd.Context())
			if err != nil {
				return fmt.Errorf("list backups: %w", err)
			}
			if len(all) == 0 && from.IsS3() && from.At.IsZero() {
				return cli.Printf(cmd, all, "%s has no backups; in a bucket with versioning, --at TIME shows those that it had\n", from.Path)
			}
			if len(all) == 0 {
				return cli.Printf(cmd, all, "%s has no backups\n", from.Path)
			}
			return cli.Print(cmd, all, func(w io.Writer) error {
				table := cli.NewTable(w)
				fmt.Fprintln(table, "TIME\tKIND\tFILE")
				for _, one := range all {
					if one.Incomplete {
						one.Kind += ", incomplete"
					}
					if one.Current {
						one.Kind += ", current"
					}
					if one.SealKeys != "" {
						one.Kind += ", needs the seal key " + cli.OneLine(one.SealKeys)
					}
					fmt.Fprintf(table, "%s\t%s\t%s\n", one.Time.Format(backupTime), one.Kind, cli.OneLine(one.Metadata))
				}
				return table.Flush()
			})
		},
	}
	source.addFlags(cmd, "`PLACE` of the backups")
	return cli.WithJSON(argument.ForFlag(cmd, "from"))
}

// backupLine describes a folder of scheduled backups for the status.
func backupLine(b cluster.BackupStatus) string {
	line := "none yet"
	if b.Last != nil {
		line = "last good " + b.Last.Format(backupTime)
	}
	if b.Kept > 0 {
		line += fmt.Sprintf(", %s, %d kept", input.FormatBytes(b.Bytes), b.Kept)
	}
	line += fmt.Sprintf(" in %s on %s", b.Folder, strings.Join(b.Nodes, ", "))
	switch {
	case b.Running:
		line += "; one is running"
	case b.Next != nil && b.Next.After(time.Now()):
		line += "; next " + b.Next.Format(backupTime)
	}
	return line
}
