// Package manual turns the commands' help into pages for man(1).
package manual

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/input"
)

// NewCommand returns the command 'atoll manual'.
func NewCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "manual DIR",
		Short:   "Write a manual page for each command into a folder",
		Example: "  atoll manual /usr/local/share/man/man1",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := input.CheckPath(args[0]); err != nil {
				return err
			}
			if err := os.MkdirAll(args[0], 0o755); err != nil {
				return fmt.Errorf("make the folder for manual pages: %w", err)
			}
			if err := write(cmd.Root(), args[0]); err != nil {
				return err
			}
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "wrote the pages: begin with 'man %s'\n", filepath.Join(args[0], name(cmd.Root())+".1"))
			return err
		},
	}
}

// write writes the pages of a command and of those below it.
func write(cmd *cobra.Command, dir string) error {
	if err := os.WriteFile(filepath.Join(dir, name(cmd)+".1"), render(cmd), 0o644); err != nil {
		return fmt.Errorf("write manual page: %w", err)
	}
	for _, sub := range cmd.Commands() { // Hidden ones work too, so they keep their pages.
		if err := write(sub, dir); err != nil {
			return err
		}
	}
	return nil
}

// name returns that of a command's page, like atoll-user-add.
func name(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

func below(cmd *cobra.Command) []*cobra.Command {
	return slices.DeleteFunc(slices.Clone(cmd.Commands()), func(sub *cobra.Command) bool { return !sub.IsAvailableCommand() })
}
