package moving

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api/projects"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/backup"
)

// projectSource is a source that knows which of its repositories are private.
type projectSource interface {
	IsPrivate(ctx context.Context, repository string) (bool, error)
}

// loginWarning is for a registry that does not tell who else may pull.
const loginWarning = "the other registry's permissions don't come along: images that must stay private need a private project here"

// warnOfRestrictions says, before anything is copied, which restrictions of the images stay behind.
func (f *importFlags) warnOfRestrictions(cmd *cobra.Command, source transfer.Source, selections []transfer.Selection) error {
	remedy := "create a private project first, with 'atoll project add'"
	if fromBackup, ok := source.(*backup.Source); ok {
		cli.PrintWarnings(cmd.ErrOrStderr(), fromBackup.Warnings(cmd.Context(), selections))
		remedy += ", or use 'atoll cluster restore --project'"
	}
	if f.harbor.images {
		remedy = "apply the printed file first, or " + remedy
	}
	withProjects, ok := source.(projectSource)
	if !ok {
		return nil
	}
	seen := map[[2]string]bool{}
	for _, selection := range selections {
		from, to := policy.ProjectName(selection.From), policy.ProjectName(selection.To)
		if seen[[2]string{from, to}] {
			continue
		}
		seen[[2]string{from, to}] = true
		private, err := withProjects.IsPrivate(cmd.Context(), selection.From)
		if err != nil {
			return err
		}
		if private && !f.isPrivateHere(cmd.Context(), to) {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: project %s is private at the source, but %s is no private project here, "+
				"so others may be able to pull its images: %s\n", from, to, remedy)
		}
	}
	return nil
}

// isPrivateHere is false unless the cluster says so.
func (f *importFlags) isPrivateHere(ctx context.Context, name string) bool {
	project, err := cli.Do(ctx, f.data, projects.GetProject, projects.Named{Name: name})
	return err == nil && project.Visibility == "private"
}
