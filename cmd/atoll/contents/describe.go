package contents

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// maxReadmeFileBytes is more than the cluster takes, so that it refuses a long README instead of getting its beginning.
const maxReadmeFileBytes = 160 << 10

func newRepositoryDescribeCommand() *cobra.Command {
	var readmeFile string
	cmd := &cobra.Command{
		Use:   "describe REPOSITORY [DESCRIPTION]",
		Short: "Set a repository's description and README",
		Long: `Set the line that describes a repository in lists, its README in Markdown, or both. This requires
the push permission. An empty DESCRIPTION, or --readme '', removes what was set. The repository
then shows what its image says: that of the tag latest, or else the newest.`,
		Example: "  atoll repository describe shop/api 'Catalogue, cart and orders' --readme README.md",
		Args:    cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			ref, err := imagename.Parse(cmd, args[0], reference.ToChange)
			if err != nil {
				return err
			}
			if ref.Tag != "" || ref.Digest != "" {
				return fmt.Errorf("%s is an image: name only the repository, %s", args[0], ref.Repository)
			}
			change, err := descriptionChange(cmd, args[1:], readmeFile)
			if err != nil {
				return err
			}
			r, err := cli.Run(cmd, contents.DescribeRepository, contents.DescribeRepositoryInput{Repository: ref.Repository, Body: change})
			if err != nil {
				return fmt.Errorf("%s: %w", ref.Repository, err)
			}
			return cli.Printf(cmd, r, "described %s\n", r.Name)
		},
	}
	cmd.Flags().StringVar(&readmeFile, "readme", "", "`FILE` with the README, or - for standard input; \"\" removes it")
	return cli.WithJSON(cmd)
}

func descriptionChange(cmd *cobra.Command, description []string, readmeFile string) (change contents.DescriptionChange, err error) {
	if len(description) > 0 {
		change.Description = &description[0]
	}
	if cmd.Flags().Changed("readme") {
		change.Readme = new("")
	}
	if readmeFile != "" {
		*change.Readme, err = cli.ReadText(cmd.InOrStdin(), "the README", readmeFile, maxReadmeFileBytes)
	}
	if change == (contents.DescriptionChange{}) {
		err = errors.New("nothing to set: give a description, --readme FILE, or both; 'atoll repository show' shows the present ones")
	}
	return change, err
}

// printReadme prints a repository's README without what could play tricks on a terminal.
func printReadme(cmd *cobra.Command, repository string, asJSON bool) error {
	readme, err := cli.Run(cmd, contents.GetReadme, contents.InRepository{Repository: repository})
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", repository, err)
	case asJSON:
		return cli.PrintJSON(cmd.OutOrStdout(), readme)
	case readme.Problem != "":
		fmt.Fprintln(cmd.ErrOrStderr(), cli.OneLine(readme.Problem))
	}
	var text strings.Builder
	for line := range strings.Lines(readme.Text) {
		cells := strings.Split(strings.TrimRight(line, "\r\n"), "\t")
		text.WriteString(cli.Row(cells...) + "\n")
	}
	_, err = io.WriteString(cmd.OutOrStdout(), text.String())
	return err
}
