package access

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/metadata/yamltext"
)

// NewUserCommand returns the command 'atoll user'.
func NewUserCommand() *cobra.Command {
	return takingSubjects(cli.NewGroup("user", "Manage users, who log in with a password",
		`Users are people who log in with a password. The policy defines what they may do: see
'atoll policy'.`,
		newUserAddCommand(), newUserInviteCommand(), newUserPasswordCommand(), newAccountListCommand(access.KindUser), newAccountGroupsCommand(access.KindUser),
		newAccountDisableCommand(access.KindUser), newAccountEnableCommand(access.KindUser), newAccountRemoveCommand(access.KindUser),
		newUserLogoutCommand(), newUserCheckCommand(),
	))
}

func newUserAddCommand() *cobra.Command {
	var description string
	var groups []string
	var passwordStdin, invite bool
	ttl := defaultInvitationTTL
	cmd := &cobra.Command{
		Use:     "add NAME",
		Aliases: []string{"create"},
		Short:   "Add a user",
		Long: `Add a user with a random password, which is printed once. To choose the password, use
--password-stdin: other users of this machine could read an argument. With --invite, print
a link instead, by which the user sets the password. It works once.`,
		Example: "  atoll user add alice --group developers\n  atoll user add bob --invite --ttl 2d",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			made := access.NewAccount{Name: args[0], Kind: access.KindUser, Groups: groups, Description: description}
			var err error
			switch {
			case invite && passwordStdin:
				return errors.New("an invited user chooses the password: use either --invite or --password-stdin")
			case invite:
				if made.Invite, err = inviteFor(ttl); err != nil {
					return err
				}
			case cmd.Flags().Changed("ttl"):
				return errors.New("--ttl is the lifetime of an invitation: add --invite")
			}
			if made.Password, err = pipedPassword(cmd, passwordStdin); err != nil {
				return err
			}
			answer, err := cli.Run(cmd, access.CreateAccount, api.WithBody(made))
			if err != nil {
				return err
			}
			return printAnswer(cmd, "was added, "+inGroups(answer.Account.Groups), answer)
		},
	}
	cmd.Flags().StringSliceVar(&groups, "group", nil, "group of the user; repeatable")
	cmd.Flags().StringVar(&description, "description", "", "note for 'atoll user list'; \"\" for none")
	cmd.Flags().BoolVar(&invite, "invite", false, "print a one-time link by which the user sets the password")
	cmd.Flags().Var(&ttl, "ttl", invitationTTLHelp)
	cmd.Flags().BoolVar(&passwordStdin, "password-stdin", false, "read the password from standard input")
	return cli.ForCluster(cmd)
}

func newUserPasswordCommand() *cobra.Command {
	var passwordStdin bool
	cmd := &cobra.Command{
		Use:   "passwd NAME",
		Short: "Change a user's password",
		Long: `Set a random password, which is printed once, or the one that is read with
--password-stdin. The user's tokens are revoked at once, on every node.`,
		Args:    cobra.ExactArgs(1),
		Example: "  atoll user passwd alice",
		RunE: func(cmd *cobra.Command, args []string) error {
			password, err := pipedPassword(cmd, passwordStdin)
			if err != nil {
				return err
			}
			return changeAndTell(cmd, args[0], access.AccountChange{Kind: access.KindUser, Password: &password}, "has a new password, and its tokens are revoked")
		},
	}
	cmd.Flags().BoolVar(&passwordStdin, "password-stdin", false, "read the password from standard input")
	return cli.ForCluster(cmd)
}

// maxPasswordInput bounds what is read. The node checks the password's length.
const maxPasswordInput = 4 << 10

// readPassword reads a password. Without wanted it is empty, and the node makes one.
func readPassword(from io.Reader, wanted bool) (access.Secret, error) {
	if !wanted {
		return "", nil
	}
	content, err := io.ReadAll(io.LimitReader(from, maxPasswordInput))
	if err != nil {
		return "", fmt.Errorf("read the password: %w", err)
	}
	password, err := textfile.Secret("standard input", content)
	return access.Secret(password), err
}

// pipedPassword reads a password from standard input, and warns of what pasting may have left around it.
func pipedPassword(cmd *cobra.Command, wanted bool) (access.Secret, error) {
	password, err := readPassword(cmd.InOrStdin(), wanted)
	cli.PrintWarnings(cmd.ErrOrStderr(), yamltext.DoubtValue("the password", string(password)))
	return password, err
}
