package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/atollregistry/atoll/cmd/atoll/config"
	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// takesEmpty has all arguments and flags that may be empty, apart from a node's settings.
var takesEmpty = []string{
	"account secret add --description",
	"edge group set --open", "edge group set --warmer", "edge serve --metrics-listen", "edge serve --zone",
	"mirror add --prefix", "mirror add --user", "mirror change --prefix", "mirror change --user",
	"node token create --description", "project add --description", "project change --description",
	"repository describe --readme", "repository describe 2", "robot add --description", "user add --description",
}

// Empty values are refused before a command runs, so this replaces what each would do.
func TestEmptyValuesAreRefused(t *testing.T) {
	needtest.Long(t, "builds all commands anew for each flag")
	settings := config.SettingNames(config.Setting.Flag)
	var taken []string
	for _, cmd := range everyCommand(distinctCommands()) {
		path := strings.Fields(cmd.CommandPath())[1:]
		runs := func(args ...string) (ran bool) {
			root := newRootCommand()
			same, _, _ := root.Find(path)
			same.Args, same.PreRunE, same.Run = cobra.ArbitraryArgs, nil, nil
			same.RunE = func(*cobra.Command, []string) error { ran = true; return nil }
			same.Flags().VisitAll(func(flag *pflag.Flag) { flag.Annotations = nil }) // None is required.
			root.SetOut(&strings.Builder{})
			root.SetErr(&strings.Builder{})
			root.SetArgs(slices.Concat(path, args))
			_ = root.Execute()
			return ran
		}
		if !runs() {
			t.Errorf("%s does not run", cmd.CommandPath())
		}
		for i := range min(3, len(strings.Fields(cmd.Use))-1) {
			if runs(append(slices.Repeat([]string{"a"}, i), "")...) {
				taken = append(taken, fmt.Sprint(strings.Join(path, " "), " ", i+1))
			}
		}
		cmd.Flags().VisitAll(func(flag *pflag.Flag) {
			isSetting := cmd.Flag("cluster-address") != nil && slices.Contains(settings, flag.Name) && flag.Name != "data"
			if !isSetting && flag.NoOptDefVal == "" && runs("--"+flag.Name+"=") {
				taken = append(taken, strings.Join(path, " ")+" --"+flag.Name)
			}
		})
	}
	slices.Sort(taken)
	if !slices.Equal(taken, takesEmpty) {
		t.Errorf("these take an empty value:\n%q\nwant\n%q", taken, takesEmpty)
	}
}

// takesUnknown has the arguments and flags that need not name anything, each as its command and its flag or place.
var takesUnknown = []string{
	// These are new names or texts.
	"cluster freeze 1", "why 1", "image copy 2", "issuer change --audience", "project remove --confirm",
	"repository describe 2", "running report 1", "standby token --name",
	// These are searches, also for what is gone.
	"cluster tombstone list 1", "edge remove 1", "security find --package", "repository list 1", "search 1",
	// These rules also apply to later repositories.
	"edge group set --open", "robot rights --admin", "robot rights --delete", "robot rights --pull", "robot rights --push",
	"security signer change --repositories", "upstream change --repositories", "webhook change --repositories",
	"upstream change --min-age-exempt", "mirror change --min-age-exempt",
}

// kindsOfNames are the words in the help that stand for something that exists.
var kindsOfNames = regexp.MustCompile(`^(NAME|NODE|PROJECT|REPOSITOR|PATTERN|GROUP|ACCOUNT|IMAGE|ID$|SIGNER)`)

// tryUnknownNames runs a command of TestCommandsWorkRemotely with a name that does not exist, in the place of each argument and as
// the value of each flag that takes a name. It must fail or warn.
func tryUnknownNames(t *testing.T, c remoteCommand, args []string, server string) {
	t.Helper()
	unknown := "nosuch-" + strings.ReplaceAll(c.command, " ", "-")
	path := strings.Fields(c.command)
	cmd, _, _ := newRootCommand().Find(path)
	if slices.Contains([]string{"add", "create"}, cmd.Name()) { // It would stay, and most of its names are new.
		return
	}
	lines := map[string][]string{}
	for i := len(path); i < len(args) && !strings.HasPrefix(args[i], "-"); i++ {
		lines[fmt.Sprint(i-len(path)+1)] = slices.Replace(slices.Clone(args), i, i+1, unknown)
	}
	if len(lines) == 0 && strings.Contains(cmd.Use, " [") {
		lines["1"] = append(slices.Clone(args), unknown)
	}
	cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		if kind, _ := pflag.UnquoteUsage(flag); kindsOfNames.MatchString(strings.ToUpper(kind)) {
			lines["--"+flag.Name] = append(slices.Clone(args), "--"+flag.Name, unknown)
		}
	})
	for what, line := range lines {
		if slices.Contains(takesUnknown, c.command+" "+what) {
			continue
		}
		var out strings.Builder
		if err := run(t.Context(), append(line, "--server", server), &out, &out); err == nil && !strings.Contains(out.String(), "warning: ") {
			t.Errorf("%q: atoll %s succeeds: %.200q", c.command+" "+what, strings.Join(line, " "), out.String())
		}
	}
}
