package contents

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata/artifact"
)

// NewTagCommand returns the command 'atoll tag'.
func NewTagCommand() *cobra.Command {
	group := cli.NewGroup("tag", "List, delete and restore tags", "",
		newTagListCommand(), newTagDeleteCommand(), newTagHistoryCommand(), newTagRestoreCommand())
	group.Example = "  atoll tag list team/app\n  atoll image copy team/app:1.2 team/app:stable    # adds a tag"
	return cli.WithData(group)
}

func newTagListCommand() *cobra.Command {
	var order, prefix, contains string
	var findings bool
	orders := []string{"name", "newest", "version"}
	cmd := &cobra.Command{
		Use:   "list REPOSITORY",
		Short: "List a repository's tags, with what they point at",
		Long: `List a repository's tags, with what they point at. On a terminal, or with --vulnerabilities, the
last column counts the findings of each image, and says if some may be missing.`,
		Example: "  atoll tag list team/app --order version",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !slices.Contains(orders, order) {
				return fmt.Errorf("--order: %q is not one of %s", order, strings.Join(orders, ", "))
			}
			ref, err := resolve(cmd, args[0], reference.ToLook)
			if err != nil {
				return err
			}
			columns := []string{"TAG", "PUSHED", "BY", "SIZE", "PLATFORMS", "DIGEST", "SIGNATURE"}
			in := contents.ListTagsInput{Repository: ref.Repository, Order: order, Prefix: prefix, Contains: contains}
			if !cmd.Flags().Changed("vulnerabilities") { // Scripts may count columns from the end.
				findings = isForPeople(cmd)
			}
			if findings {
				columns = append(columns, "VULNERABILITIES")
				in.Vulnerabilities, in.Limit = true, tagsWithFindings
			}
			err = printTags(cmd, in, columns, func(t contents.Tag) []string {
				cells := []string{
					t.Name, date(t.Pushed), cli.Dash(pushers(t.By, t.Origin)), input.FormatBytes(t.Bytes), cli.Dash(strings.Join(t.Platforms, ", ")), shortDigest(t.Digest),
					cli.Dash(signedBy(t.Verification)), findingsOf(t),
				}
				return cells[:len(columns)]
			})
			if err != nil {
				return fmt.Errorf("%s: %w", ref.Repository, err)
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&order, "order", "name", "`ORDER` of the tags: name, newest (the last push first), or version (the highest first)")
	_ = cmd.RegisterFlagCompletionFunc("order", cobra.FixedCompletions(orders, cobra.ShellCompDirectiveNoFileComp)) // fails for an unknown flag
	cmd.Flags().StringVar(&contains, "contains", "", "list only tags with this `TEXT` in their name")
	cmd.Flags().StringVar(&prefix, "prefix", "", "list only tags that begin with this `TEXT`, in the order of names")
	cmd.Flags().BoolVar(&findings, "vulnerabilities", false, "count the findings of each image (default on a terminal)")
	return cli.WithJSON(cmd)
}

// tagsWithFindings is the length of a page with findings. It is short, since a node compares images only for a second per page.
const tagsWithFindings = 100

func findingsOf(t contents.Tag) string {
	switch {
	case t.Vulnerabilities != nil:
		return t.Vulnerabilities.String()
	case t.Kind == "image":
		return "not compared"
	case t.Kind == string(artifact.BuildCache):
		return "- (build cache)"
	}
	return "-"
}

func newTagDeleteCommand() *cobra.Command {
	d := &deleter{}
	return d.forCommand(&cobra.Command{
		Use:   "delete IMAGE",
		Short: "Delete a tag, but not its image",
		Long: `Delete a tag. The image stays, with its other tags: 'atoll image delete' deletes it. An
immutable tag can't be deleted. With --forever, its current and earlier images are deleted too,
unless something else needs them.`,
		Example: "  atoll tag delete team/app:1.2",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			ref, err := parseTag(cmd, args[0], reference.ToDelete)
			if err != nil {
				return err
			}
			return d.deleteOne(ref, ref.Tag)
		},
	})
}

// pushers says who pushed a tag, and who restored it.
func pushers(by string, origin contents.Origin) string {
	if !origin.Restored {
		return person(by)
	}
	return strings.TrimPrefix(strings.TrimSuffix(person(by)+", restored by "+person(origin.RestoredBy), " by "), ", ")
}
