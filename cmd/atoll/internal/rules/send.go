package rules

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/projects"
	"github.com/atollregistry/atoll/metadata/policy"
)

// SetPolicy replaces the policy. It asks a person first if that drops a rule which protects images.
func SetPolicy(cmd *cobra.Command, next access.NewPolicy) (*access.PolicyChange, error) {
	if len(next.Text) > policy.MaxTextBytes { // The API would refuse a much larger one without this advice.
		return nil, fmt.Errorf("the policy has %d bytes, more than the limit of %d: "+
			"grant permissions to groups, and match repositories by patterns", len(next.Text), policy.MaxTextBytes)
	}
	err := cli.ConfirmRules(cmd, func() ([]string, error) {
		trial := next
		trial.DryRun = true
		change, err := cli.Run(cmd, access.SetPolicy, api.WithBody(trial))
		if err != nil {
			return nil, err
		}
		return change.Warnings, nil
	})
	if err != nil {
		return nil, err
	}
	return cli.Run(cmd, access.SetPolicy, api.WithBody(next))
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
