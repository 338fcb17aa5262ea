package cli

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/web/help"
)

// People run what is suggested without reading its help. So no guess leads to a command or flag that deletes, revokes or overrides.
var (
	destructiveCommands = strings.Fields("abandon ban cancel continue delete disable drain end finish follow freeze gc promote recover refuse remove revoke run stop unload unset")
	destructiveFlags    = strings.Fields("confirm delete discard force forever history prune remove-edges remove-many revoke revoke-tokens skip-grace stop-images sync take-over yes")
)

func isDestructive(cmd *cobra.Command) bool { return slices.Contains(destructiveCommands, cmd.Name()) }

// maxSuggestions bounds the commands that an error guesses for one word.
const maxSuggestions = 4

// unknownCommand is the error for arguments that begin with a command which a group does not have. It repeats only the first.
func unknownCommand(group *cobra.Command, args []string) error {
	word := args[0]
	unknown := fmt.Sprintf("unknown command %q", word)
	if group.HasParent() {
		unknown = fmt.Sprintf("unknown %s command %q", group.Name(), word)
	}
	if meant := withVerbLast(group, args); meant != nil {
		return fmt.Errorf("%s: did you mean %q?", unknown, meant.CommandPath())
	}
	meant := suggestCommands(group, word)
	isVague := len(meant) == 0 || len(meant) > maxSuggestions
	if isVague && len(args) > 1 && !group.HasParent() { // The next word may say more, as in "get pods" and "storage verify".
		next, hasPage := suggestCommands(group, args[1]), len(help.About(word, "")) > 0
		if len(next) == 1 || !hasPage && len(help.About(args[1], "")) > 0 {
			word, meant = args[1], next
		}
	}
	meant = meant[:min(len(meant), maxSuggestions)]
	if !group.HasParent() { // These are no guesses, so none is left out.
		named := pathsEndingIn(group, args[0])
		guesses := slices.DeleteFunc(meant, func(guess string) bool { return slices.Contains(named, guess) })
		meant = slices.Concat(named, guesses)
	}
	if len(meant) > maxSuggestions {
		return fmt.Errorf("%s: did you mean one of these?\n  %s", unknown, strings.Join(meant, "\n  "))
	}
	if len(meant) > 0 {
		return fmt.Errorf("%s: did you mean %s?", unknown, strings.Join(meant, " or "))
	}
	if !group.HasParent() {
		return withManual(fmt.Errorf("%s: 'atoll --help' lists the commands", unknown), word, "")
	}
	err := fmt.Errorf("%s: '%s' has %s", unknown, group.CommandPath(), verbsOf(group))
	return withManual(withExample(group, err), word, group.Name())
}

// pathsEndingIn returns the quoted paths of all listed commands with a name, at any depth below a group.
func pathsEndingIn(group *cobra.Command, name string) (quoted []string) {
	for _, command := range group.Commands() {
		if command.Hidden {
			continue
		}
		if command.Name() == name {
			quoted = append(quoted, strconv.Quote(command.CommandPath()))
		}
		quoted = append(quoted, pathsEndingIn(command, name)...)
	}
	return quoted
}

// withVerbLast returns the command for words in kubectl's order, like "create user" or "get nodes", or nil.
func withVerbLast(group *cobra.Command, args []string) *cobra.Command {
	if len(args) < 2 || commandNamed(group, args[1]) == nil {
		return nil
	}
	subject := commandNamed(group, args[1])
	if list := commandNamed(subject, "list"); list != nil && args[0] == "get" && len(args) == 2 {
		return list
	}
	return commandNamed(subject, args[0])
}

// withManual adds the sections of the manual that are about a word, if any are. subject may be empty.
func withManual(err error, word, subject string) error {
	const shown = 2
	guides := help.About(word, subject)
	for _, guide := range guides[:min(len(guides), shown)] {
		err = fmt.Errorf("%w\nin the manual: 'atoll help %s'", err, guide.Topic())
	}
	return err
}

