package rules

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/projects"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// kind is retention, immutable tags or gates.
type kind struct {
	// group is the name of its commands' group, and noun that of one rule.
	group, noun string
	// split returns a policy for each rule of this kind, with only that rule.
	split func(*proto.Policy) []*proto.Policy
	// removal returns the edit that removes the rule with a number.
	removal func(number int) policy.RulesEdit
	// effects says what the rules of a text do in the repositories of a pattern.
	effects func(cmd *cobra.Command, set *ruleSet, text, pattern string) ([]string, error)
	// endangers says that the other rules may delete more without one of this kind.
	endangers bool
}

// Rule is a rule in a list.
type Rule struct {
	// Project is empty for the policy.
	Project string `json:"project,omitempty"`
	// Number counts the rules of its kind there, from 1.
	Number       int      `json:"number"`
	Repositories []string `json:"repositories"`
	Rule         string   `json:"rule"`

	set *ruleSet
}

func describe(one *proto.Policy) string {
	return strings.TrimSpace(strings.TrimPrefix(policy.Diff(nil, one), "+ "))
}

func (k kind) rulesIn(sets ...*ruleSet) []Rule {
	rules := []Rule{}
	for _, set := range sets {
		for i, one := range k.split(set.rules) {
			patterns := slices.Concat(api.PatternsOf(one.GetImmutable()), api.PatternsOf(one.GetRetention()), api.PatternsOf(one.GetGates()))
			rules = append(rules, Rule{set.project, i + 1, patterns, describe(one), set})
		}
	}
	return rules
}

// rulesFor returns the rules that name exactly a pattern.
func (k kind) rulesFor(pattern string, sets ...*ruleSet) []Rule {
	return slices.DeleteFunc(k.rulesIn(sets...), func(r Rule) bool { return !slices.Contains(r.Repositories, pattern) })
}

// add adds the rule that build makes for a pattern, to the first of the sets around an argument.
func (k kind) add(cmd *cobra.Command, argument string, build func(pattern string, present *proto.Policy) policy.RulesEdit) error {
	pattern, sets, err := readAround(cmd, argument)
	if err != nil {
		return err
	}
	set := sets[0]
	if err := checkMatches(cmd, pattern, set); err != nil {
		return err
	}
	edit := build(pattern, set.rules)
	change := &Change{Project: set.project, Rule: describe(edit.Add)}
	if slices.ContainsFunc(k.rulesIn(set), func(r Rule) bool { return r.Rule == change.Rule }) {
		return printChange(cmd, change, fmt.Sprintf("%s has this rule already", set))
	}
	text, err := set.edited(edit)
	if err != nil {
		return err
	}
	if change.Warnings, err = set.save(cmd, text); err != nil {
		return err
	}
	change.Changed = true
	k.addEffects(cmd, change, set, text, pattern)
	for _, other := range k.rulesFor(pattern, sets...) {
		if other.set != set || other.Number != edit.RemoveGate {
			change.Warnings = append(change.Warnings, fmt.Sprintf("%s %d of %s applies as well: %s", k.noun, other.Number, other.set, other.Rule))
		}
	}
	return printChange(cmd, change, "added to "+set.String())
}

func (k kind) addEffects(cmd *cobra.Command, change *Change, set *ruleSet, text, pattern string) {
	effects, err := k.effects(cmd, set, text, pattern)
	change.Effects = append(change.Effects, effects...)
	if err != nil {
		change.Warnings = append(change.Warnings, "what the rules do today can't be shown: "+err.Error())
	}
}

// remove removes a rule from the first of the sets around an argument. number is 0 for the only one that fits.
func (k kind) remove(cmd *cobra.Command, argument string, number int) error {
	pattern, sets, err := readAround(cmd, argument)
	if err != nil {
		return err
	}
	set := sets[0]
	rule, err := k.choose(set, argument, pattern, number)
	if err != nil {
		return err
	}
	text, err := set.edited(k.removal(rule.Number))
	if err != nil {
		return err
	}
	change := &Change{Project: set.project, Rule: rule.Rule, Changed: true}
	if change.Warnings, err = set.save(cmd, text); err != nil {
		return err
	}
	if k.endangers {
		for _, pattern := range rule.Repositories {
			k.addEffects(cmd, change, set, text, pattern)
		}
	}
	return printChange(cmd, change, "removed from "+set.String())
}

