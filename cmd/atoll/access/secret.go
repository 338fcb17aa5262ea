package access

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/internal/argument"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/node/operator"
)

var errNotLoggedIn = errors.New("this is about your own account: run 'atoll login', and name the registry with --server")

// NewSecretCommand returns the command 'atoll account secret'.
func NewSecretCommand() *cobra.Command {
	add := newSecretAddCommand()
	commands := []*cobra.Command{add, newSecretListCommand(), newSecretRevokeCommand()}
	for _, cmd := range commands {
		cmd.PreRunE = func(*cobra.Command, []string) error {
			_, err := ownRegistry(cli.Data(cmd))
			return err
		}
	}
	argument.ForFlag(add, "description")
	group := cli.NewGroup("secret", "Create, list and revoke your personal access tokens",
		`A personal secret replaces your password in a program, such as 'docker login'. It has
your permissions. It is valid until it expires, you revoke it, or your password changes.`, commands...)
	group.SuggestFor = []string{"token", "tokens"}
	return cli.WithData(group)
}

// ownRegistry returns the registry that is asked. On a node's socket nobody has an account.
func ownRegistry(data string) (string, error) {
	places, err := cli.Places(data)
	if err != nil || !cli.IsRemote(data) {
		return "", errNotLoggedIn
	}
	return places[0], nil
}

const (
	day               = 24 * time.Hour
	defaultSecretDays = 90
)

func newSecretAddCommand() *cobra.Command {
	var description string
	var days int
	ttl := input.Lifetime(defaultSecretDays * day)
	cmd := &cobra.Command{
		Use: "add [NAME]", Aliases: []string{"create"}, Short: "Create a personal access token and print it, once",
		Example: "  atoll account secret add laptop --ttl 30d | docker login -u ann --password-stdin registry.example.net",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cli.NotBoth(cmd, "ttl", "days"); err != nil {
				return err
			}
			wanted := access.CreateSecretRequest{Description: description}
			switch lifetime := time.Duration(ttl); {
			case !cmd.Flags().Changed("ttl"):
				wanted.Days = days
			case lifetime == 0 || lifetime > 366*day:
				return errors.New("every personal secret expires: give --ttl a duration of at most 366d")
			default:
				wanted.Days = int((lifetime + day - 1) / day)
				wanted.TTL = lifetime
			}
			made, err := cli.Run(cmd, access.CreateSecret, api.WithBody(wanted))
			if err != nil {
				return err
			}
			return cli.Printf(cmd, made, "%s\n", string(made.Secret))
		},
	}
	cmd.Flags().StringVar(&description, "description", "", "what it is for; \"\" for none")
	cmd.Flags().Var(&ttl, "ttl", "lifetime of the secret, like 30d or 12h, at most 366d")
	cmd.Flags().IntVar(&days, "days", defaultSecretDays, "the same as --ttl, as a number of days")
	return cli.WithJSON(cmd)
}

func newSecretListCommand() *cobra.Command {
	return cli.WithJSON(&cobra.Command{
		Use: "list", Short: "List your personal secrets", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.Show(cmd, access.ListSecrets, api.None{}, func(w io.Writer, secrets *[]access.AccountSecret) error {
				table := cli.NewTable(w)
				fmt.Fprintln(table, "ID\tCREATED\tEXPIRES\tDESCRIPTION")
				for _, s := range *secrets {
					expires := "never"
					if s.Expires != nil {
						expires = s.Expires.Local().Format(time.DateTime)
					}
					fmt.Fprintln(table, cli.Row(s.ID, s.Created.Local().Format(time.DateTime), expires, s.Description))
				}
				return table.Flush()
			})
		},
	})
}

func newSecretRevokeCommand() *cobra.Command {
	return &cobra.Command{
		Use: "revoke ID", Short: "Revoke one of your personal secrets", Args: cobra.ExactArgs(1),
		Example: "  atoll account secret revoke 3f9a1c2e",
		RunE: func(cmd *cobra.Command, args []string) error {
			id := operator.SecretID(args[0])
			revoked, err := cli.Run(cmd, access.RevokeSecret, access.RevokeSecretInput{ID: id})
			if err != nil {
				return err
			}
			cli.PrintWarnings(cmd.ErrOrStderr(), revoked.Warnings)
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "revoked secret %s\n", id)
			return err
		},
	}
}
