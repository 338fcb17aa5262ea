package access

import (
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/node/operator"
)

// NewRobotCommand returns the command 'atoll robot'.
func NewRobotCommand() *cobra.Command {
	return takingSubjects(cli.NewGroup("robot", "Manage robots, which are accounts for programs",
		`Robots are programs, such as pipelines, that log in with a generated secret. They have
the permissions that the policy gives to them or to one of their groups (see 'atoll policy'),
and those that they were given with 'atoll robot add' or 'atoll robot rights'.

If you have the admin permission for some repositories, you can manage the robots whose
permissions are limited to those repositories.`,
		newRobotAddCommand(), newRobotRotateCommand(), newRobotRevokeCommand(), newRobotRightsCommand(),
		newAccountListCommand(access.KindRobot), newAccountGroupsCommand(access.KindRobot),
		newAccountDisableCommand(access.KindRobot), newAccountEnableCommand(access.KindRobot),
		newAccountRemoveCommand(access.KindRobot),
	))
}

func newRobotAddCommand() *cobra.Command {
	var description string
	var groups []string
	var own ownRights
	var secret secretFile
	var ttl input.Lifetime
	cmd := &cobra.Command{
		Use:     "add NAME",
		Aliases: []string{"create"},
		Short:   "Add a robot, and print its secret once",
		Example: "  atoll robot add ci --group builders --ttl 90d\n  atoll robot add web-ci --push team-a/web --pull 'team-a/*'\n" +
			"  atoll robot add shop+ci --push 'shop/**'    # belongs to the project shop",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			answer, err := cli.Run(cmd, access.CreateAccount, api.WithBody(access.NewAccount{
				Name: args[0], Kind: access.KindRobot, Groups: groups, Description: description, TTL: time.Duration(ttl), Rules: own.rules(), Secret: secret.Secret,
			}))
			if err != nil {
				return err
			}
			done := "was added, " + inGroups(answer.Account.Groups)
			if len(answer.Account.Rules) > 0 {
				done += ", and may " + ownRightsOf(answer.Account)
			}
			return printAnswer(cmd, done+", with a secret "+newestLifetime(answer.Account), answer)
		},
	}
	cmd.Flags().StringSliceVar(&groups, "group", nil, "group of the robot; repeatable")
	own.addFlags(cmd.Flags())
	secret.addFlag(cmd)
	cmd.Flags().StringVar(&description, "description", "", "note for 'atoll robot list'; \"\" for none")
	cmd.Flags().Var(&ttl, "ttl", "lifetime of the secret, like 90d or 12h; 0 for unlimited")
	return cli.ForCluster(cmd)
}

// newestLifetime says how long a robot's newest secret lasts, in words that follow "a secret".
func newestLifetime(robot access.Account) string {
	secrets := robot.Secrets
	if len(secrets) == 0 || secrets[len(secrets)-1].Expires == nil {
		return "that never expires (--ttl sets a lifetime)"
	}
	return "valid until " + secrets[len(secrets)-1].Expires.Local().Format(time.DateTime)
}

// olderSecrets says how long the secrets before a robot's newest one last.
func olderSecrets(robot access.Account) string {
	var ends []string
	for _, secret := range robot.Secrets[:max(len(robot.Secrets), 1)-1] {
		switch {
		case secret.Expired:
		case secret.Expires == nil:
			ends = append(ends, "the old secret "+secret.ID+" does not expire")
		default:
			ends = append(ends, "the old secret "+secret.ID+" works until "+secret.Expires.Local().Format(time.DateTime))
		}
	}
	if len(ends) == 0 {
		return "no old secret works any more"
	}
	return strings.Join(ends, ", and ") + " (after a leak, rotate with --keep 0)"
}

func newRobotRotateCommand() *cobra.Command {
	var ttl input.Lifetime
	var secret secretFile
	keep := input.Lifetime(24 * time.Hour)
	cmd := &cobra.Command{
		Use:     "rotate NAME",
		Example: "  atoll robot rotate ci --keep 24h",
		Short:   "Give a robot a new secret, and let the old one expire",
		Long: `Create a new secret and print it once. Older secrets stay valid for a day, or as long as
--keep says, so that pipelines can switch without a gap. With --keep 0 they end at once,
on every node.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			rotation := &access.Rotation{Keep: time.Duration(keep), Secret: secret.Secret}
			if cmd.Flags().Changed("ttl") {
				rotation.TTL = new(time.Duration(ttl))
			}
			answer, err := changeAccount(cmd, args[0], access.AccountChange{Kind: access.KindRobot, Rotate: rotation})
			if err != nil {
				return err
			}
			return printAnswer(cmd, "has a new secret "+newestLifetime(answer.Account)+"; "+olderSecrets(answer.Account), answer)
		},
	}
	secret.addFlag(cmd)
	cmd.Flags().Var(&keep, "keep", "how long older secrets stay valid")
	cmd.Flags().Var(&ttl, "ttl", "lifetime of the new secret, 0 for unlimited; without this flag, that of the newest one")
	return cli.ForCluster(cmd)
}

func newRobotRevokeCommand() *cobra.Command {
	return cli.WithData(&cobra.Command{
		Use:     "revoke NAME SECRET-ID",
		Example: "  atoll robot revoke ci 3f9a1c2e",
		Short:   "Revoke a robot's secret at once",
		Long: `Revoke a secret and its tokens at once, on every node. 'atoll robot list' shows the
ids. An id is the beginning of the secret's SHA-256, so that you can identify a leaked
secret with:  printf %s "$SECRET" | sha256sum
The secret itself is accepted, too, but other users of this machine could read it.`,
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			id := operator.SecretID(args[1])
			return changeAndTell(cmd, args[0], access.AccountChange{Kind: access.KindRobot, Revoke: id}, "no longer has the secret "+id)
		},
	})
}
