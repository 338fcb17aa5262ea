package cluster

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api"
	backupsapi "github.com/atollregistry/atoll/gateway/api/cluster/backups"
	backups "github.com/atollregistry/atoll/node/backup"
)

// NewRestoreCommand returns the command 'atoll cluster restore'.
func NewRestoreCommand() *cobra.Command {
	var data string
	var source backupSource
	var options backups.RestoreOptions
	cmd := &cobra.Command{
		Use:   "restore --from PLACE",
		Short: "Load a backup into an empty cluster, or one project into any cluster",
		Long: `Push everything in a backup to an empty cluster of any size: projects, policy and accounts,
then the blobs, manifests and tags of all repositories. Accounts and projects that the cluster
already has stay as they are, except for an unchanged user admin from 'atoll init'.
Uploads in progress are not part of a backup.

PLACE is a folder or s3://BUCKET/PREFIX that 'atoll backup' or a schedule has written;
its newest complete backup is used. For an older one, name its metadata file there. Continue an
interrupted restore with --resume and the same backup. A cluster with other data is refused,
since a restore would bring back deleted images.

With --project, bring one project back into a running cluster, with its visibility, members,
rules, admissions and bans. Only what the cluster lacks is added, so the command can be repeated.`,
		Example: `  atoll cluster restore --from /mnt/backup/registry --key-file backup.key
  atoll cluster restore --from /mnt/backup/registry --key-file backup.key --project payroll`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 && strings.Contains(args[0], ":") && !strings.Contains(args[0], "://") {
				return input.Advice("this command restores a backup: 'atoll tag restore " + args[0] + "' brings back a tag, and 'atoll image restore' a digest")
			}
			return cobra.NoArgs(cmd, args)
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			from, err := source.location()
			if err != nil {
				return err
			}
			options.Warn = func(warning string) { fmt.Fprintln(cmd.ErrOrStderr(), "warning:", warning) }
			summary, err := cli.AskNode(data, func(folder string) (*backups.RestoreSummary, error) {
				return from.Restore(cmd.Context(), folder, options)
			})
			if err != nil {
				return err
			}
			tell := printRestore
			if options.Project != "" {
				tell = printProjectRestore
			}
			return cli.Print(cmd, summary, func(w io.Writer) error { return adviseEarlier(from, tell(w, summary)) })
		},
	}
	cli.AddNodeFlag(cmd.Flags(), &data, "a restore brings back accounts with their passwords, which the registry port never accepts: run 'atoll cluster restore' on a node's machine, with --data")
	source.addFlags(cmd, "`PLACE` of the backup, or one of its metadata files")
	cmd.Flags().BoolVar(&options.Resume, "resume", false, "continue an interrupted restore")
	cmd.Flags().StringVar(&options.Project, "project", "", "restore only the project with this `NAME`, into a cluster that may have other data")
	cmd.AddCommand(newAbandonCommand())
	return cli.WithJSON(cmd)
}

func newAbandonCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use:   "abandon",
		Short: "End an unfinished restore, and keep what it has restored",
		Long: `Tell the cluster that an interrupted or incomplete restore will not be continued. Garbage
collection then resumes and deletes the layers of images that were only partly restored.
The names of missing repositories stay the cluster's.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			state, err := cli.Run(cmd, backupsapi.AbandonRestore, api.None{})
			if err != nil {
				return err
			}
			return cli.Printf(cmd, state, "abandoned the restore of cluster %s at log index %d; what it has restored stays\n", state.Cluster, state.LogIndex)
		},
	})
}

func printRestore(w io.Writer, summary *backups.RestoreSummary) error {
	fmt.Fprintf(w, "restored %d repositories with %d manifests and %d tags; sent %d blobs, %s\n",
		summary.Repositories, summary.Manifests, summary.Tags, summary.Blobs, input.FormatBytes(summary.BlobBytes))
	if summary.KeptTags > 0 {
		fmt.Fprintf(w, "kept %d tags that clients pushed since the restore began\n", summary.KeptTags)
	}
	for _, what := range summary.LeftOut {
		fmt.Fprintln(w, "left out", cli.OneLine(what))
	}
	if more := summary.LeftOutCount - uint64(len(summary.LeftOut)); more > 0 {
		fmt.Fprintf(w, "left out %d more that were removed or changed since the restore began\n", more)
	}
	if summary.Accounts > 0 || summary.Policy {
		policy := "no policy, since the backup has none or the cluster has its own"
		if summary.Policy {
			policy = "the policy"
		}
		fmt.Fprintf(w, "restored %d accounts and %s\n", summary.Accounts, policy)
	}
	if summary.Administrator {
		fmt.Fprintln(w, "restored the administrator: the old password counts again, and the one from this cluster's 'atoll init' does not")
	}
	if summary.Projects > 0 {
		fmt.Fprintf(w, "restored %s\n", cli.Count(summary.Projects, "project"))
	}
	if len(summary.ProjectWarnings) > 0 {
		fmt.Fprintln(w, "projects that the cluster had stay as they were, and differ from the backup: see the warnings above")
	}
	if summary.RegistryCA {
		fmt.Fprintln(w, "restored the registry's CA: the old cluster's clients trust this one, and others must repeat 'atoll trust'")
	}
	if summary.Mirrors > 0 {
		fmt.Fprintf(w, "restored %s, paused until 'atoll mirror resume'\n", cli.Count(summary.Mirrors, "mirror"))
	}
	if summary.Webhooks > 0 {
		fmt.Fprintf(w, "restored %d webhooks without the events that waited for them; they are paused until 'atoll webhook resume'\n", summary.Webhooks)
	}
	if summary.DeletedManifests > 0 {
		fmt.Fprintf(w, "restored %d deleted manifests into history\n", summary.DeletedManifests)
	}
	fmt.Fprintln(w, "retention is paused after a restore: check 'atoll retention plan', then run 'atoll retention resume'")
	if len(summary.Warnings) > 0 {
		fmt.Fprintln(w, "the cluster's own policy allows more than the backup's did: see the warnings above")
	}
	if summary.FaultCount == 0 {
		return nil
	}
	return errors.Join(faultsOf("restored", summary.FaultCount, summary.Faults),
		errors.New("the restore is unfinished: repair the backup and continue with --resume, or give up the missing items with 'atoll cluster restore abandon'"))
}

func printProjectRestore(w io.Writer, summary *backups.RestoreSummary) error {
	if summary.Projects > 0 {
		fmt.Fprintf(w, "restored the project with its visibility, members, rules and %s\n", cli.Count(summary.Accounts, "robot"))
	}
	if summary.Webhooks > 0 {
		fmt.Fprintf(w, "restored %s, paused until 'atoll webhook resume'\n", cli.Count(summary.Webhooks, "webhook"))
	}
	fmt.Fprintf(w, "restored %s and %s that the cluster lacked; sent %s, %s\n", cli.Count(summary.Manifests, "manifest"),
		cli.Count(summary.Tags, "tag"), cli.Count(summary.Blobs, "blob"), input.FormatBytes(summary.BlobBytes))
	if summary.KeptTags > 0 {
		fmt.Fprintf(w, "kept %s with another image than in the backup: 'atoll image import --overwrite' moves tags back\n", cli.Count(summary.KeptTags, "tag"))
	}
	if summary.FaultCount == 0 {
		return nil
	}
	return errors.Join(faultsOf("restored", summary.FaultCount, summary.Faults), errors.New("fix the causes, and run the same command again"))
}
