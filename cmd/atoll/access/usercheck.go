package access

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api/access"
)

// newUserCheckCommand returns the command 'atoll user check'.
func newUserCheckCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use:   "check NAME",
		Short: "Show a user's groups and projects, and the rules that apply",
		Long: `Show a person's name in the policy, the groups, and the rules that apply. The directory is
asked now, and needs no password of the person. For a user of an issuer, this shows what
the last login said. NAME may have the prefix of the directory or of an issuer. Without one,
accounts come first, then the password file, the directory and the issuers.`,
		Example: `  atoll user check ann
  atoll user check sso:ann`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return cli.Show(cmd, access.CheckUser, access.CheckUserInput{User: args[0]}, printUserCheck)
		},
	})
}

// printUserCheck prints the rules last, since there may be thousands of groups.
func printUserCheck(w io.Writer, check *access.UserCheck) error {
	fmt.Fprintf(w, "%s, according to the %s\n", cli.OneLine(check.Subject), check.Source)
	if check.Entry != "" {
		fmt.Fprintf(w, "entry: %s\n", cli.OneLine(check.Entry))
	}
	if check.LastLogin != nil {
		fmt.Fprintf(w, "last recorded login: %s\n", check.LastLogin.Local().Format(time.DateTime))
	}
	fmt.Fprintf(w, "in %s\n", cli.Count(len(check.Groups), "group"))
	for _, group := range slices.Concat(check.Groups, check.GroupDNs) {
		fmt.Fprintf(w, "  group:%s\n", cli.OneLine(group))
	}
	cli.PrintWarnings(w, check.Warnings)
	printRoles(w, check.Projects)
	if len(check.Rules) == 0 && len(check.Projects) > 0 {
		return nil
	}
	if len(check.Rules) == 0 {
		_, err := fmt.Fprintln(w, "no rule applies, and there are no permissions without a rule")
		return err
	}
	table := cli.NewTable(w)
	fmt.Fprintln(table, "RULE\tSUBJECT\tREPOSITORIES\tGIVES")
	for _, rule := range check.Rules {
		fmt.Fprintf(table, "%d\t%s\t%s\t%s\n", rule.Rule, cli.OneLine(rule.Subject), strings.Join(rule.Repositories, ","), rule.Rights)
	}
	return table.Flush()
}
