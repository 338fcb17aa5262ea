package moving

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/internal/direct"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/consensus/util/durable"
	"github.com/atollregistry/atoll/gateway/api/copies"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/layout"
)

type exportFlags struct {
	data, to string
	// earlier has those of since that are exports.
	since, earlier []string
}

// NewExportCommand returns the command 'atoll image export'.
func NewExportCommand() *cobra.Command {
	f := &exportFlags{}
	cmd := &cobra.Command{
		SuggestFor: []string{"save"},
		Use:        "export IMAGE... --to FILE.tar|FOLDER",
		Short:      "Write images to a file, to carry them to another site",
		Long: `Write images as an OCI layout, with all their platforms and signatures. 'atoll image import',
'docker load', 'podman load' and skopeo read it.

IMAGE is REPOSITORY:TAG, REPOSITORY@DIGEST, a repository for all its tags, or a pattern like
'team/**:v1.*'. The file appears only if all images are whole. An export to a folder that
was cut off continues when you run it again.

With --since, the layers of an earlier export's images are left out. Such a file is for
'atoll image import', into a cluster that has the earlier one. --since also takes the list that
'atoll image layers' prints there.

The file carries its time and the bans that concern it. A pattern leaves out banned tags, and
private projects that it does not name.`,
		Example: `  atoll image export team/app:1.0 team/db:16 --to release-1.tar
  atoll image export team/app:1.1 team/db:16 --to release-2.tar --since release-1.tar`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case f.to == "" || f.to == "-":
				return errors.New("give --to a file that ends with .tar, or a new folder")
			case slices.Contains([]string{".gz", ".tgz", ".zst", ".xz", ".bz2", ".zip"}, strings.ToLower(filepath.Ext(f.to))):
				return errors.New("--to: layers are compressed already: name a file that ends with .tar")
			}
			if err := input.CheckPath(f.to); err != nil {
				return fmt.Errorf("--to: %w", err)
			}
			for i, text := range args {
				pattern, err := imagename.Pattern(cmd, text, reference.ToChange)
				if err != nil {
					return err
				}
				args[i] = pattern
			}
			return f.run(cmd, args)
		},
	}
	cli.AddDataFlag(cmd.Flags(), &f.data)
	cmd.Flags().StringVar(&f.to, "to", "", "a `FILE` that ends with .tar, or a new folder")
	cmd.Flags().StringArrayVar(&f.since, "since", nil, "leave out the layers of the images in this earlier `FILE`, or those of this list; may be repeated")
	return cli.WithJSON(cmd)
}

func (f *exportFlags) run(cmd *cobra.Command, patterns []string) error {
	without, err := f.carried(cmd.Context())
	if err != nil {
		return fmt.Errorf("--since: %w", err)
	}
	source, release, err := direct.Cluster(cmd.Context(), f.data)
	if err != nil {
		return err
	}
	defer release()
	selections, leftOut, err := transfer.SelectReached(cmd.Context(), source, patterns)
	if err != nil {
		return err
	}
	for _, finding := range leftOut {
		fmt.Fprintln(cmd.ErrOrStderr(), finding.Name, finding.Message)
	}
	notice, err := exportNotice(cmd, selections)
	if err != nil {
		return err
	}
	watchdog := cli.WarnOfStandstill(cmd.ErrOrStderr(), f.to)
	defer watchdog.Disarm()
	report := &transfer.Report{}
	err = writeLayout(f.to, func(target *layout.Writer) (err error) {
		target.Without, target.Notice = without, notice
		switch report, err = copyWithProgress(cmd, watchdog, source, target, selections, transfer.Options{SkipBanned: true}); {
		case err != nil:
			return err
		case report.Faults > 0:
			return fmt.Errorf("%s, such as %w", cli.Count(report.Faults, "fault"), report.Err())
		case report.Manifests == 0 && (report.Notes == 0 || len(notice.Bans) == 0):
			return errors.New("no image matches: 'atoll repository list' shows what there is")
		}
		err = target.Finish()
		warnOfWithdrawn(cmd, target.Notice)
		return err
	})
	return cli.Print(cmd, report, func(w io.Writer) error {
		if printFindings(w, report); err != nil {
			return fmt.Errorf("%s is not written: %w", f.to, err)
		}
		fmt.Fprintf(w, "exported %s to %s: %s\n", images(report), f.to, blobs(report))
		if len(notice.Bans) > 0 {
			fmt.Fprintf(w, "it carries %s\n", cli.Count(len(notice.Bans), "ban"))
		}
		if report.BlobsMounted > 0 && len(f.earlier) == 0 {
			fmt.Fprintf(w, "left out %s that the other site has\n", cli.Count(report.BlobsMounted, "blob"))
		} else if report.BlobsMounted > 0 {
			fmt.Fprintf(w, "left out %s: import %s first\n", cli.Count(report.BlobsMounted, "blob"), strings.Join(f.earlier, " and "))
		}
		return nil
	})
}

// carried returns the blobs that the other site has from earlier exports.
func (f *exportFlags) carried(ctx context.Context) (map[string]bool, error) {
	blobs := map[string]bool{}
	for _, name := range f.since {
		if isList, err := readLayers(name, blobs); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		} else if isList {
			continue
		}
		f.earlier = append(f.earlier, name)
		earlier, err := layout.Open(name)
		if err != nil {
			return nil, fmt.Errorf("%w (it takes an export, or a list from 'atoll image layers')", err)
		}
		if err := errors.Join(earlier.NamedBlobs(ctx, blobs), earlier.Close()); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return blobs, nil
}

// writeLayout has fill write a folder, or a tar file, which gets its name once it is whole and durable.
func writeLayout(name string, fill func(*layout.Writer) error) error {
	if !strings.EqualFold(filepath.Ext(name), ".tar") {
		folder, err := layout.NewFolder(name)
		if err != nil {
			return err
		}
		return fill(folder)
	}
	if input.Exists(name) { // Later exports may build on it.
		return errors.New("it exists: delete it, or choose another name")
	}
	file, err := os.Create(name + ".partial-" + rand.Text())
	if err != nil {
		return errors.Unwrap(err) // without that name
	}
	defer os.Remove(file.Name())
	defer file.Close()
	if err := fill(layout.NewTar(file)); err != nil {
		return err
	}
	if err := errors.Join(file.Sync(), file.Close()); err != nil {
		return err
	}
	if err := os.Rename(file.Name(), name); err != nil {
		return err
	}
	return durable.SyncFolder(filepath.Dir(name))
}

// exportNotice returns the time and the bans for an export.
func exportNotice(cmd *cobra.Command, selections []transfer.Selection) (notice layout.ExportNotice, _ error) {
	for _, selection := range selections {
		part, err := cli.Run(cmd, copies.GetExportNotice, copies.OfRepository{Repository: selection.From})
		if err != nil {
			return notice, fmt.Errorf("%s: %w", selection.From, err)
		}
		notice.Add(part)
	}
	return notice, nil
}

func warnOfWithdrawn(cmd *cobra.Command, notice layout.ExportNotice) {
	for _, image := range notice.Withdrawn {
		cli.PrintWarnings(cmd.ErrOrStderr(), []string{"the file has " + image + ", which the registry that it came from has withdrawn"})
	}
}
