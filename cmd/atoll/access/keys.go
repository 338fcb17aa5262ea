package access

import (
	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/node"
)

// NewKeysCommand returns the command 'atoll keys'.
func NewKeysCommand() *cobra.Command {
	cmd := cli.NewGroup("keys", "Replace the keys that sign tokens and redirects",
		`The cluster creates these keys itself, and replaces them every 30 days.`, newKeysRotateCommand())
	return cmd
}

func newKeysRotateCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use:   "rotate",
		Short: "Replace all keys now, which revokes all tokens",
		Long: `Replace all keys that sign tokens and redirects, after a node's data folder or a backup's
metadata may have leaked. All tokens and redirects become invalid at once, on every node:
clients that store a token, such as docker, must log in again. Passwords and robots'
secrets stay valid. With registry.tls.acme, a new registry certificate is ordered, too.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			rotated, err := cli.Ask(cli.Data(cmd), func(folder string) (*node.KeysRotated, error) { return node.RotateKeys(cmd.Context(), folder) })
			if err != nil {
				return err
			}
			return cli.Printf(cmd, rotated, "replaced all keys and revoked all tokens; new ones are signed with key %d\n", rotated.TokenKey)
		},
	})
}
