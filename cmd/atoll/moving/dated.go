package moving

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/copies"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/layout"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/node/operator/socket"
	"github.com/atollregistry/atoll/proto"
)

// datedFile is an export with a time, as the source of an import. It leaves out what would do harm here.
type datedFile struct {
	*layout.Reader
	*importFlags
	// refused has the errors for such tags and digests, and unapplied the bans that the importer could not add.
	refused   map[fileName]error
	unapplied *gate.Rulings
	// older has the repositories of the file that have had a newer one.
	older map[string]bool
}

type fileName struct{ repository, reference string }

// Resolve implements transfer.Source.
func (d *datedFile) Resolve(ctx context.Context, repository, tag string) (transfer.Head, error) {
	head, err := d.Reader.Resolve(ctx, repository, tag)
	return head, cmp.Or(err, d.refused[fileName{repository, tag}], d.refused[fileName{repository, head.Digest}])
}

// Manifest implements transfer.Source.
func (d *datedFile) Manifest(ctx context.Context, repository, digest string) (transfer.Manifest, error) {
	manifest, err := d.Reader.Manifest(ctx, repository, digest)
	parsed, _ := transfer.Parse(manifest) // The copy says what is wrong with it.
	c := gate.Case{Repository: repository, Digest: digest, Rulings: d.unapplied, Platforms: []*proto.Manifest{parsed}}
	if err == nil && c.Ban() != nil {
		err = transfer.Errorf(transfer.ErrExcluded, "is left out, since it is banned where it comes from, and not here")
	}
	return manifest, cmp.Or(err, d.refused[fileName{repository, digest}])
}

// importDated imports the bans of a file, and then its images.
func (f *importFlags) importDated(cmd *cobra.Command, file *layout.Reader, target transfer.Target, selections []transfer.Selection) error {
	d := &datedFile{Reader: file, importFlags: f, refused: map[fileName]error{}, older: map[string]bool{}}
	warnOfWithdrawn(cmd, file.Notice())
	if err := d.date(cmd.Context(), selections); err != nil {
		return fmt.Errorf("nothing was imported: %w", err)
	}
	if err := d.importBans(cmd, selections); err != nil {
		return fmt.Errorf("no image was imported, since the file's bans come first: %w", err)
	}
	err := f.copy(cmd, d, target, selections)
	if f.options.DryRun {
		return err
	}
	if dateErr := d.date(context.WithoutCancel(cmd.Context()), selections); dateErr != nil {
		return errors.Join(err, fmt.Errorf("the file's time is not on record, so import it again: %w", dateErr))
	}
	return err
}

// date tells the cluster the file's time, and learns what to leave out.
func (d *datedFile) date(ctx context.Context, selections []transfer.Selection) error {
	for _, selection := range selections {
		for images := range slices.Chunk(d.imagesOf(ctx, selection.From), copies.MaxDated) {
			part := copies.ImportedFile{Time: d.Notice().Time, Images: images, DryRun: d.options.DryRun}
			verdict, err := cli.Do(ctx, d.data, copies.DateImport, copies.DateImportInput{Repository: selection.To, Body: part})
			switch {
			case isRefused(err): // The other repositories go on.
				for _, image := range images {
					d.refuse(selection.From, err, image.Reference)
				}
			case err != nil:
				return err
			default:
				d.follow(selection.From, verdict)
			}
		}
	}
	return nil
}

// isRefused reports whether the cluster does not let the caller do something.
func isRefused(err error) bool {
	_, refused := errors.AsType[socket.Refusal](err)
	return refused || api.StatusOf(err) == http.StatusForbidden
}

func (d *datedFile) follow(repository string, verdict *copies.ImportVerdict) {
	if d.options.DryRun {
		d.refuse(repository, errors.New("the tag is immutable here, and has another image"), verdict.Immutable...)
	}
	if d.allowOlder {
		return
	}
	d.older[repository] = verdict.Older
	d.refuse(repository, transfer.Errorf(transfer.ErrExcluded, "stays as a newer file has set it: --allow-older moves it back"), verdict.Moved...)
	d.refuse(repository, transfer.Errorf(transfer.ErrExcluded, "was deleted here for good: --allow-older brings it back"), verdict.Deleted...)
}

func (d *datedFile) refuse(repository string, why error, references ...string) {
	for _, named := range references {
		d.refused[fileName{repository, named}] = why
	}
}

// imagesOf returns the tags and manifests of a repository. The copy reports what can't be read.
func (d *datedFile) imagesOf(ctx context.Context, repository string) (images []copies.ImportedImage) {
	digests, _ := d.Manifests(ctx, repository)
	for _, digest := range digests {
		images = append(images, copies.ImportedImage{Reference: digest, Digest: digest})
	}
	tags, _ := d.Tags(ctx, repository)
	for _, tag := range tags {
		if head, err := d.Reader.Resolve(ctx, repository, tag); err == nil {
			images = append(images, copies.ImportedImage{Reference: tag, Digest: head.Digest})
		}
	}
	return images
}
