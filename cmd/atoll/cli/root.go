// Package cli has what the commands of atoll share: how they find a node and ask it, how they print what it answers,
// and what they say of wrong commands, arguments and flags.
package cli

import "github.com/spf13/cobra"

// Section is a part of the list of commands in the program's help.
type Section struct {
	Title    string
	Commands []*cobra.Command
}

// NewRoot returns the program.
func NewRoot(version string, sections ...Section) *cobra.Command {
	root := &cobra.Command{
		Use:           "atoll",
		Version:       version,
		Short:         "A replicated container registry",
		SilenceErrors: true,                // main prints them
		SilenceUsage:  true,                // a wrong value is not a wrong command
		Args:          cobra.ArbitraryArgs, // an unknown command comes as one
		Annotations:   map[string]string{groupsOthers: "true"},
		PersistentPreRunE: func(cmd *cobra.Command, args []string) error {
			if err := refuseEmpty(cmd, args); err != nil {
				return err
			}
			tellWhichCluster(cmd)
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cmd.Help()
			}
			return unknownCommand(cmd, args)
		},
	}
	for _, section := range sections {
		AddSection(root, section.Title, section.Commands...)
	}
	root.SetVersionTemplate("{{.Version}}\n")
	root.SetFlagErrorFunc(explainFlag)
	explainArguments(root)
	refuseTwoPlaces(root)
	acceptBothSpellings(root)
	acceptSynonyms(root)
	return root
}
