package cluster

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/internal/argument"
	"github.com/atollregistry/atoll/cmd/atoll/internal/backupflags"
	backups "github.com/atollregistry/atoll/node/backup"
)

// NewBackupCommand returns the command 'atoll backup'.
func NewBackupCommand() *cobra.Command {
	var data, to string
	var blobs, reread, takeOver bool
	var access backupflags.Flags
	cmd := &cobra.Command{
		Use:   "backup --to PLACE",
		Short: "Back up a running cluster",
		Long: `Copy the cluster's metadata and all blobs to a PLACE: a folder, or s3://BUCKET/PREFIX. Blobs
from earlier backups are not copied again. Give each cluster its own place. 'atoll cluster
restore' loads such a backup into an empty cluster of any size. The backup contains password
hashes. It has the secrets for other servers only if it is encrypted or they are sealed.

With --blobs=false, write only the metadata, to a PLACE or a file: repositories, tags,
manifests, accounts and the placement of blobs. That restores no image.

With --key-file, all files are encrypted. The first encrypted backup requires an empty place.

Nodes make such backups by themselves, and remove old ones, with the setting backup.to.
'atoll backup now' has them make one at once, and works from any machine.`,
		Example: `  atoll backup --to /mnt/backup/registry --data /var/lib/atoll    # on a node's machine
  atoll backup --to s3://backups/atoll --key-file backup.key --s3-endpoint https://s3.example.net --s3-credentials-file s3.ini`,
		ValidArgs: []string{"create"}, // Other programs need this verb.
		Args:      cobra.MatchAll(cobra.MaximumNArgs(1), cobra.OnlyValidArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case to == "":
				return errors.New("--to is missing: name the folder for the backup, or run 'atoll backup now' for the scheduled one")
			case !blobs && (reread || takeOver):
				return errors.New("--reread and --take-over copy blobs: leave out --blobs=false")
			}
			location, err := access.Location(to)
			if err != nil {
				return fmt.Errorf("--to: %w", err)
			}
			if blobs && location.IsFile() {
				return fmt.Errorf("--to: %s names a file, which can't hold the layers: name a folder, or add --blobs=false for the metadata alone", to)
			}
			return backup(cmd, data, location, blobs, reread, takeOver)
		},
	}
	cli.AddNodeFlag(cmd.Flags(), &data, "a backup contains the cluster's secrets, which are never sent over the registry port: run 'atoll backup' on a node's machine, with --data, or 'atoll backup now' from here")
	cmd.Flags().StringVar(&to, "to", "", "a folder, s3://BUCKET/PREFIX or, with --blobs=false, a file")
	access.Add(cmd.Flags())
	cmd.Flags().BoolVar(&blobs, "blobs", true, "copy the layers and other blobs")
	cmd.Flags().BoolVar(&reread, "reread", false, "check the digests of blobs from earlier backups, and replace corrupt ones")
	cmd.Flags().BoolVar(&takeOver, "take-over", false, "continue in the place of the lost cluster that this one was restored from")
	cmd.AddCommand(newBackupNowCommand(), newBackupListCommand(), newBackupCheckCommand(), newKeygenCommand())
	return cli.WithJSON(cmd)
}

func backup(cmd *cobra.Command, data string, to backups.Location, blobs, reread, takeOver bool) error {
	to.Watchdog = cli.WarnOfStandstill(cmd.ErrOrStderr(), to.Path)
	defer to.Watchdog.Disarm()
	summary, err := cli.AskNode(data, func(folder string) (*backups.BackupSummary, error) {
		if takeOver {
			return to.TakeOver(cmd.Context(), folder, reread)
		}
		if !blobs && !to.IsFolder() {
			return to.BackupMetadata(cmd.Context(), folder)
		}
		return to.Backup(cmd.Context(), folder, blobs, reread)
	})
	if err != nil {
		return err
	}
	return cli.Print(cmd, summary, func(w io.Writer) error { return printBackup(w, summary, blobs) })
}

func printBackup(w io.Writer, summary *backups.BackupSummary, blobs bool) error {
	fmt.Fprintf(w, "cluster %s as of log index %d is in %s\n", summary.Cluster, summary.LogIndex, summary.Metadata)
	if blobs {
		fmt.Fprintf(w, "%d blobs, %s; %d of them new, %s\n", summary.Blobs, input.FormatBytes(summary.BlobBytes), summary.Copied, input.FormatBytes(summary.CopiedBytes))
	}
	if summary.Replaced > 0 {
		fmt.Fprintf(w, "%d blobs in the backup were damaged, and are replaced\n", summary.Replaced)
	}
	if summary.SecretsLeftOut > 0 {
		fmt.Fprintf(w, "it leaves out %s for other servers, which only a backup with --key-file has\n", cli.Count(summary.SecretsLeftOut, "secret"))
	}
	return faultsOf("copied", summary.FaultCount, summary.Faults)
}

