package access

import (
	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/gateway/api/access"
)

// newUserLogoutCommand returns the command 'atoll user logout'.
func newUserLogoutCommand() *cobra.Command {
	return asDeparture(access.KindUser, access.DepartLogout, &cobra.Command{
		Short: "End all logins of a user who has no account here",
		Long: `End all sessions and tokens of a user who logs in by OpenID Connect, LDAP or the password
file, at once and on every node. NAME is the user's name in the policy, with its prefix.
The user can log in again until you disable them at the issuer, in the directory or in the file.
To log out a user who has an account here, use 'atoll user disable' or 'atoll user passwd'.`,
		Example: "  atoll user logout sso:ann",
	})
}
