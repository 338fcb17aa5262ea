package access

import (
	"cmp"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/keys"
)

// NewKeysCommand returns the command 'atoll cluster keys'.
func NewKeysCommand() *cobra.Command {
	return cli.NewGroup("keys", "List all keys, and replace those that sign tokens and redirects",
		`The cluster creates the keys of tokens and redirects itself, and adds new ones every 30 days.`, newKeysListCommand(), newKeysRotateCommand())
}

func newKeysListCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use:   "list",
		Short: "List every key with its age and the command that replaces it",
		Long: `List the cluster's keys, the secrets that it keeps for other servers, and the secret files
of the node that answers. A file's age counts from its last change. No secret is shown.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			columns := []string{"KIND", "NAME", "NODE", "AGE", "TO REPLACE IT"}
			return cli.PrintList(cmd, keys.ListKeys, api.Page{}, columns, func(key keys.Key) []string {
				return []string{key.Kind, cli.Dash(key.Name), cmp.Or(key.Node, "all"), keyAge(key.Created), key.Replace}
			})
		},
	})
}

func keyAge(created *time.Time) string {
	if created == nil {
		return "unknown"
	}
	const day = 24 * time.Hour
	switch age := max(0, time.Since(*created)); {
	case age < time.Hour:
		return cli.Count(int(age/time.Minute), "minute")
	case age < day:
		return cli.Count(int(age/time.Hour), "hour")
	default:
		return cli.Count(int(age/day), "day")
	}
}

func newKeysRotateCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use:   "rotate",
		Short: "Replace the keys of tokens and redirects now, which revokes all tokens",
		Long: `Replace all keys that sign tokens and redirects, after a node's data folder
may have leaked. All tokens and redirects become invalid at once, on every node:
clients that store a token, such as docker, must log in again. Passwords and robots'
secrets stay valid. With registry.tls.acme, a new registry certificate is ordered, too.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			rotated, err := cli.Run(cmd, keys.RotateKeys, api.None{})
			if err != nil {
				return err
			}
			return cli.Printf(cmd, rotated, "replaced the keys of tokens and redirects, and revoked all tokens; new ones are signed with key %d\n"+
				"'atoll cluster keys list' shows the other keys\n", rotated.TokenKey)
		},
	})
}
