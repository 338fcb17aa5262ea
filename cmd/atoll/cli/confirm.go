package cli

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/internal/tty"
	"github.com/atollregistry/atoll/metadata/policy"
)

// WithConfirmation gives a command the flag --yes, for Confirm.
func WithConfirmation(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolP("yes", "y", false, "don't ask on a terminal before protection is given up")
	return cmd
}

// Confirm shows a person what a change gives up, and fails unless they agree. Scripts are not asked, and get the warnings with the answer.
func Confirm(cmd *cobra.Command, losses func() ([]string, error)) error {
	yes, _ := cmd.Flags().GetBool("yes")        // false without the flag
	dryRun, _ := cmd.Flags().GetBool("dry-run") // the same
	if yes || dryRun || !tty.CanAsk(cmd) {
		return nil
	}
	warnings, err := losses()
	if err != nil || len(warnings) == 0 {
		return err
	}
	PrintWarnings(cmd.ErrOrStderr(), warnings)
	if !tty.Confirms(cmd, "go on? [y/N] ") {
		return errors.New("nothing was changed")
	}
	return nil
}

// ConfirmRules is Confirm for a change of rules, by the warnings of its dry run. It asks only if that drops a rule which protects images.
func ConfirmRules(cmd *cobra.Command, dryRun func() ([]string, error)) error {
	return Confirm(cmd, func() ([]string, error) {
		warnings, err := dryRun()
		if !policy.DropsProtection(warnings) {
			return nil, err
		}
		return warnings, err
	})
}

// AddForceFlag gives a command that changes accounts or the policy the flag --force.
func AddForceFlag(cmd *cobra.Command, force *bool) {
	cmd.Flags().BoolVar(force, "force", false, "confirm that this may lock out you or the last operator")
}
