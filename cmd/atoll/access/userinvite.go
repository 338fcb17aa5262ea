package access

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api/access"
)

const (
	invitationTTLHelp    = "lifetime of the link, like 2d or 12h, at most 30d"
	defaultInvitationTTL = input.Lifetime(7 * day)
)

func newUserInviteCommand() *cobra.Command {
	ttl := defaultInvitationTTL
	var revoke bool
	cmd := &cobra.Command{
		Use:   "invite NAME",
		Short: "Print a one-time link by which a user sets a new password",
		Long: `Invite a user again who has forgotten the password, or whose link has expired. Earlier links
stop working. The current password works until the link is used, which also ends the user's
logins and personal secrets.`,
		Example: "  atoll user invite alice --ttl 12h\n  atoll user invite alice --revoke",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			change, done := access.AccountChange{Kind: access.KindUser, Uninvite: revoke}, "is no longer invited"
			if !revoke {
				if change.Invite, err = inviteFor(ttl); err != nil {
					return err
				}
				done = "is invited"
			}
			return changeAndTell(cmd, args[0], change, done)
		},
	}
	cmd.Flags().Var(&ttl, "ttl", invitationTTLHelp)
	cmd.Flags().BoolVar(&revoke, "revoke", false, "revoke the user's link, and make no new one")
	cmd.MarkFlagsMutuallyExclusive("ttl", "revoke")
	return cli.ForCluster(cmd)
}

// inviteFor refuses --ttl 0, which for a robot's secret means for ever.
func inviteFor(ttl input.Lifetime) (*access.Invite, error) {
	if ttl == 0 {
		return nil, errors.New("every invitation expires: give --ttl a duration of at most 30d")
	}
	return &access.Invite{TTL: time.Duration(ttl)}, nil
}

// printLink prints an invitation's link alone to standard output.
func printLink(cmd *cobra.Command, answer *access.AccountAnswer) error {
	until := ""
	if end := answer.Account.InvitedUntil; end != nil {
		until = " until " + end.Local().Format(time.DateTime)
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "send this link to the user, who can set a password with it once%s:\n", until)
	_, err := fmt.Fprintln(cmd.OutOrStdout(), string(answer.Link))
	return err
}