func (k kind) newRemoveCommand() *cobra.Command {
	var number int
	cmd := &cobra.Command{
		Use: "remove REPOSITORIES", Short: "Remove one " + k.noun, Args: cobra.ExactArgs(1),
		Long:    "Remove the " + k.noun + " of this project, or that for this pattern. If there are several, choose one with --number.",
		Example: "  atoll " + k.group + " remove 'shop/**' --dry-run",
		RunE:    func(cmd *cobra.Command, args []string) error { return k.remove(cmd, args[0], number) },
	}
	cmd.Flags().IntVar(&number, "number", 0, "the rule's `NUMBER`, as 'atoll "+k.group+" list' shows it")
	return withChangeFlags(cmd)
}

// choose returns a set's one rule for a pattern, or for the argument as it was typed. All rules of a project are for its name.
func (k kind) choose(set *ruleSet, argument, pattern string, number int) (Rule, error) {
	isProject := argument == set.project
	found := slices.DeleteFunc(k.rulesIn(set), func(r Rule) bool {
		fits := isProject || slices.Contains(r.Repositories, pattern) || slices.Contains(r.Repositories, argument)
		return !fits || number != 0 && r.Number != number
	})
	switch {
	case len(found) == 0:
		return Rule{}, fmt.Errorf("%s has no such %s for %s, so nothing was removed: 'atoll %s list' shows the rules, and those of the policy need --cluster",
			set, k.noun, pattern, k.group)
	case len(found) > 1:
		var message strings.Builder
		fmt.Fprintf(&message, "%s has several rules for %s, so nothing was removed: choose one with --number", set, pattern)
		for _, r := range found {
			fmt.Fprintf(&message, "\n  %d  %s", r.Number, cli.OneLine(r.Rule))
		}
		return Rule{}, errors.New(message.String())
	case len(found[0].Repositories) > 1 && number == 0 && !isProject:
		return Rule{}, fmt.Errorf("that rule is for %s, so nothing was removed: remove it for all of them with --number %d",
			strings.Join(found[0].Repositories, " and "), found[0].Number)
	}
	return found[0], nil
}

func (k kind) newListCommand() *cobra.Command {
	return &cobra.Command{
		Use: "list [PROJECT]", Short: "List the rules of the policy and of projects", Args: cobra.MaximumNArgs(1), Example: "  atoll " + k.group + " list",
		RunE: func(cmd *cobra.Command, args []string) error {
			sets, err := readListed(cmd, args)
			if err != nil {
				return err
			}
			rules := k.rulesIn(sets...)
			return cli.Print(cmd, rules, func(w io.Writer) error { return k.printList(w, rules) })
		},
	}
}

// readListed returns the sets around an argument, or without one all that the caller may read.
func readListed(cmd *cobra.Command, args []string) (sets []*ruleSet, err error) {
	if len(args) == 1 {
		_, sets, err = readAround(cmd, args[0])
		imagename.WarnIfAbsent(cmd, args[0])
		return sets, err
	}
	whole, err := readPolicy(cmd)
	if err != nil {
		return nil, err
	}
	sets = append(sets, whole)
	known, err := cli.All(cmd.Context(), cli.Data(cmd), projects.ListProjects, projects.ListProjectsInput{})
	if err != nil {
		return nil, err
	}
	for _, p := range known {
		set, err := readProject(cmd, p.Name)
		if err != nil {
			return nil, err
		}
		sets = append(sets, set)
	}
	return slices.DeleteFunc(sets, func(set *ruleSet) bool { return set == nil }), nil
}

func (k kind) printList(w io.Writer, rules []Rule) error {
	table := cli.NewTable(w)
	if len(rules) == 0 {
		fmt.Fprintf(table, "no rules that you may see: 'atoll %s add --help' shows how to add one\n", k.group)
	} else {
		fmt.Fprintln(table, "IN\tNUMBER\tRULE")
	}
	for _, r := range rules {
		fmt.Fprintln(table, cli.Row(r.set.String(), strconv.Itoa(r.Number), r.Rule))
	}
	return table.Flush()
}

// whereRulesGo ends the help of each command that adds a rule.
const whereRulesGo = `

REPOSITORIES is a project, a repository or a pattern. The rule goes to that project, whose owners
can change it. Outside projects, and with --cluster, it goes to the policy. Other rules stay.`

// each returns a policy for each entry.
func each[T any](entries []T, alone func([]T) *proto.Policy) (policies []*proto.Policy) {
	for entry := range slices.Chunk(entries, 1) {
		policies = append(policies, alone(entry))
	}
	return policies
}
