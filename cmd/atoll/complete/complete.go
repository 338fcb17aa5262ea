// Package complete has shells complete the arguments of commands by asking the cluster for names.
package complete

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// patience is how long a shell waits for names. Without an answer it completes nothing, and says nothing.
const patience = time.Second

// question is what a shell asks for.
type question struct {
	// data is whom to ask, as for cli.Ask.
	data string
	// typed is how the argument begins, and before are those before it.
	typed  string
	before []string
}

// source returns names for an argument. Those that don't begin with what was typed are left out later.
type source func(ctx context.Context, q question) ([]string, error)

// sources has the sources of arguments and flags by what a command's usage calls them.
func sources() map[string]source {
	return map[string]source{
		"NODE": nodes, "REPOSITORY": repositories, "IMAGE": images, "TASK": taskIDs, "SUBJECT": subjects,
		"URL": registries, "PREFIX": repositories, "SETTING": settings,
		"token ID": joinTokens, "user NAME": accounts("user"), "robot NAME": accounts("robot"), "robot SECRET-ID": secrets,
		"--server": registries, "--member": nodes, "mirror NAME": mirrorNames, "webhook NAME": webhookNames, "upstream NAME": upstreamNames, "signer NAME": signerNames,
		"--repository": repositories, "--repositories": repositories, "--pull": repositories, "--push": repositories,
		"PROJECT": projectNames, "project NAME": projectNames, "--project": projectNames, "--role": fixed("reader", "developer", "maintainer", "owner"),
		"--visibility": fixed("private", "internal", "public"),
	}
}

// fileArguments are arguments that shells complete themselves.
var fileArguments = []string{"FILE", "FILE|FOLDER", "PLACE", "SOURCE"}

// Add adds completion to a command and those below it.
func Add(cmd *cobra.Command) {
	for _, below := range cmd.Commands() {
		Add(below)
	}
	known := sources()
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if names := known["--"+f.Name]; names != nil {
			// It fails only for a flag that there is not, or that has been here by another command.
			_ = cmd.RegisterFlagCompletionFunc(f.Name, func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
				return answer(cmd, names, args, typed)
			})
		}
		if f.Name == "data" {
			_ = cmd.MarkFlagDirname(f.Name) // as above
		}
	})
	words := arguments(cmd)
	hasFiles := slices.ContainsFunc(words, func(word string) bool { return slices.Contains(fileArguments, word) })
	if cmd.HasSubCommands() || hasFiles && words[0] != "PROJECT" {
		return
	}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) >= len(words) {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		if slices.Contains(fileArguments, words[len(args)]) {
			return nil, cobra.ShellCompDirectiveDefault
		}
		return answer(cmd, sourceOf(known, cmd, words[len(args)]), args, typed)
	}
}

// arguments returns what a command's usage calls its arguments.
func arguments(cmd *cobra.Command) (words []string) {
	flag := false
	for _, word := range strings.Fields(cmd.Use)[1:] {
		if strings.HasPrefix(word, "--") || flag {
			flag = !flag
			continue
		}
		words = append(words, strings.Trim(word, "[]."))
	}
	return words
}

// sourceOf returns the source of an argument; nil if there is none. Some words mean something else in each group of commands.
func sourceOf(known map[string]source, cmd *cobra.Command, word string) source {
	if cmd.Name() == "add" && cmd.Parent().Name() != "member" { // what there is not yet
		return nil
	}
	if names := known[cmd.Parent().Name()+" "+word]; names != nil {
		return names
	}
	return known[word]
}

// answer asks a source.
func answer(cmd *cobra.Command, names source, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	if names == nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	q := question{typed: typed, before: args}
	if data := cmd.Flag("data"); data != nil {
		q.data = data.Value.String()
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), patience)
	defer cancel()
	found, err := names(ctx, q)
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	found = slices.DeleteFunc(found, func(name string) bool { return !strings.HasPrefix(name, typed) })
	directive := cobra.ShellCompDirectiveNoFileComp
	if len(found) == 1 && strings.HasSuffix(found[0], ":") {
		directive |= cobra.ShellCompDirectiveNoSpace // there is more to come
	}
	return found, directive
}