func verbsOf(group *cobra.Command) string {
	var names []string
	for _, command := range group.Commands() {
		names = append(names, command.Name())
	}
	return strings.Join(names, ", ")
}

// suggestCommands returns the commands that a word stands for elsewhere, or else those of the group of which it may be a typo.
func suggestCommands(group *cobra.Command, word string) (quoted []string) {
	meant := slices.DeleteFunc(commandsFor(group, word), func(command *cobra.Command) bool {
		isNoGuess := command.Parent() == group || !group.HasParent() && command.Name() == word
		return isDestructive(command) && !isNoGuess
	})
	if atTop := commandNamed(group.Root(), word); atTop != nil && !atTop.Hidden && !isDestructive(atTop) && !slices.Contains(meant, atTop) {
		meant = slices.Insert(meant, 0, atTop)
	}
	if len(meant) == 0 {
		meant = slices.DeleteFunc(slices.Clone(group.Commands()), func(command *cobra.Command) bool {
			return !isTypo(word, command.Name()) || isDestructive(command)
		})
	}
	for _, command := range meant {
		name := command.CommandPath()
		if command.Parent() == group {
			name = command.Name()
		}
		quoted = append(quoted, strconv.Quote(name))
	}
	return quoted
}

// commandsFor returns the listed commands below a group that have a word as their name, alias or SuggestFor, in the order of the help.
func commandsFor(group *cobra.Command, word string) (found []*cobra.Command) {
	sectionOf := func(command *cobra.Command) int {
		return slices.IndexFunc(group.Groups(), func(section *cobra.Group) bool { return section.ID == command.GroupID })
	}
	listed := slices.DeleteFunc(slices.Clone(group.Commands()), func(command *cobra.Command) bool { return command.Hidden })
	slices.SortStableFunc(listed, func(a, b *cobra.Command) int { return sectionOf(a) - sectionOf(b) })
	for _, command := range listed {
		if command.Name() == word || command.HasAlias(word) || slices.Contains(command.SuggestFor, word) {
			return []*cobra.Command{command}
		}
		found = append(found, commandsFor(command, word)...)
	}
	return found
}

// isTypo reports whether one letter is wrong, missing or too many, or two are swapped. Two wrong letters can make the opposite of a
// word: import and export, set and unset.
func isTypo(typed, name string) bool {
	for typed != "" && name != "" && typed[0] == name[0] {
		typed, name = typed[1:], name[1:]
	}
	for typed != "" && name != "" && typed[len(typed)-1] == name[len(name)-1] {
		typed, name = typed[:len(typed)-1], name[:len(name)-1]
	}
	swapped := len(name) == 2 && typed == name[1:]+name[:1]
	return swapped || len(typed) <= 1 && len(name) <= 1
}

// suggestFlag names the flag that may have been meant.
func suggestFlag(cmd *cobra.Command, err error) error {
	var missing *pflag.NotExistError
	if !errors.As(err, &missing) || len(missing.GetSpecifiedName()) < 2 {
		return err
	}
	typed := missing.GetSpecifiedName()
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		// A switch does something by itself, so it must be as near as a command.
		isSwitch := f.NoOptDefVal != ""
		if !slices.Contains(destructiveFlags, f.Name) && (!isSwitch || isTypo(typed, f.Name) || strings.HasPrefix(f.Name, typed)) {
			names = append(names, "--"+f.Name)
		}
	})
	unknown := input.Unknown("flag", "--"+typed, names)
	if slices.ContainsFunc(names, func(name string) bool { return isTypo("--"+typed, name) }) {
		return unknown
	}
	return withManual(unknown, typed, subjectOf(cmd))
}

// subjectOf returns the name of a command's group, or its own if it is in none.
func subjectOf(cmd *cobra.Command) string {
	if cmd.HasParent() && cmd.Parent().HasParent() {
		return cmd.Parent().Name()
	}
	return cmd.Name()
}
