package moving

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/dockersettings"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/internal/backupflags"
	"github.com/atollregistry/atoll/cmd/atoll/internal/direct"
	"github.com/atollregistry/atoll/cmd/atoll/internal/harbor"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/layout"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// maxParallel is a quarter of the uploads that a node takes at a time.
const maxParallel = 64

type importFlags struct {
	data, prefix, as string
	settings         string
	repositories     []string
	platforms        []string
	wait, allowOlder bool
	login            loginFlags
	harbor           harborFlags
	backup           backupflags.Flags
	options          transfer.Options
}

// NewImportCommand returns the command 'atoll image import'.
func NewImportCommand() *cobra.Command {
	f := &importFlags{options: transfer.Options{Import: true}}
	cmd := &cobra.Command{
		SuggestFor: []string{"load"},
		Use:        "import SOURCE",
		Short:      "Bring images from another registry, its folder, a file or a backup",
		Long: `Copy images into the cluster, with their digests, platforms and signatures. SOURCE is

  the folder of a docker-registry or of zot, which may be running
  an OCI layout, as a folder or tar file, such as one from 'atoll image export'
  a folder or s3://BUCKET/PREFIX from 'atoll backup', or one of its metadata files
  a registry, like https://old.example.net

Run it again to continue after a break, or to take what is new. A tag that was pushed here
meanwhile stays, and only --sync deletes. The command fails if an image could not be
copied, and names it; all others are here then.

With --harbor, give no SOURCE. The command then prints Harbor's projects, members, robots and
rules as a file for 'atoll cluster apply', and lists what has no equal here. With --images too, it
copies Harbor's images with their push and pull times. With --compare, it checks that this
cluster can take Harbor's place. --secrets takes the output of this query of Harbor's database:

` + harbor.HashQuery,
		Example: `  atoll image import /var/lib/registry --dry-run
  atoll image import app.tar --as team/app
  atoll image import https://old.example.net --user ann --password-file old.password --prefix old/
  atoll image import /mnt/backup --repositories team/app:1.0
  atoll image import --settings /etc/docker/registry/config.yml > atoll.yaml
  atoll image import --harbor https://harbor.example.net --user admin --password-file harbor.password > harbor.yaml
  atoll image import --harbor https://harbor.example.net --user admin --password-file harbor.password --images --sync
  atoll image import --harbor https://harbor.example.net --user admin --password-file harbor.password --compare`,
		Args: f.checkArguments,
		RunE: f.choose,
	}
	flags := cmd.Flags()
	cli.AddDataFlag(flags, &f.data)
	flags.StringSliceVar(&f.repositories, "repositories", nil, "take only these `PATTERNS`, like team/**, team/app:v1.* or team/app@DIGEST")
	flags.StringSliceVar(&f.platforms, "platforms", nil, "of an index, take only these `PLATFORMS`, like linux/amd64; its digest stays")
	flags.StringVar(&f.prefix, "prefix", "", "put `PREFIX` before the repositories' names, like old/")
	flags.StringVar(&f.as, "as", "", "`NAME` that the repository gets here, if there is only one")
	flags.BoolVar(&f.options.DryRun, "dry-run", false, "tell what would be copied and what is missing, and change nothing")
	flags.BoolVar(&f.options.Overwrite, "overwrite", false, "also move tags that were pushed here, and send layers that were lost here")
	flags.BoolVar(&f.allowOlder, "allow-older", false, "let a file that is older than an imported one move tags back, and bring back what was deleted")
	flags.BoolVar(&f.options.PublishPrivate, "publish-private", false, "also take a private project's images to a place that is not private")
	flags.IntVar(&f.options.Parallel, "parallel", transfer.DefaultParallel, "how many blobs to copy at a time")
	flags.StringVar(&f.login.user, "user", "", "`NAME` to log in with at the other registry")
	flags.StringVar(&f.login.passwordFile, "password-file", "", "`FILE` with that user's password or token")
	flags.StringVar(&f.login.caFile, "ca", "", "trust the CA in `FILE` for the other registry's certificate")
	f.backup.AddForReading(flags)
	f.harbor.add(flags)
	flags.BoolVar(&f.wait, "wait", true, "copy in this process; with --wait=false a node imports from a registry, as a task")
	flags.StringVar(&f.settings, "settings", "", "print atoll's settings for docker-registry's `FILE` and variables REGISTRY_*, and import nothing")
	return cli.WithJSON(cmd)
}

