package moving

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/harbor"
	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/metadata/policy"
)

func (f *importFlags) connectHarbor(cmd *cobra.Command) (*harbor.Client, error) {
	if f.backup.Given() {
		return nil, errors.New("--key-file and the flags for S3 are for a backup, not for Harbor")
	}
	if f.login.user == "" {
		return nil, errors.New("without a login, Harbor shows only what is public: give --user and --password-file of a system administrator")
	}
	cfg, err := f.login.config(cmd, f.harbor.address)
	if err != nil {
		return nil, err
	}
	client, err := harbor.Connect(cmd.Context(), cfg)
	return client, f.login.advise(err)
}

// printHarbor prints the file, or nothing if Harbor could not be read to the end.
func (f *importFlags) printHarbor(cmd *cobra.Command) error {
	options, err := f.harbor.readOptions(cmd)
	if err != nil {
		return err
	}
	client, err := f.connectHarbor(cmd)
	if err != nil {
		return err
	}
	defer client.Close()
	result, err := client.Translate(cmd.Context(), options)
	if err != nil {
		return err
	}
	return cli.Print(cmd, result, func(w io.Writer) error {
		for _, note := range result.Notes {
			fmt.Fprintln(cmd.ErrOrStderr(), note)
		}
		for _, secret := range result.Secrets {
			fmt.Fprintf(cmd.ErrOrStderr(), "supply %s\n", secret)
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "the file lists %s and %s to supply; read it before 'atoll cluster apply --sync'\n",
			cli.Count(len(result.Notes), "difference"), cli.Count(len(result.Secrets), "secret"))
		_, err := io.WriteString(w, result.File)
		return err
	})
}

func (f *importFlags) openHarborImages(cmd *cobra.Command) (source transfer.Source, release func(), err error) {
	storage, err := f.harbor.openStorage()
	if err != nil {
		return nil, nil, err
	}
	client, err := f.connectHarbor(cmd)
	if err != nil {
		return nil, nil, err
	}
	images, err := client.Images(cmd.Context(), storage, func(note string) { fmt.Fprintln(cmd.ErrOrStderr(), cli.OneLine(note)) })
	if err != nil {
		client.Close()
		return nil, nil, err
	}
	return images, client.Close, nil
}

// followHarbor brings the descriptions after the images, and finds what Harbor has deleted. With --sync it removes that.
func (f *importFlags) followHarbor(cmd *cobra.Command, images *harbor.Images, selections []transfer.Selection) ([]harbor.Withdrawn, error) {
	cluster := harbor.Cluster{Data: f.data}
	if f.prefix != "" {
		cluster.Prefix = strings.TrimSuffix(f.prefix, "/") + "/"
	}
	if f.as != "" || f.prefix != "" {
		cli.PrintWarnings(cmd.ErrOrStderr(), []string{"if the new names are in one of Harbor's own projects, a later --sync of that project removes them"})
	}
	if !f.options.DryRun {
		if err := images.Describe(cmd.Context(), cluster, selections, f.harbor.sync); err != nil {
			cli.PrintWarnings(cmd.ErrOrStderr(), []string{"some descriptions have not come along: " + err.Error()})
		}
	}
	if f.as != "" || namesImages(f.repositories) {
		return nil, nil
	}
	switch withdrawn, imported, err := images.Withdrawn(cmd.Context(), cluster, f.selects); {
	case err != nil && f.harbor.sync:
		return nil, fmt.Errorf("nothing was removed, since the listing is incomplete: %w", err)
	case err != nil:
		cli.PrintWarnings(cmd.ErrOrStderr(), []string{"it is not known what Harbor has deleted: " + err.Error()})
		return nil, nil
	case !f.harbor.sync || f.options.DryRun:
		return withdrawn, nil
	case configfile.IsLargePart(len(withdrawn), imported) && !f.harbor.removeMany:
		return withdrawn, fmt.Errorf("nothing was removed, since Harbor lacks %d of the %d tags and manifests that came from it: "+
			"check that Harbor is whole, and confirm this with --remove-many", len(withdrawn), imported)
	default:
		return withdrawn, cluster.Remove(cmd.Context(), withdrawn)
	}
}

// selects reports whether --repositories, which has neither tags nor digests, takes a repository.
func (f *importFlags) selects(repository string) bool {
	return len(f.repositories) == 0 || slices.ContainsFunc(f.repositories, func(text string) bool {
		pattern, err := policy.ParseRepositories(strings.TrimSpace(text))
		return err == nil && pattern.Has(repository)
	})
}

func printWithdrawn(w io.Writer, withdrawn []harbor.Withdrawn) {
	removed, staying := 0, 0
	for _, gone := range withdrawn {
		switch {
		case gone.Removed:
			removed++
			fmt.Fprintf(w, "removed      %s: Harbor has deleted it\n", gone.Name)
		case gone.Fault != "":
			fmt.Fprintf(w, "failed       %s: Harbor has deleted it, but %s\n", gone.Name, cli.OneLine(gone.Fault))
		default:
			staying++
			fmt.Fprintf(w, "withdrawn    %s: Harbor has deleted it\n", gone.Name)
		}
	}
	if removed > 0 {
		fmt.Fprintln(w, "history keeps what was removed: 'atoll tag restore' and 'atoll image restore' bring it back")
	}
	if staying > 0 {
		fmt.Fprintln(w, "what is withdrawn can still be pulled here: --sync without --dry-run moves it to history")
	}
}
