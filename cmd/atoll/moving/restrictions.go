package moving

import (
	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/node/backup"
)

// loginWarning is for a registry that does not tell who else may pull.
const loginWarning = "the other registry's permissions don't come along: images that must stay private need a private project here"

// warnOfRestrictions says, before anything is copied, which restrictions of the images stay behind.
func warnOfRestrictions(cmd *cobra.Command, source transfer.Source, selections []transfer.Selection) {
	if fromBackup, ok := source.(*backup.Source); ok {
		cli.PrintWarnings(cmd.ErrOrStderr(), fromBackup.Warnings(cmd.Context(), selections))
	}
}
