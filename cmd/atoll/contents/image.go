package contents

import (
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// NewImageCommand returns the command 'atoll image'.
func NewImageCommand() *cobra.Command {
	return cli.WithData(cli.NewGroup("image", "List, show, copy, delete, restore, import and export images",
		`IMAGE is REPOSITORY, REPOSITORY:TAG or REPOSITORY@DIGEST, with or without the registry's
host. Without a tag or digest it is the tag latest. A name that begins with an upstream,
like ghcr.io/team/app, means the cached image.`,
		newImageListCommand(), newImageShowCommand(), newImagePackagesCommand(), newImageVulnerabilitiesCommand(),
		newImageCompareCommand(), newImageDeleteCommand(), newImageRestoreCommand()))
}

// fetchImage returns an image, and how people call it.
func fetchImage(cmd *cobra.Command, text, wantedPackage string) (*contents.Image, string, error) {
	ref, err := resolve(cmd, text, reference.ToLook)
	if err != nil {
		return nil, "", err
	}
	name, named := nameOf(ref)
	in := contents.GetImageInput{Repository: ref.Repository, Reference: named, Package: wantedPackage}
	image, err := cli.Run(cmd, contents.GetImage, in)
	if err != nil {
		return nil, name, fmt.Errorf("%s: %s", name, strings.TrimPrefix(err.Error(), named+": "))
	}
	return image, name, nil
}

func newImageShowCommand() *cobra.Command {
	var wantedPackage string
	cmd := &cobra.Command{
		Use:   "show IMAGE",
		Short: "Show what an image or another artifact is made of",
		Long: `Show an image's platforms. If there is only one, show also how it runs, and its layers:
to see those of one platform among several, give that platform's digest.

Of a Helm chart, a model, an SBOM, a signature or plain files, show the files and what they
say. With --json, that includes the README and a chart's values.`,
		Example: `  atoll image show team/app:1.2
  atoll image show team/sboms:1.2 --package openssl`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			image, name, err := fetchImage(cmd, args[0], wantedPackage)
			if err != nil {
				return err
			}
			return cli.Print(cmd, image, func(w io.Writer) error { return printImage(w, name, image) })
		},
	}
	cmd.Flags().StringVar(&wantedPackage, "package", "", "of an SBOM, list only the packages whose name or package URL has this `TEXT`")
	return cli.WithJSON(cmd)
}

// imageOfTag returns the digest that a tag points at. For a deletion for good, a deleted tag stands for its last image if that is
// deleted too. One that can be pulled may be wanted under another name, so there is then no digest, and the tag's own deletion decides.
func (d *deleter) imageOfTag(ref reference.Reference) (string, error) {
	image, err := cli.Run(d.cmd, contents.GetImage, contents.GetImageInput{Repository: ref.Repository, Reference: ref.Tag})
	if err == nil {
		return image.Digest, nil
	}
	if !d.forever || api.StatusOf(err) != http.StatusNotFound {
		return "", err
	}
	history, historyErr := cli.Run(d.cmd, contents.GetTagHistory, contents.GetTagHistoryInput{Repository: ref.Repository, Tag: ref.Tag, Limit: 1})
	if historyErr != nil || len(history.Items) == 0 || history.Items[0].Previous == "" {
		return "", err
	}
	last := history.Items[0].Previous
	_, err = cli.Run(d.cmd, contents.GetImage, contents.GetImageInput{Repository: ref.Repository, Reference: last})
	if api.StatusOf(err) == http.StatusNotFound {
		return last, nil
	}
	return "", err
}

func newImageDeleteCommand() *cobra.Command {
	d := &deleter{}
	return d.forCommand(&cobra.Command{
		Use:   "delete IMAGE",
		Short: "Delete an image with all tags that point at it",
		Long: `Delete an image with its tags, platforms and signatures; 'atoll tag delete' deletes a tag alone.
An image with an immutable tag can't be deleted, nor one that an index lists.

Like docker's, 'atoll image rm' and 'atoll image remove' delete only the tag if you name one.`,
		Example: "  atoll image delete team/app:1.2",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ref, err := resolve(cmd, args[0], reference.ToDelete)
			switch {
			case err != nil:
				return err
			case ref.Tag == "" && ref.Digest == "":
				return fmt.Errorf("%s is a repository: name an image by its tag or digest, or delete all with 'atoll repository delete'", args[0])
			case ref.Tag != "" && cmd.CalledAs() != cmd.Name():
				ref.Digest = ""
			case ref.Digest == "":
				if ref.Digest, err = d.imageOfTag(ref); err != nil {
					return fmt.Errorf("%s: %w", args[0], err)
				}
			}
			typedTag := ref.Tag
			if ref.Digest != "" {
				ref.Tag = ""
			}
			return d.deleteOne(ref, typedTag)
		},
	})
}
