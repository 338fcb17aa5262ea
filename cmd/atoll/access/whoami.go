package access

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/permissions"
)

// NewWhoamiCommand returns the command 'atoll account whoami'.
func NewWhoamiCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use:   "whoami",
		Short: "Show who you are, your projects, and the rules that apply to you",
		Long: `Show your name as rules have it, how you have logged in, your groups, your roles in
projects, and the rules that apply to you. 'atoll policy check REPOSITORY' shows what
all this gives you in one repository.`,
		Example: "  atoll account whoami",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.Show(cmd, permissions.GetOwnPermissions, api.None{}, printWhoami)
		},
	})
}

func printWhoami(w io.Writer, own *permissions.OwnPermissions) error {
	table := cli.NewTable(w)
	fmt.Fprintf(table, "%s, %s\n", cli.OneLine(own.Subject), own.How())
	if own.Operates {
		fmt.Fprintln(table, "may operate the cluster")
	} else {
		fmt.Fprintln(table, "may not operate the cluster")
	}
	if own.Unrestricted {
		fmt.Fprintln(table, "may do everything in all repositories")
		return table.Flush()
	}
	if own.Project != "" {
		fmt.Fprintf(table, "belongs to project %s: elsewhere, its own rules let it pull only what every user may pull\n", own.Project)
	}
	fmt.Fprintln(table, cli.OneLine(inGroups(own.Groups)))
	if own.Remark != "" {
		fmt.Fprintf(table, "warning: %s\n", cli.OneLine(own.Remark))
	}
	printRoles(table, own.Projects)
	if len(own.Rules) == 0 {
		fmt.Fprintln(table, "no rule applies")
		return table.Flush()
	}
	fmt.Fprintln(table, "RULE\tSUBJECT\tREPOSITORIES\tGIVES")
	for _, rule := range own.Rules {
		if rule.OutsideProjects {
			rule.Rights += ", except in projects"
		} else if rule.SparePrivate {
			rule.Rights += ", except in private projects"
		}
		fmt.Fprintln(table, cli.Row(ruleWord(rule.Rule), rule.Subject, strings.Join(rule.Repositories, ","), rule.Rights))
	}
	return table.Flush()
}

// printRoles prints a line for each project in which somebody is a member.
func printRoles(w io.Writer, roles []permissions.ProjectRole) {
	for _, role := range roles {
		fmt.Fprintf(w, "%s of project %s, as %s\n", role.Role, role.Project, cli.OneLine(role.Subject))
	}
}
