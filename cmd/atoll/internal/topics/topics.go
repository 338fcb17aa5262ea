// Package topics has the command that prints and searches the manual.
package topics

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/gateway/web/help"
)

const (
	// indexTopic lists the pages.
	indexTopic = "topics"
	// shownMatches fit on a screen.
	shownMatches = 8
)

// NewCommand returns the command 'atoll help'.
func NewCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND|TOPIC|WORDS]",
		Short: "Show a command's help or a page of the manual, or search the manual",
		Long: `The manual is part of this program. 'atoll help topics' lists its pages. A topic is a page
or one of its sections, written as links and messages do. Other words are searched for.`,
		Example:           "  atoll help node drain\n  atoll help pull-secrets\n  atoll help docs/backup.md#verify\n  atoll help expired certificate\n  atoll help -- --ttl",
		RunE:              show,
		ValidArgsFunction: complete,
	}
}

func show(cmd *cobra.Command, args []string) error {
	words := strings.Join(args, " ")
	if command := commandOf(cmd, args); command != nil {
		return showCommand(command)
	}
	if words == indexTopic {
		words = ""
	}
	if section, found := help.Find(words); found {
		_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s\n\nTo follow a link, run 'atoll help PAGE.md#SECTION'.\n", strings.TrimSpace(section.Markdown))
		return err
	}
	return search(cmd, words)
}

// commandOf returns the command that all of the words name, or nil.
func commandOf(cmd *cobra.Command, words []string) *cobra.Command {
	command, rest, err := cmd.Root().Find(words)
	if err != nil || len(rest) > 0 {
		return nil
	}
	return command
}

// showCommand prints a command's help, and names the page that has the same name.
func showCommand(command *cobra.Command) error {
	command.InitDefaultHelpFlag()
	command.InitDefaultVersionFlag()
	if err := command.Help(); err != nil {
		return err
	}
	for _, name := range append([]string{command.Name()}, command.Aliases...) {
		if page, found := help.Find(name); found && page.Page == name && command.Parent() == command.Root() {
			_, err := fmt.Fprintf(command.OutOrStdout(), "\nThe manual has more: run 'atoll help %s'.\n", page.Topic())
			return err
		}
	}
	return nil
}

func search(cmd *cobra.Command, words string) error {
	matches := help.Search(words)
	if len(matches) == 0 {
		return fmt.Errorf("the manual has nothing on %q: try other words, or list its pages with 'atoll help %s'", words, indexTopic)
	}
	entries := []string{fmt.Sprintf("No command or page is called %q. These sections have some of its words:\n", words)}
	for _, match := range matches[:min(len(matches), shownMatches)] {
		entries = append(entries, fmt.Sprintf("%s\n  %s\n  atoll help %s\n", match.Title, match.Excerpt, match.Topic()))
	}
	_, err := fmt.Fprint(cmd.OutOrStdout(), strings.Join(entries, "\n"))
	return err
}

// linkedPage matches a page in the manual's index.
var linkedPage = regexp.MustCompile(`\(([a-z-]+\.md)\)`)

func complete(cmd *cobra.Command, args []string, typed string) (names []string, _ cobra.ShellCompDirective) {
	if group := commandOf(cmd, args); group != nil {
		for _, command := range group.Commands() {
			if command.IsAvailableCommand() {
				names = append(names, cobra.CompletionWithDesc(command.Name(), command.Short))
			}
		}
	}
	if index, _ := help.Find(""); len(args) == 0 {
		names = append(names, indexTopic)
		for _, link := range linkedPage.FindAllStringSubmatch(index.Markdown, -1) {
			names = append(names, link[1])
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, typed) })
	return slices.Compact(slices.Sorted(slices.Values(names))), cobra.ShellCompDirectiveNoFileComp
}
