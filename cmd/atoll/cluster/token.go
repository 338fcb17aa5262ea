package cluster

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/operator"
)

// NewTokenCommand returns the command 'atoll node token'.
func NewTokenCommand() *cobra.Command {
	return cli.WithData(cli.NewGroup("token", "Create, list and revoke join tokens, which admit new nodes",
		`A join token admits nodes that have no certificate yet. It is limited in time and in
the number of nodes. A new node sends the token's secret only to nodes of this cluster.`,
		newTokenCreateCommand(), newTokenListCommand(), newTokenRevokeCommand(),
	))
}

func newTokenCreateCommand() *cobra.Command {
	var request cluster.CreateJoinTokenInput
	var ttl time.Duration
	var uses int
	cmd := &cobra.Command{
		Use:   "create",
		Short: "Create a join token",
		Long: `Create a join token and print it, once. Until it is used up, expired or revoked, anyone
who has it can add a node to the cluster. Pass it to the new node in the setting
token-file or token.`,
		Example: `  atoll node token create --ttl 1h --description "n4" > n4.token
  atoll serve --name n4 --join n1:5100 --token-file n4.token`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			request.TTL = ttl.String()
			request.Uses = strconv.Itoa(uses)
			token, err := cli.DoBriefly(cmd.Context(), cli.Data(cmd), cluster.CreateJoinToken, request)
			if err != nil {
				return notAccessTokens(err, "add NAME")
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "join token %s admits %s until %s\n", token.ID, cli.Count(int(token.Uses), "node"), token.Expires.Local().Format(time.DateTime))
			return cli.Printf(cmd, token, "%s\n", token.Token)
		},
	}
	cmd.Flags().Var(input.NewDurationFlag(&ttl, cluster.DefaultJoinTokenTTL), "ttl", "lifetime, at most 30d")
	cmd.Flags().IntVar(&uses, "uses", 1, "number of nodes that it admits, at most 100")
	cmd.Flags().StringVar(&request.Member, "member", "", "readmit this member with its data, after its certificate expired or the CA was replaced while it was down (default: admit new nodes only)")
	cmd.Flags().StringVar(&request.Description, "description", "", "note for 'atoll node token list'; \"\" for none")
	return cli.WithJSON(cmd)
}

func newTokenListCommand() *cobra.Command {
	return cli.WithJSON(&cobra.Command{
		Use:   "list",
		Short: "List join tokens without their secrets",
		Long:  `List join tokens, newest first, without their secrets. Those that have ended are shown for another week.`,
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			tokens, err := cli.DoBriefly(cmd.Context(), cli.Data(cmd), cluster.ListJoinTokens, api.None{})
			if err != nil {
				return notAccessTokens(err, "list")
			}
			if cli.WantsJSON(cmd) {
				return cli.PrintJSON(cmd.OutOrStdout(), tokens)
			}
			table := cli.NewTable(cmd.OutOrStdout())
			fmt.Fprintln(table, "ID\tSTATE\tUSES LEFT\tEXPIRES\tNODES\tDESCRIPTION")
			for _, token := range *tokens {
				fmt.Fprintf(table, "%s\t%s\t%d\t%s\t%s\t%s\n", token.ID, token.State, token.Uses, token.Expires.Local().Format(time.DateTime), strings.Join(token.Nodes, ","), cli.OneLine(token.Description))
			}
			return table.Flush()
		},
	})
}

func newTokenRevokeCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "revoke ID",
		Short:   "Revoke a join token; nodes that it admitted stay",
		Args:    cobra.ExactArgs(1),
		Example: "  atoll node token revoke 3f9a1c2e",
		RunE: func(cmd *cobra.Command, args []string) error {
			id := operator.JoinTokenID(args[0])
			in := cluster.RevokeJoinTokenInput{ID: id}
			_, err := cli.DoBriefly(cmd.Context(), cli.Data(cmd), cluster.RevokeJoinToken, in)
			if err == nil {
				fmt.Fprintf(cmd.OutOrStdout(), "revoked join token %s\n", id)
			}
			return notAccessTokens(err, "revoke ID")
		},
	}
}

// notAccessTokens adds to an error the command that a developer is more likely to want. It returns nil for nil.
func notAccessTokens(err error, verb string) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w\nthis command is about join tokens for new nodes: for your access tokens, run 'atoll account secret %s'", err, verb)
}
