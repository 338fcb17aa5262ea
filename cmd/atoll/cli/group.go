package cli

import (
	"strings"

	"github.com/spf13/cobra"
)

// groupsOthers is the annotation of a command whose first argument names another one.
const groupsOthers = "atoll-group"

// NewGroup returns a command that only groups others.
func NewGroup(use, short, long string, commands ...*cobra.Command) *cobra.Command {
	group := &cobra.Command{
		Use: use, Short: short, Long: long, Annotations: map[string]string{groupsOthers: "true"},
		Args: cobra.ArbitraryArgs, // an unknown command comes as one
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cmd.Help()
			}
			return unknownCommand(cmd, args)
		},
	}
	group.AddCommand(commands...)
	return group
}

// Divide lists some commands of a group under a title of their own. names has them with spaces between.
func Divide(group *cobra.Command, title, names string) {
	group.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
	for name := range strings.FieldsSeq(names) {
		commandNamed(group, name).GroupID = title
	}
}
