package cli

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/input"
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
			return unknownCommand(cmd, args[0])
		},
	}
	group.AddCommand(commands...)
	return group
}

// unknownCommand is the error for a command that a group does not have.
func unknownCommand(group *cobra.Command, name string) error {
	what := "command"
	if group.HasParent() {
		what = group.Name() + " command"
	}
	var names []string
	for _, command := range group.Commands() {
		if slices.Contains(command.SuggestFor, name) {
			return fmt.Errorf("unknown %s %q: did you mean %q?", what, name, command.Name())
		}
		names = append(names, command.Name())
	}
	return input.Unknown(what, name, names)
}
