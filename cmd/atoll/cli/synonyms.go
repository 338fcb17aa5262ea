package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// synonyms has the words that other programs use for a verb. In each group, a word goes to the first verb here that lists it.
var synonyms = []struct{ verb, words string }{
	{"list", "ls"},
	{"show", "inspect get info describe status"},
	{"status", "inspect get info show"},
	{"add", "create new"},
	{"create", "add new"},
	{"change", "update edit set"},
	{"copy", "cp"},
	{"compare", "diff"},
	{"remove", "rm delete"},
	{"delete", "rm remove"},
	{"revoke", "rm remove delete"},
	{"cancel", "rm remove delete"},
	{"unset", "rm remove delete"},
}

// acceptSynonyms makes the groups below a command take the usual words for their verbs, and the plural of their own names.
// The program itself takes no synonyms of verbs: there, delete is about images, and remove could be about anything.
func acceptSynonyms(parent *cobra.Command) {
	for _, group := range parent.Commands() {
		acceptSynonyms(group)
		if group.Annotations[groupsOthers] != "" && !strings.HasSuffix(group.Name(), "s") && !strings.HasSuffix(group.Name(), "y") {
			addAlias(group, group.Name()+"s")
		}
		for _, synonym := range synonyms {
			if command := commandNamed(group, synonym.verb); command != nil && command.Name() == synonym.verb {
				addAlias(command, strings.Fields(synonym.words)...)
			}
		}
	}
}

// addAlias gives a command those of some names that are free in its group.
func addAlias(command *cobra.Command, names ...string) {
	for _, name := range names {
		if commandNamed(command.Parent(), name) == nil {
			command.Aliases = append(command.Aliases, name)
		}
	}
}

// commandNamed returns a group's command with a name or an alias, or nil.
func commandNamed(group *cobra.Command, name string) *cobra.Command {
	at := slices.IndexFunc(group.Commands(), func(c *cobra.Command) bool { return c.Name() == name || c.HasAlias(name) })
	if at < 0 {
		return nil
	}
	return group.Commands()[at]
}
