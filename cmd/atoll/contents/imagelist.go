package contents

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

func newImageListCommand() *cobra.Command {
	var untagged, deleted bool
	cmd := &cobra.Command{
		Use:     "list REPOSITORY",
		Short:   "List tagged, untagged or deleted images, and how much they are pulled",
		Example: "  atoll image list team/app --untagged",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ref, err := resolve(cmd, args[0], reference.ToLook)
			if err := cmp.Or(err, cli.NotBoth(cmd, "untagged", "deleted")); err != nil {
				return err
			}
			switch in := (contents.ListImagesInput{Repository: ref.Repository}); {
			case untagged:
				columns := []string{"DIGEST", "SIZE", "PUSHED", "UNTAGGED", "PULLS", "LAST PULL"}
				err = cli.PrintList(cmd, contents.ListUntaggedImages, in, columns, untaggedRow)
			case deleted:
				err = cli.PrintList(cmd, contents.ListDeletedImages, in, []string{"DIGEST", "SIZE", "PUSHED", "DELETED"}, deletedRow)
			default:
				columns := []string{"DIGEST", "SIZE", "PUSHED", "TAG", "PULLS", "LAST PULL"}
				err = printTags(cmd, contents.ListTagsInput{Repository: ref.Repository}, columns, taggedRow)
				if err == nil && !cli.WantsJSON(cmd) {
					fmt.Fprintln(cmd.ErrOrStderr(), "--untagged and --deleted list images without a tag")
				}
			}
			if err != nil {
				return fmt.Errorf("%s: %w", ref.Repository, err)
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&untagged, "untagged", false, "list images that no tag names, without platforms and signatures of others")
	cmd.Flags().BoolVar(&deleted, "deleted", false, "list deleted images that can be restored")
	return cli.WithJSON(cmd)
}

func taggedRow(t contents.Tag) []string {
	return []string{t.Digest, input.FormatBytes(t.Bytes), date(t.Pushed), t.Name, fmt.Sprint(t.Pulls), date(t.Pulled)}
}

func deletedRow(m contents.UntaggedImage) []string {
	return []string{m.Digest, input.FormatBytes(m.Bytes), date(m.Pushed), date(m.Since)}
}

func untaggedRow(m contents.UntaggedImage) []string {
	return append(deletedRow(m), fmt.Sprint(m.Pulls), date(m.Pulled))
}
