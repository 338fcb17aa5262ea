// Package argument lets a command take the value of its main flag as an argument, as people try first.
package argument

import (
	"fmt"

	"github.com/spf13/cobra"
)

// ForFlag gives a command one optional argument, which sets a flag. Call it once the command has its PreRunE.
func ForFlag(cmd *cobra.Command, flag string) *cobra.Command {
	prepare := cmd.PreRunE
	cmd.Args = cobra.MaximumNArgs(1)
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		if err := setFlag(cmd, flag, args); err != nil || prepare == nil {
			return err
		}
		return prepare(cmd, args)
	}
	return cmd
}

func setFlag(cmd *cobra.Command, flag string, args []string) error {
	if len(args) == 0 {
		return nil
	}
	if cmd.Flags().Changed(flag) {
		return fmt.Errorf("the argument of '%s' stands for --%s: give only one of them", cmd.CommandPath(), flag)
	}
	return cmd.Flags().Set(flag, args[0])
}
