package rules

import (
	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api/projects"
	"github.com/atollregistry/atoll/node/operator"
	"github.com/atollregistry/atoll/node/operator/access"
)

// SetPolicy replaces the policy. It asks a person first if that drops a rule which protects images.
func SetPolicy(cmd *cobra.Command, next access.NewPolicy) (*access.PolicyChange, error) {
	err := cli.ConfirmRules(cmd, func() ([]string, error) {
		trial := next
		trial.DryRun = true
		change, err := cli.AskWith(cmd, operator.SetPolicy, trial)
		if err != nil {
			return nil, err
		}
		return change.Warnings, nil
	})
	if err != nil {
		return nil, err
	}
	return cli.AskWith(cmd, operator.SetPolicy, next)
}

// ChangeProject is SetPolicy for the rules of a project.
func ChangeProject(cmd *cobra.Command, in projects.ChangeProjectInput) (*projects.ProjectAnswer, error) {
	err := cli.ConfirmRules(cmd, func() ([]string, error) {
		trial := in
		trial.DryRun = true
		answer, err := cli.Run(cmd, projects.ChangeProject, trial)
		if err != nil {
			return nil, err
		}
		return answer.Warnings, nil
	})
	if err != nil {
		return nil, err
	}
	return cli.Run(cmd, projects.ChangeProject, in)
}
