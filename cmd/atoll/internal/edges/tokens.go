package edges

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api/edges"
)

func moment(t time.Time) string { return t.Local().Format(time.DateTime) }

func newTokenCommand() *cobra.Command {
	var t target
	var life time.Duration
	cmd := &cobra.Command{
		Use: "token --group GROUP", Short: "Make a token with which any number of edges enrol in a group", Args: cobra.NoArgs,
		Long: `Print a new token, and make its group if there is none. An edge needs the token only to enrol,
and goes on after it has expired. Whoever has it can fetch what the group opens or keeps warm.`,
		Example: "  atoll edge token --group gpu > edge.token",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if life < time.Second {
				return errors.New("--ttl is too short: every token expires, so give a time like 12h or 365d")
			}
			in := edges.CreateEdgeTokenInput{Group: t.group, Body: edges.NewEdgeToken{Seconds: int64(life.Seconds())}}
			token, err := ask(cmd, t, edges.CreateEdgeToken, in)
			if err != nil {
				return err
			}
			if token.ID == 1 {
				cli.PrintWarnings(cmd.ErrOrStderr(), []string{"this is the first token of group " + t.group + ": 'atoll edge group list' shows the others"})
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "token %d of group %s enrols edges until %s, and is not shown again\n", token.ID, t.group, moment(token.Expires))
			return cli.Printf(cmd, token, "%s\n", token.Token)
		},
	}
	cmd.Flags().Var(input.NewDurationFlag(&life, edges.DefaultTokenLife), "ttl", "for how long edges can enrol with it")
	return t.withGroup(cmd)
}

func newTokensCommand() *cobra.Command {
	var t target
	return t.withGroup(&cobra.Command{
		Use: "tokens --group GROUP", Short: "List the valid tokens of a group", Example: "  atoll edge tokens --group gpu", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			group, err := ask(cmd, t, edges.GetEdgeGroup, edges.NamedGroup{Group: t.group})
			if err != nil {
				return err
			}
			rows := [][]string{{"ID", "CREATED", "BY", "EXPIRES"}}
			for _, token := range group.Tokens {
				rows = append(rows, []string{fmt.Sprint(token.ID), moment(token.Created), token.CreatedBy, moment(token.Expires)})
			}
			return printTable(cmd, group.Tokens, rows)
		},
	})
}

func newRevokeCommand() *cobra.Command {
	var t target
	var remove bool
	cmd := &cobra.Command{
		Use: "revoke ID --group GROUP", Short: "Revoke a token, so that no more edges enrol with it", Args: cobra.ExactArgs(1),
		Example: "  atoll edge revoke 3 --group gpu\n  atoll edge revoke 3 --group gpu --remove-edges",
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := strconv.ParseUint(args[0], 10, 64)
			if err != nil { // It may be the secret itself.
				return errors.New("the id of a token is a number: 'atoll edge tokens' lists them")
			}
			group, err := ask(cmd, t, edges.RevokeEdgeToken, edges.RevokeEdgeTokenInput{Group: t.group, ID: id, RemoveEdges: remove})
			if err != nil {
				return err
			}
			if remove {
				return cli.Printf(cmd, group, "token %s revoked, and its edges removed\n", args[0])
			}
			return cli.Printf(cmd, group, "token %s revoked: the edges that have enrolled with it go on\n", args[0])
		},
	}
	cmd.Flags().BoolVar(&remove, "remove-edges", false, "also remove all edges that have enrolled with it")
	return t.withGroup(cmd)
}