// faultsOf returns an error if anything is missing.
func faultsOf(done string, count uint64, faults []string) error {
	if count == 0 {
		return nil
	}
	errs := []error{fmt.Errorf("%d items could not be %s", count, done)}
	for _, fault := range faults {
		errs = append(errs, errors.New("  "+fault))
	}
	return errors.Join(errs...)
}

func newKeygenCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "keygen FILE",
		Short: "Make a key for encrypted backups",
		Long: `Write a new secret key to FILE, which must not exist. Give it as --key-file, and as
backup.key-file to nodes that make backups. The key is an age identity, so the program age
can decrypt each file of such a backup. Anyone who has the key can read and forge backups.
Without the key, nobody can restore them.`,
		Example: "  atoll backup keygen /etc/atoll/backup.key",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := input.CheckPath(args[0]); err != nil {
				return err
			}
			if err := backups.NewKey(args[0]); err != nil {
				return err
			}
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "wrote the key to %s\nwarning: if this key is lost, every backup that is made with it is lost too: "+
				"keep a copy away from the cluster and from the backups\n", args[0])
			return err
		},
	}
}

func newBackupCheckCommand() *cobra.Command {
	var source backupSource
	cmd := &cobra.Command{
		Use:   "check [--from] PLACE",
		Short: "Read a whole backup, and say whether a restore would succeed",
		Long: `Read all that 'atoll cluster restore' would need: the metadata, and every blob and manifest, each
compared with its digest. No node has to run, and nothing is changed. The command fails if a
restore would leave anything out, and names it. PLACE is a folder or s3://BUCKET/PREFIX, of
which the current backup is checked, or one of the metadata files there.`,
		Example: "  atoll backup check --from /mnt/backup/registry --key-file backup.key",
		RunE: func(cmd *cobra.Command, _ []string) error {
			from, err := source.location()
			if err != nil {
				return err
			}
			summary, err := from.Check(cmd.Context())
			if err != nil {
				return err
			}
			cli.PrintWarnings(cmd.ErrOrStderr(), summary.Notes)
			return cli.Print(cmd, summary, func(w io.Writer) error { return adviseEarlier(from, printCheck(w, summary)) })
		},
	}
	source.addFlags(cmd, "`PLACE` of the backup, or one of its metadata files")
	return cli.WithJSON(argument.ForFlag(cmd, "from"))
}

func printCheck(w io.Writer, s *backups.CheckSummary) error {
	repositories := fmt.Sprint(s.Repositories, " repositories")
	if s.Repositories == 1 {
		repositories = "1 repository"
	}
	fmt.Fprintf(w, "%s has cluster %s as of log index %d: %s with %s\n", s.Metadata, s.Cluster, s.LogIndex, repositories, cli.Count(s.Manifests, "manifest"))
	if s.Projects > 0 {
		fmt.Fprintf(w, "it has %s, so it requires a cluster of level 3 or higher\n", cli.Count(s.Projects, "project"))
	}
	fmt.Fprintf(w, "read %s, %s\n", cli.Count(s.Blobs, "whole blob"), input.FormatBytes(s.BlobBytes))
	for _, secret := range s.Sealed {
		if secret.IsLeftOut() {
			fmt.Fprintf(w, "the secret of %s is left out, since the backup is neither encrypted nor sealed\n", cli.OneLine(secret.String()))
			continue
		}
		fmt.Fprintf(w, "the secret of %s comes back only if seal-key-file has the key %s\n", cli.OneLine(secret.String()), cli.OneLine(secret.SealKey))
	}
	if s.Restorable {
		fmt.Fprintln(w, "a restore would succeed")
		return nil
	}
	for _, tag := range s.LostTags {
		fmt.Fprintf(w, "%s would be missing or incomplete\n", tag)
	}
	return errors.Join(faultsOf("restored from this backup", s.FaultCount, s.Faults),
		errors.New("a restore would leave out the images that need them: make a new backup with --reread, or check an older one"))
}

// adviseEarlier adds to the faults of a backup in a bucket that its objects may have earlier versions.
func adviseEarlier(from backups.Location, faults error) error {
	if faults == nil || !from.IsS3() || !from.At.IsZero() {
		return faults
	}
	return errors.Join(faults, errors.New("if objects were deleted or overwritten in a bucket with versioning, --at TIME reads it as it was before"))
}

// backupSource has the flags of a command that reads backups.
type backupSource struct {
	from   string
	access backupflags.Flags
}

func (s *backupSource) addFlags(cmd *cobra.Command, usage string) {
	cmd.Flags().StringVar(&s.from, "from", "", usage)
	s.access.AddForReading(cmd.Flags())
}

func (s *backupSource) location() (backups.Location, error) {
	if s.from == "" {
		return backups.Location{}, errors.New("--from is missing: name the folder of the backup, or s3://BUCKET/PREFIX")
	}
	return s.access.Location(s.from)
}
