package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/atollregistry/atoll/cmd/atoll/input"
)

// withExample adds right calls to the error for a wrong one. It leaves out examples with a destructive flag.
func withExample(cmd *cobra.Command, err error) error {
	isHarmful := func(word string) bool {
		return strings.HasPrefix(word, "--") && slices.Contains(destructiveFlags, word[2:])
	}
	for example := range strings.Lines(strings.ReplaceAll(cmd.Example, "\\\n", "")) {
		if words := strings.Fields(example); len(words) > 0 && !slices.ContainsFunc(words, isHarmful) {
			err = fmt.Errorf("%w\nfor example: %s", err, strings.Join(words, " "))
		}
	}
	return fmt.Errorf("%w\nsee '%s --help'", err, cmd.CommandPath())
}

// explainFlag replaces the flag library's words.
func explainFlag(cmd *cobra.Command, err error) error {
	// A word that can't be an argument is a mistyped command, and the flag may well be one of the command that was meant.
	if args := cmd.Flags().Args(); len(args) > 0 && cmd.HasSubCommands() && (cmd.Annotations[groupsOthers] != "" || cmd.ValidateArgs(args[:1]) != nil) {
		return unknownCommand(cmd, args)
	}
	var invalid *pflag.InvalidValueError
	if !errors.As(err, &invalid) && isDestructive(cmd) { // The flag may have been meant to make it harmless, unlike its example.
		return fmt.Errorf("%w\nnothing was done: see '%s --help'", suggestFlag(cmd, err), cmd.CommandPath())
	}
	if invalid == nil {
		return withExample(cmd, suggestFlag(cmd, err))
	}
	if advice := input.Advice(""); errors.As(err, &advice) {
		return fmt.Errorf("--%s: %w", invalid.GetFlag().Name, advice)
	}
	allowed := map[string]string{
		"bool": input.Bool.Allowed(), "int": input.Number.Allowed(), "uint32": "a whole number, 0 or more", "uint64": "a whole number, 0 or more", "duration": input.Duration.Allowed(),
	}[invalid.GetFlag().Value.Type()]
	if allowed == "" {
		return err
	}
	return fmt.Errorf("--%s: %q is not %s", invalid.GetFlag().Name, invalid.GetValue(), allowed)
}

// NotBoth refuses two flags that exclude each other.
func NotBoth(cmd *cobra.Command, one, other string) error {
	if cmd.Flags().Changed(one) && cmd.Flags().Changed(other) {
		return fmt.Errorf("--%s and --%s can't be used together", one, other)
	}
	return nil
}

// TrimEntries removes the spaces around the entries of list flags, which people type after commas.
func TrimEntries(lists ...[]string) {
	for _, list := range lists {
		for i := range list {
			list[i] = strings.TrimSpace(list[i])
		}
	}
}

// refuseTwoPlaces makes every command that can ask a node or a registry refuse both.
func refuseTwoPlaces(cmd *cobra.Command) {
	for _, command := range cmd.Commands() {
		refuseTwoPlaces(command)
	}
	if cmd.Flags().Lookup(serverName) == nil || cmd.Flags().Lookup("data") == nil {
		return
	}
	check := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if err := NotBoth(cmd, "data", serverName); err != nil || check == nil {
			return err
		}
		return check(cmd, args)
	}
}

// explainArguments makes every command print its usage when it gets too many or too few arguments. The error does not
// repeat them, since one may be a password.
func explainArguments(cmd *cobra.Command) {
	for _, command := range cmd.Commands() {
		explainArguments(command)
	}
	check := cmd.Args
	if check == nil {
		return
	}
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		err := check(cmd, args)
		if advice := input.Advice(""); errors.As(err, &advice) {
			return advice
		}
		if err != nil && len(args) > 0 && cmd.HasSubCommands() && check(cmd, args[:1]) != nil {
			return unknownCommand(cmd, args)
		}
		if err != nil {
			return withExample(cmd, fmt.Errorf("wrong number of arguments (%d): use %s", len(args), cmd.UseLine()))
		}
		return nil
	}
}
