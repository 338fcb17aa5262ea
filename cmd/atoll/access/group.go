package access

import (
	"strconv"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/permissions"
)

// NewGroupCommand returns the command 'atoll policy group'.
func NewGroupCommand() *cobra.Command {
	return cli.NewGroup("group", "Show groups, and where they are used",
		`A group exists once somebody is in it. 'atoll user groups' and 'atoll robot groups' put
accounts into groups. Other groups come from an issuer or a directory.`, newGroupListCommand())
}

func newGroupListCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use:   "list",
		Short: "List the groups, with their size and their use",
		Long: `List the groups of accounts and of recorded logins, and those that the policy and projects
name. A group that nobody is in, or that nothing uses, is pointed out as a likely typo.`,
		Example: "  atoll policy group list",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			columns := []string{"GROUP", "MEMBERS", "RULES", "PROJECTS", "WARNING"}
			return cli.PrintList(cmd, permissions.ListGroups, api.Page{}, columns, groupRow)
		},
	})
}

// maxShownUses bounds the rules and the projects in a row. JSON has all.
const maxShownUses = 5

func groupRow(g permissions.Group) []string {
	rules := make([]string, len(g.Rules))
	for i, number := range g.Rules {
		rules[i] = strconv.Itoa(number)
	}
	return []string{g.Name, strconv.Itoa(g.Members), usesCell(rules), usesCell(g.Projects), cli.Dash(g.Warning)}
}

func usesCell(uses []string) string {
	return cli.Dash(brief.Join(uses, maxShownUses, ","))
}
