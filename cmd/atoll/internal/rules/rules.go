// Package rules has the commands that add, list and remove single rules: of retention, of immutable tags, and gates. Each reads the rules
// of the policy or of a project, edits their text, and writes them back unless somebody else has changed them meanwhile.
package rules

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/api/projects"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/operator/socket"
	"github.com/atollregistry/atoll/proto"
)

// ruleSet is the policy, or the rules of a project.
type ruleSet struct {
	// project is empty for the policy.
	project  string
	revision uint64
	rules    *proto.Policy
}

func (s ruleSet) String() string {
	if s.project == "" {
		return "the policy"
	}
	return "project " + s.project
}

// readPolicy returns nil to somebody who may not read it.
func readPolicy(cmd *cobra.Command) (*ruleSet, error) {
	current, err := cli.Run(cmd, access.GetPolicy, api.None{})
	if _, refused := errors.AsType[socket.Refusal](err); refused {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	rules, err := policy.Parse(policy.StoredText([]byte(current.Text))) // A node of 0.7.0 leaves modes out.
	return &ruleSet{revision: current.Revision, rules: rules}, err
}

// readProject returns nil if there is no such project, or if the caller may not read its rules.
func readProject(cmd *cobra.Command, name string) (*ruleSet, error) {
	if policy.CheckProjectName(name) != nil {
		return nil, nil //nolint:nilerr // A pattern like ** is in no project.
	}
	p, err := cli.Run(cmd, projects.GetProject, projects.Named{Name: name})
	if api.StatusOf(err) == http.StatusNotFound || err == nil && p.Revision == 0 {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	rules, err := policy.ParseProjectRules(name, policy.StoredText([]byte(p.Rules)))
	return &ruleSet{project: name, revision: p.Revision, rules: rules}, err
}

// readAround returns the pattern that an argument means, and the sets that can have rules for it: that of its project first, then the policy.
func readAround(cmd *cobra.Command, argument string) (pattern string, sets []*ruleSet, err error) {
	if pattern, err = imagename.Pattern(cmd, argument, reference.ToChange); err != nil {
		return "", nil, err
	}
	if _, err := policy.ParseRepositories(pattern); err != nil {
		return "", nil, fmt.Errorf("%w: name a project, a repository without its tag, or a pattern like 'shop/**'", err)
	}
	project, err := readProject(cmd, policy.ProjectName(pattern))
	if err != nil {
		return "", nil, err
	}
	if project != nil && pattern == project.project {
		pattern += "/**"
	}
	if inPolicy, _ := cmd.Flags().GetBool("cluster"); project != nil && !inPolicy { // false without the flag
		sets = append(sets, project)
	}
	whole, err := readPolicy(cmd)
	if whole != nil {
		sets = append(sets, whole)
	}
	if err == nil && len(sets) == 0 {
		err = fmt.Errorf("%s is in no project of yours, and only operators have the rules of the policy: 'atoll project list' shows your projects", pattern)
	}
	return pattern, sets, err
}

// checkMatches refuses a bare name that no project and no repository has: a rule for it would not cover the project that may be meant.
// It warns of other patterns that match nothing.
func checkMatches(cmd *cobra.Command, pattern string, set *ruleSet) error {
	if strings.ContainsAny(pattern, "/*?") {
		if pattern != set.project+"/**" {
			imagename.WarnIfAbsent(cmd, pattern)
		}
		return nil
	}
	_, err := cli.Run(cmd, contents.GetRepository, contents.InRepository{Repository: pattern})
	if api.StatusOf(err) == http.StatusNotFound {
		return fmt.Errorf("there is no project or repository %s: check the name, or write '%[1]s/**' for the repositories below it", pattern)
	}
	return err
}

// edited returns the text of the rules after an edit.
func (s ruleSet) edited(edit policy.RulesEdit) (string, error) {
	if s.project == "" {
		next, err := policy.EditPolicy(s.rules, edit)
		return string(next.GetText()), err
	}
	next, err := policy.EditProjectRules(s.project, s.rules, edit)
	return string(next.GetText()), err
}

// Change is what a command has done to the rules, or would do.
type Change struct {
	// Project is empty for the policy.
	Project string `json:"project,omitempty"`
	// Rule is the one that was added or removed.
	Rule     string   `json:"rule"`
	Changed  bool     `json:"changed"`
	Warnings []string `json:"warnings,omitempty"`
	// Effects say what the rules do to the images that are there today.
	Effects []string `json:"effects,omitempty"`
}

// save replaces the set by a text, unless the command is a dry run.
func (s ruleSet) save(cmd *cobra.Command, text string) (warnings []string, _ error) {
	dryRun, _ := cmd.Flags().GetBool("dry-run")         // Each command has the flag.
	stopImages, _ := cmd.Flags().GetBool("stop-images") // false without the flag
	if s.project == "" {
		change, err := SetPolicy(cmd, access.NewPolicy{Text: text, Revision: &s.revision, DryRun: dryRun, StopImages: stopImages})
		if err != nil {
			return nil, err
		}
		return change.Warnings, nil
	}
	change := projects.ProjectChange{Rules: &text, Revision: s.revision, StopImages: stopImages}
	answer, err := ChangeProject(cmd, projects.ChangeProjectInput{Name: s.project, DryRun: dryRun, Body: change})
	if err != nil {
		return nil, err
	}
	return answer.Warnings, nil
}

// printChange prints a change. what is like "added to project shop".
func printChange(cmd *cobra.Command, change *Change, what string) error {
	if dryRun, _ := cmd.Flags().GetBool("dry-run"); dryRun && change.Changed {
		change.Changed = false
		what = "dry run: would be " + what
	}
	lines := append([]string{what + ": " + cli.OneLine(change.Rule)}, change.Effects...)
	err := cli.Printf(cmd, change, "%s\n", strings.Join(lines, "\n"))
	cli.PrintWarnings(cmd.ErrOrStderr(), change.Warnings)
	return err
}

// withChangeFlags gives a command the flags that all changes of a rule have.
func withChangeFlags(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().Bool("cluster", false, "use the cluster's policy, which only operators change, and not the project's rules")
	cmd.Flags().Bool("dry-run", false, "show what this would do, and change nothing")
	return cli.WithConfirmation(cmd)
}
