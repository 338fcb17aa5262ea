package projects

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/rules"
	"github.com/atollregistry/atoll/gateway/api/projects"
	"github.com/atollregistry/atoll/metadata/policy"
)

func newRulesCommand() *cobra.Command {
	var dryRun, stopImages bool
	cmd := &cobra.Command{
		Use: "rules PROJECT [FILE]", Short: "Print or replace a project's immutable tags, retention rules and gates",
		Long: `Without a file, print the rules of a project. With one, or with - for standard input, replace
all of them. 'atoll retention add', 'atoll immutable add' and 'atoll gate add' change just one.
They are written as in the policy, and add to its rules. An entry without repositories is for
the whole project:

  immutable:
    - tags: ["v*"]
  retention:
    - repositories: ["payments/builds/**"]
      keep: {newest: 20}`,
		Example: "  atoll project rules payments > rules.yaml\n  atoll project rules payments rules.yaml", Args: cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				return printRules(cmd, args[0])
			}
			text, err := cli.ReadText(cmd.InOrStdin(), "rules", args[1], 4*policy.MaxProjectRulesBytes)
			if err != nil {
				return err
			}
			if strings.TrimSpace(text) == "" { // as a failed redirection leaves it
				return fmt.Errorf("%s is empty: to remove all rules, write \"immutable: []\"", args[1])
			}
			if _, err := policy.ParseProjectRules(args[0], []byte(text)); err != nil {
				return fmt.Errorf("%s: %w", args[1], err)
			}
			change := projects.ProjectChange{Rules: &text, StopImages: stopImages}
			in := projects.ChangeProjectInput{Name: args[0], DryRun: dryRun, Body: change}
			answer, err := rules.ChangeProject(cmd, in)
			switch {
			case err != nil:
				return err
			case dryRun:
				return printAnswer(cmd, "would change", answer, false)
			}
			return printAnswer(cmd, "changed", answer, false)
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would change, and change nothing")
	cmd.Flags().BoolVar(&stopImages, "stop-images", false, "confirm that gates may stop images that are in use")
	return cli.ForCluster(cli.WithConfirmation(cmd))
}

// noRules is what a project without rules prints, as a start for its file.
const noRules = "immutable: []\nretention: []\n"

func printRules(cmd *cobra.Command, name string) error {
	p, err := cli.Run(cmd, projects.GetProject, projects.Named{Name: name})
	if err != nil {
		return err
	}
	if p.Revision == 0 {
		return fmt.Errorf("only the members of project %s and operators see its rules", name)
	}
	p.Rules = cmp.Or(p.Rules, noRules)
	return cli.Print(cmd, map[string]string{"rules": p.Rules}, func(w io.Writer) error {
		_, err := io.WriteString(w, p.Rules)
		return err
	})
}
