package access

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api/access"
)

// ownRights are the flags for what a robot may do besides what the policy gives it: patterns of repositories for each right.
type ownRights struct{ pull, push, remove, admin []string }

func (r *ownRights) addFlags(flags *pflag.FlagSet) {
	flags.StringSliceVar(&r.pull, "pull", nil, "`REPOSITORIES` that the robot may pull from, like team-a/*; repeatable")
	flags.StringSliceVar(&r.push, "push", nil, "`REPOSITORIES` that it may push to and pull from; repeatable")
	flags.StringSliceVar(&r.remove, "delete", nil, "`REPOSITORIES` in which it may delete images; repeatable")
	flags.StringSliceVar(&r.admin, "admin", nil, "`REPOSITORIES` in which it may do everything; repeatable")
}

func (r *ownRights) rules() (rules []access.AccountRule) {
	for _, given := range []struct {
		right        string
		repositories []string
	}{{"pull", r.pull}, {"push", r.push}, {"delete", r.remove}, {"admin", r.admin}} {
		if len(given.repositories) > 0 {
			rules = append(rules, access.AccountRule{Rights: []string{given.right}, Repositories: given.repositories})
		}
	}
	return rules
}

// ownRightsOf lists a robot's own rights.
func ownRightsOf(a access.Account) string {
	rules := make([]string, len(a.Rules))
	for i, rule := range a.Rules {
		rules[i] = rule.String()
	}
	return strings.Join(rules, "; ")
}

func newRobotRightsCommand() *cobra.Command {
	var given ownRights
	cmd := &cobra.Command{
		Use:   "rights NAME",
		Short: "Change the permissions that a robot has besides those from the policy",
		Long: `Replace a robot's own permissions, which apply in addition to those from the policy. Anyone
with the admin permission for all of these repositories can change them and manage the robot.`,
		Example: "  atoll robot rights ci --push team-a/web --pull 'team-a/*'",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			rules := given.rules()
			if len(rules) == 0 {
				return errors.New("say what the robot may do, with --pull, --push, --delete or --admin: 'atoll robot list' shows its permissions")
			}
			answer, err := changeAccount(cmd, args[0], access.AccountChange{Kind: access.KindRobot, Rules: &rules})
			if err != nil {
				return err
			}
			return printAnswer(cmd, "may "+ownRightsOf(answer.Account), answer)
		},
	}
	given.addFlags(cmd.Flags())
	return cli.WithData(cmd)
}