func (f *importFlags) checkArguments(cmd *cobra.Command, args []string) error {
	switch {
	case f.settings != "" && (len(args) > 0 || cmd.Flags().NFlag() > 1):
		return input.Advice("--settings only prints settings: give it alone, and import images with another command")
	case f.settings != "":
		return nil
	}
	if err := f.harbor.check(cmd, args); err != nil || f.harbor.address != "" {
		return err
	}
	return cobra.ExactArgs(1)(cmd, args)
}

// choose runs the kind of import that the flags ask for.
func (f *importFlags) choose(cmd *cobra.Command, args []string) error {
	if f.settings != "" {
		return printSettings(cmd.OutOrStdout(), f.settings)
	}
	switch err := f.check(cmd); {
	case err != nil:
		return err
	case f.harbor.compare:
		return f.compareHarbor(cmd)
	case f.harbor.images:
		return f.run(cmd, f.harbor.address)
	case f.harbor.address != "":
		return f.printHarbor(cmd)
	case f.login.user != "" && remote.IsServer(args[0]):
		cli.PrintWarnings(cmd.ErrOrStderr(), []string{loginWarning})
	}
	if !f.wait {
		return f.startTask(cmd, args[0])
	}
	return f.run(cmd, args[0])
}

func (f *importFlags) open(cmd *cobra.Command, from string) (source transfer.Source, release func(), err error) {
	if f.harbor.images {
		return f.openHarborImages(cmd)
	}
	return openSource(cmd, from, f.login, &f.backup)
}

func printSettings(w io.Writer, file string) error {
	settings, err := dockersettings.Translate(file, os.Environ())
	if err == nil {
		_, err = io.WriteString(w, settings)
	}
	return err
}

func (f *importFlags) check(cmd *cobra.Command) (err error) {
	if f.options.Platforms, err = transfer.ParsePlatforms(f.platforms); err != nil {
		return fmt.Errorf("--platforms: %w", err)
	}
	switch {
	case f.options.Parallel < 1 || f.options.Parallel > maxParallel:
		return fmt.Errorf("--parallel: give a number from 1 to %d", maxParallel)
	case f.backup.Given() && !f.wait:
		return errors.New("a node imports only from a registry, not from a backup: leave out --wait=false")
	case f.allowOlder && !f.wait:
		return errors.New("--allow-older is not for a task: leave out --wait=false")
	case cmd.Flags().Changed("as") && !reference.ValidRepository(f.as):
		return fmt.Errorf("--as: %q is not a repository's name, like team/app: images keep their tags, and 'atoll image copy' adds others", f.as)
	}
	return cli.NotBoth(cmd, "prefix", "as")
}

