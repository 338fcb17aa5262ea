package main

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/atollregistry/atoll/cmd/atoll/cluster"
	"github.com/atollregistry/atoll/cmd/atoll/config"
	clusterapi "github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/identity"
	"github.com/atollregistry/atoll/node/lineage"
	"github.com/atollregistry/atoll/node/settings"
)

// renamedCommands are shown with another name than in 0.1.0, where that name is an alias now.
var renamedCommands = map[string]string{"atoll robot add": "create"}

// formerAliases were aliases in a release, and are commands now that also do what the alias did.
var formerAliases = []string{"atoll gate remove"}

// offeredPath is what a command was called in 0.1.0. It fails if it is not called that any more.
func offeredPath(t *testing.T, cmd *cobra.Command) (path, name string) {
	t.Helper()
	name, renamed := renamedCommands[cmd.CommandPath()]
	if !renamed {
		return cmd.CommandPath(), cmd.Name()
	}
	if !cmd.HasAlias(name) {
		t.Errorf("%s has no alias %s any more", cmd.CommandPath(), name)
	}
	return cmd.Parent().CommandPath() + " " + name, name
}

// maxOfferedArguments is up to how many arguments of a command are tried.
const maxOfferedArguments = 3

// offeredCommands lists the commands, how many arguments each takes, and its flags.
func offeredCommands(t *testing.T, today offers) {
	t.Helper()
	root := newRootCommand()
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	root.InitDefaultVersionFlag()
	var walk func(cmd *cobra.Command)
	walk = func(cmd *cobra.Command) {
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
		path, name := offeredPath(t, cmd)
		for n := range maxOfferedArguments + 1 {
			if cmd.ValidateArgs(make([]string, n)) == nil && (n == 0 || !isGroup(cmd)) {
				today.add(t, "command "+path+strings.Repeat(" ARGUMENT", n), "")
			}
		}
		for _, alias := range append([]string{cmd.Name()}, cmd.Aliases...) {
			if alias != name || slices.Contains(formerAliases, path) {
				today.add(t, "alias "+cmd.Parent().CommandPath()+" "+alias, name)
			}
		}
		add := func(f *pflag.Flag) { today.add(t, "flag "+path+" --"+f.Name, flagOffered(f)) }
		cmd.LocalFlags().VisitAll(add)
		cmd.InheritedFlags().VisitAll(add)
	}
	walk(root)
}

// isGroup says that a command takes any argument for the name of another one.
func isGroup(cmd *cobra.Command) bool {
	return cmd.HasSubCommands() && cmd.ValidateArgs(make([]string, maxOfferedArguments+1)) == nil
}

// flagOffered is what a script relies on: how the flag is written, and what it means if
// it is not there or has no value.
func flagOffered(f *pflag.Flag) string {
	is := f.Value.Type()
	if f.Shorthand != "" {
		is += ", -" + f.Shorthand
	}
	if f.DefValue != "" {
		is += ", default " + f.DefValue
	}
	if f.NoOptDefVal != "" {
		is += ", alone " + f.NoOptDefVal
	}
	return is
}

// offeredSettings lists what can be configured, and by which variables.
func offeredSettings(t *testing.T, today offers) {
	t.Helper()
	defaults := config.Values(settings.DefaultConfig())
	for _, s := range config.Settings() {
		is := s.Kind.String()
		if value := defaults[s.Key]; value != nil {
			is += fmt.Sprintf(", default %v", value)
		}
		today.add(t, "setting "+s.Key, is)
		today.add(t, "environment "+s.Environment(), s.Key)
	}
	today.add(t, "environment "+config.Variable, "configuration file")
	for _, field := range reflect.VisibleFields(reflect.TypeFor[settings.IssuerConfig]()) {
		today.add(t, "setting auth.issuers[]."+field.Tag.Get("koanf"), field.Type.String())
	}
}

// offeredExitCodes lists what service managers know a process's end by.
func offeredExitCodes(today offers) {
	for when, err := range map[string]error{
		"atoll status --check finds something to do": cluster.CheckHealth(clusterapi.HealthDegraded), "atoll status --check finds blobs that can't be read": cluster.CheckHealth(clusterapi.HealthLosing),
		"failed": errors.New("any"), "removed from the cluster": identity.ErrRemoved, "the cluster was recovered without the node": lineage.ErrSuperseded,
	} {
		today["exit "+when] = fmt.Sprint(exitCode(err))
	}
}
