package cli

import "github.com/spf13/cobra"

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

// AddSection adds commands to a group, whose help lists them under a title of their own.
func AddSection(group *cobra.Command, title string, commands ...*cobra.Command) {
	group.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
	for _, command := range commands {
		command.GroupID = title
		group.AddCommand(command)
	}
}
