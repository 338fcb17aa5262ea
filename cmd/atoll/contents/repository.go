package contents

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/internal/argument"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// NewRepositoryCommand returns the command 'atoll repository'.
func NewRepositoryCommand() *cobra.Command {
	group := cli.NewGroup("repository", "List, delete and restore repositories, and see their usage and events", "",
		newRepositoryListCommand(), newRepositoryShowCommand(), newRepositoryDescribeCommand(),
		newRepositoryDeleteCommand(), newRepositoryRestoreCommand())
	group.Aliases = []string{"repo", "repos", "repositories"}
	return cli.WithData(group)
}

// choice is a flag that takes one of some words.
type choice struct {
	flag, usage string
	words       []string
	value       *string
}

func newRepositoryListCommand() *cobra.Command {
	in := contents.ListRepositoriesInput{Order: "name"}
	choices := []*choice{
		{"order", "`ORDER` of the repositories: name, newest (the last push first), size or pulls (the highest first)", []string{"name", "newest", "size", "pulls"}, &in.Order},
		{"kind", "list only those of this `KIND`: image, chart, model, sbom, files, signature or attestation",
			contents.Kinds(), &in.Kind},
		{"visibility", "list only those with this `VISIBILITY`: public, internal or private", []string{"public", "internal", "private"}, &in.Visibility},
	}
	cmd := &cobra.Command{
		Use:     "list [TEXT]",
		Short:   "List the repositories that you may pull from",
		Example: "  atoll repository list --project shop --order size\n  atoll repository list --kind chart --text postgres",
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, c := range choices {
				if *c.value != "" && !slices.Contains(c.words, *c.value) {
					return fmt.Errorf("--%s: %q is not one of %s", c.flag, *c.value, strings.Join(c.words, ", "))
				}
			}
			imagename.WarnIfAbsent(cmd, in.Project)
			columns := []string{"REPOSITORY", "TAGS", "LAST PUSH", "KIND", "VISIBILITY", "SIZE", "PULLS", "DESCRIPTION"}
			return cli.PrintList(cmd, contents.ListRepositories, in, columns, func(r contents.Repository) []string {
				return []string{
					r.Name, tagCount(r), date(r.Pushed), cli.Dash(r.Kind), cli.Dash(r.Visibility), input.FormatBytes(r.Bytes),
					strconv.FormatUint(r.Pulls, 10), cli.Dash(clip(r.Description)),
				}
			})
		},
	}
	cmd.Flags().StringVar(&in.Search, "search", "", "list only those with this `TEXT` in their name")
	cmd.Flags().StringVar(&in.Text, "text", "", "list only those with this `TEXT` in their name or description")
	cmd.Flags().StringVar(&in.Project, "project", "", "list only those of this `PROJECT`")
	for _, c := range choices {
		cmd.Flags().StringVar(c.value, c.flag, *c.value, c.usage)
		_ = cmd.RegisterFlagCompletionFunc(c.flag, cobra.FixedCompletions(c.words, cobra.ShellCompDirectiveNoFileComp)) // fails for an unknown flag
	}
	return cli.WithJSON(argument.ForFlag(cmd, "search"))
}

// tagCount writes how many tags a repository has; the API counts only so far.
func tagCount(r contents.Repository) string {
	count := strconv.Itoa(r.Tags)
	if r.MoreTags {
		count += "+"
	}
	return count
}

func newRepositoryShowCommand() *cobra.Command {
	var readme bool
	cmd := &cobra.Command{
		Use:     "show REPOSITORY",
		Short:   "Show a repository, and what you may do there",
		Args:    cobra.ExactArgs(1),
		Example: "  atoll repository show team/app",
		RunE: func(cmd *cobra.Command, args []string) error {
			ref, err := resolve(cmd, args[0], reference.ToLook)
			if err != nil {
				return err
			}
			if readme {
				return printReadme(cmd, ref.Repository, cli.WantsJSON(cmd))
			}
			r, err := cli.Run(cmd, contents.GetRepository, contents.InRepository{Repository: ref.Repository})
			if err != nil {
				return fmt.Errorf("%s: %w", ref.Repository, err)
			}
			if cli.WantsJSON(cmd) {
				return cli.PrintJSON(cmd.OutOrStdout(), r)
			}
			table := cli.NewTable(cmd.OutOrStdout())
			fmt.Fprintf(table, "repository\t%s\ntags\t%s\ncreated\t%s\nlast push\t%s\nyour rights\t%s\n",
				r.Name, tagCount(r.Repository), date(r.Created), date(r.Pushed), strings.Join(r.Rights, ", "))
			fmt.Fprintf(table, "kind\t%s\nvisibility\t%s\nsize\t%s\npulls\t%d\ndescription\t%s\n",
				cli.Dash(r.Kind), cli.Dash(r.Visibility), input.FormatBytes(r.Bytes), r.Pulls, cli.Dash(cli.OneLine(r.Description)))
			return table.Flush()
		},
	}
	cmd.Flags().BoolVar(&readme, "readme", false, "print only its README")
	return cli.WithJSON(cmd)
}

func newRepositoryDeleteCommand() *cobra.Command {
	d := &deleter{}
	return d.forCommand(&cobra.Command{
		Use:   "delete REPOSITORY",
		Short: "Delete a repository with all its images",
		Long: `Delete a repository with all its images and tags. This requires the admin permission there. It is
refused while a tag is immutable.`,
		Args:    cobra.ExactArgs(1),
		Example: "  atoll repository delete team/app",
		RunE: func(cmd *cobra.Command, args []string) error {
			ref, err := imagename.Parse(cmd, args[0], reference.ToDelete)
			if err != nil {
				return err
			}
			if ref.Tag != "" || ref.Digest != "" {
				return fmt.Errorf("%s is an image: delete it with 'atoll image delete', or name only the repository, %s", args[0], ref.Repository)
			}
			return d.deleteOne(ref, "")
		},
	})
}
