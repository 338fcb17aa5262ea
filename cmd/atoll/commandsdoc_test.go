package main

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/atollregistry/atoll/cmd/atoll/config"
)

//go:generate go test -run ^TestCommandsPage$ . -write-commands

var writeCommands = flag.Bool("write-commands", false, "have TestCommandsPage write docs/commands.md")

const commandsIntroduction = `# Command reference

<!-- Made from the commands' help by "go generate ./cmd/atoll". Edit the help, not this page. -->

This page has the same text as ` + "`atoll COMMAND --help`. A command that asks a cluster takes `--data DIR` on a node, or `--server URL` " +
	"[from another machine](remote.md). The flags that stand for a node's settings are in [configuration.md](configuration.md).\n\n" +
	"The usual words work too: `ls`, `rm`, `inspect`, `repo`, and both `delete` and `remove` within a group. " +
	"`atoll drain`, `atoll gc` and `atoll whoami` also work without their group.\n"

// TestCommandsPage compares docs/commands.md with the commands' help.
func TestCommandsPage(t *testing.T) {
	var page strings.Builder
	page.WriteString(commandsIntroduction + "\n| command | what it does |\n|-|-|\n")
	commands := subcommands(newRootCommand())
	for _, cmd := range commands {
		fmt.Fprintf(&page, "| [`%s`](#atoll-%[1]s) | %s |\n", cmd.Name(), cmd.Short)
	}
	for _, cmd := range commands {
		describeCommand(&page, cmd, "##")
	}
	file := filepath.Join("..", "..", "docs", "commands.md")
	if *writeCommands {
		if err := os.WriteFile(file, []byte(page.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if content, err := os.ReadFile(file); err != nil || string(content) != page.String() {
		t.Errorf("docs/commands.md is out of date: run go generate ./cmd/atoll (%v)", err)
	}
}

func subcommands(cmd *cobra.Command) []*cobra.Command {
	return slices.DeleteFunc(slices.Clone(cmd.Commands()), func(sub *cobra.Command) bool { return !sub.IsAvailableCommand() })
}

// describeCommand writes help as a block of text, since it is not Markdown.
func describeCommand(page *strings.Builder, cmd *cobra.Command, heading string) {
	parts := []string{cmp.Or(cmd.Long, cmd.Short+".")}
	if !cmd.HasAvailableSubCommands() {
		parts = append(parts, "Usage:\n  "+cmd.UseLine())
	}
	own, settings := pflag.NewFlagSet("", pflag.ContinueOnError), config.SettingNames(config.Setting.Flag)
	takesSettings := cmd.Flags().Lookup("registry-listen") != nil
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if isSetting := takesSettings && slices.Contains(settings, f.Name); !isSetting && f.Name != "data" && f.Name != "server" {
			own.AddFlag(f)
		}
	})
	if own.HasAvailableFlags() {
		parts = append(parts, "Flags:\n"+strings.TrimRight(own.FlagUsages(), "\n"))
	}
	if cmd.Example != "" {
		parts = append(parts, "Examples:\n"+cmd.Example)
	}
	fmt.Fprintf(page, "\n%s %s\n\n```text\n%s\n```\n", heading, cmd.CommandPath(), strings.Join(parts, "\n\n"))
	for _, sub := range subcommands(cmd) {
		describeCommand(page, sub, "###")
	}
}
