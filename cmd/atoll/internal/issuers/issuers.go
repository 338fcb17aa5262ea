// Package issuers has the commands that manage the issuers of workloads' tokens.
package issuers

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/issuers"
)

// NewCommand returns the command 'atoll issuer'.
func NewCommand() *cobra.Command {
	return cli.NewGroup("issuer", "Let pods and pipelines log in without stored secrets",
		`An issuer is a Kubernetes cluster, GitHub Actions or GitLab CI. Its workloads log in as _oidc,
with their own token as the password. They get only what a project or a rule gives them by name.`,
		newAddCommand(), newListCommand(), newShowCommand(), newChangeCommand(), newRemoveCommand())
}

func newListCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "list", Short: "List the issuers", Example: "  atoll issuer list", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			columns := []string{"NAME", "KIND", "AUDIENCE", "KEYS", "SOURCE", "PROBLEM"}
			return cli.PrintList(cmd, issuers.ListIssuers, api.Page{}, columns, func(i issuers.Issuer) []string {
				return []string{i.Name, i.Kind, i.Audience, strconv.Itoa(len(i.KeyIDs)), cmp.Or(i.URL, "fixed"), cli.Dash(i.Problem)}
			})
		},
	})
}

func newShowCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "show NAME", Short: "Show an issuer, and the keys that count", Example: "  atoll issuer show prod", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return cli.Show(cmd, issuers.GetIssuer, issuers.NamedIssuer{Name: args[0]}, printIssuer)
		},
	})
}

func printIssuer(w io.Writer, i *issuers.Issuer) error {
	table := cli.NewTable(w)
	for _, fact := range [][2]string{
		{"issuer", i.Name}, {"kind", i.Kind}, {"audience", i.Audience}, {"requires", strings.Join(i.Require, ", ")}, {"login life", i.LoginLife},
		{"keys", strings.Join(i.KeyIDs, ", ")}, {"fetched from", i.URL}, {"groups", i.Group},
		{"problem", i.Problem}, {"warning", strings.Join(i.Warnings, "; ")},
	} {
		if fact[1] != "" {
			fmt.Fprintln(table, cli.Row(fact[:]...))
		}
	}
	return table.Flush()
}

func newRemoveCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "remove NAME", Short: "Remove an issuer, and end the logins of its workloads", Example: "  atoll issuer remove prod", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			issuer, err := cli.Run(cmd, issuers.RemoveIssuer, issuers.NamedIssuer{Name: args[0]})
			if err != nil {
				return err
			}
			cli.PrintWarnings(cmd.ErrOrStderr(), issuer.Warnings)
			return cli.Printf(cmd, issuer, "issuer %s removed; rules and members that name it stay, and would count for a new one of that name\n", issuer.Name)
		},
	})
}