func (f *importFlags) run(cmd *cobra.Command, from string) error {
	source, release, err := f.open(cmd, from)
	if err != nil {
		return err
	}
	defer release()
	selections, err := transfer.Select(cmd.Context(), source, f.repositories, f.prefix)
	switch {
	case err != nil:
		return f.login.advise(err)
	case len(selections) == 0 && f.harbor.sync: // Harbor may have deleted its last one.
	case len(selections) == 0 && remote.IsServer(from):
		return fmt.Errorf("%s shows no repositories: give --user and --password-file of somebody who may pull them", from)
	case len(selections) == 0:
		return fmt.Errorf("%s has no repositories", from)
	case f.as != "" && len(selections) > 1:
		return fmt.Errorf("--as names one repository, and the source has %d: choose one with --repositories, or use --prefix", len(selections))
	case f.as != "":
		selections[0].To = f.as
	case len(selections) == 1 && !reference.ValidRepository(selections[0].To):
		return fmt.Errorf("%q can't be a repository's name: give one with --as", selections[0].To)
	}
	target, release, err := direct.Cluster(cmd.Context(), f.data)
	if err != nil {
		return err
	}
	defer release()
	if images, isHarbor := source.(*harbor.Images); isHarbor {
		if err := images.CheckProjects(cmd.Context(), harbor.Cluster{Data: f.data}, selections); err != nil {
			return err
		}
		me, err := cli.Do(cmd.Context(), f.data, access.GetMe, api.None{})
		if err != nil {
			return err
		}
		// Harbor's projects are private by default, and a cluster whose logins are turned off can keep none so.
		f.options.PublishPrivate = f.options.PublishPrivate || me.Open
	}
	warnOfRestrictions(cmd, source, selections)
	if _, dated := source.(transfer.UseSource); dated {
		target = target.KeepingUse()
	}
	f.options.Mounts, f.options.BringsBack = f.mounts, f.allowOlder
	if file, isLayout := source.(*layout.Reader); isLayout && !file.Notice().Time.IsZero() {
		return f.importDated(cmd, file, target, selections)
	}
	return f.copy(cmd, source, target, selections)
}

// importReport is what an import has done.
type importReport struct {
	*transfer.Report
	Withdrawn []harbor.Withdrawn `json:"withdrawn,omitempty"`
}

func (f *importFlags) copy(cmd *cobra.Command, source transfer.Source, target transfer.Target, selections []transfer.Selection) (err error) {
	watchdog := cli.WarnOfStandstill(cmd.ErrOrStderr(), "the source")
	defer watchdog.Disarm()
	var report importReport
	report.Report, err = copyWithProgress(cmd, watchdog, source, target, selections, f.options)
	if err != nil {
		err = fmt.Errorf("the import has stopped: %w\nrun the same command again to continue", err)
	} else if images, isHarbor := source.(*harbor.Images); isHarbor {
		report.Withdrawn, err = f.followHarbor(cmd, images, selections)
	}
	if err == nil && report.Faults > 0 {
		err = fmt.Errorf("%s: what is listed as missing, damaged or failed is left out; fix the causes, and import again", cli.Count(report.Faults, "fault"))
	}
	return cli.Print(cmd, report, func(w io.Writer) error {
		printWithdrawn(w, report.Withdrawn)
		f.print(w, report.Report, selections)
		return err
	})
}

func (f *importFlags) print(w io.Writer, report *transfer.Report, selections []transfer.Selection) {
	printFindings(w, report)
	done, sent, into := "imported", "sent", fmt.Sprintf("%d repositories", len(selections))
	if f.options.DryRun {
		done, sent = "would import", "would send"
	}
	if len(selections) == 1 {
		into = selections[0].To
	}
	if report.Tags+report.Manifests+report.Blobs+report.BlobsMounted == 0 {
		fmt.Fprintln(w, done, "nothing")
	} else {
		fmt.Fprintf(w, "%s %s into %s; %s %s\n", done, images(report), into, sent, blobs(report))
	}
	if report.Manifests > 0 && report.Tags+report.TagsUnchanged+len(report.Findings) == 0 {
		fmt.Fprintf(w, "no image has a tag: 'atoll image list %s --untagged' shows their digests, and 'atoll image copy' gives one a tag\n", selections[0].To)
	}
	if report.TagsUnchanged > 0 {
		fmt.Fprintf(w, "%s here already\n", cli.Count(report.TagsUnchanged, "tag"))
	}
	if slices.ContainsFunc(report.Findings, func(f transfer.Finding) bool { return f.Kind == transfer.Kept }) {
		fmt.Fprintln(w, "tags that were pushed here are kept: --overwrite moves them too")
	}
}
