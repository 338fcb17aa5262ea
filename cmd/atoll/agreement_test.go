package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// lifetimeFlags are the names that a flag for how long something is valid could get instead of --ttl.
var lifetimeFlags = regexp.MustCompile(`^(days|expire.*|expiry|lifetime|valid.*|until|for)$`)

// sizeUsage matches the help of a flag that takes a size.
var sizeUsage = regexp.MustCompile("`SIZE`|\\d ?[KMGT]i?B")

// TestCommandsAgree holds all commands to the same words, so that people can guess a flag from the commands that they know.
func TestCommandsAgree(t *testing.T) {
	var walk func(cmd *cobra.Command)
	walk = func(cmd *cobra.Command) {
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
		for _, fault := range slices.Concat(checkSpellings(cmd), checkLifetimes(cmd), checkSizes(cmd), checkTypo(t, cmd)) {
			t.Errorf("%s: %s", cmd.CommandPath(), fault)
		}
	}
	walk(newRootCommand())
}

func checkSpellings(cmd *cobra.Command) (faults []string) {
	for _, names := range [][2]string{{"repository", "repositories"}, {"action", "actions"}, {"sort", "order"}} {
		one, other := cmd.Flag(names[0]), cmd.Flag(names[1])
		if one != other {
			faults = append(faults, fmt.Sprintf("--%s and --%s are not the same flag", names[0], names[1]))
		} else if one != nil && (cmd.ParseFlags([]string{"--" + names[0], "push", "--" + names[1] + "=push"}) != nil || !one.Changed) {
			faults = append(faults, fmt.Sprintf("it does not read both --%s and --%s", names[0], names[1]))
		}
	}
	return faults
}

func checkLifetimes(cmd *cobra.Command) (faults []string) {
	ttl := cmd.Flag("ttl")
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if lifetimeFlags.MatchString(f.Name) && f.Value.Type() != "bool" && ttl == nil {
			faults = append(faults, "it has --"+f.Name+", but no --ttl")
		}
	})
	if ttl != nil && strings.Contains(ttl.Usage, "(default") {
		faults = append(faults, "the help of --ttl names a default beside the flag's own")
	}
	for _, lifetime := range []string{"12h", "30d"} {
		if ttl != nil && ttl.Value.Set(lifetime) != nil {
			faults = append(faults, "--ttl refuses "+lifetime)
		}
	}
	return faults
}

func checkSizes(cmd *cobra.Command) (faults []string) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if sizeUsage.MatchString(f.Usage+f.DefValue) && f.Value.Set("5G") != nil {
			faults = append(faults, "--"+f.Name+" refuses 5G")
		}
	})
	return faults
}

// checkTypo mistypes a command of a group, and gives it a flag that the group lacks.
func checkTypo(t *testing.T, cmd *cobra.Command) []string {
	if !isGroup(cmd) {
		return nil
	}
	_, err := runCommand(t, append(strings.Fields(cmd.CommandPath())[1:], "no-such-command", "--its-flag=1")...)
	if err == nil || !strings.Contains(err.Error(), `command "no-such-command"`) {
		return []string{fmt.Sprintf("a mistyped command with a flag is told: %v", err)}
	}
	return nil
}
