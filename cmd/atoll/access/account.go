// Package access has the commands that say who can log in, and what they may do.
package access

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/gateway/api/access"
)

// printAnswer reports a change of an account. A new password, secret or link is printed alone to standard output, so that it
// can be piped, and everything else to standard error.
func printAnswer(cmd *cobra.Command, done string, answer *access.AccountAnswer) error {
	if cli.WantsJSON(cmd) {
		return cli.PrintJSON(cmd.OutOrStdout(), answer)
	}
	words := cmd.OutOrStdout()
	if answer.Secret != "" || answer.Link != "" {
		words = cmd.ErrOrStderr()
	}
	fmt.Fprintf(words, "%s %s %s\n", answer.Account.Kind, answer.Account.Name, done)
	for _, warning := range answer.Warnings {
		fmt.Fprintf(words, "warning: %s\n", warning)
	}
	if answer.Link != "" {
		return printLink(cmd, answer)
	}
	if answer.Secret == "" {
		return nil
	}
	word := "password"
	if answer.Account.Kind == access.KindRobot {
		word = "secret"
	}
	fmt.Fprintf(words, "its %s, shown only once:\n", word)
	_, err := fmt.Fprintln(cmd.OutOrStdout(), string(answer.Secret))
	return err
}

// inGroups lists an account's groups.
func inGroups(groups []string) string {
	switch len(groups) {
	case 0:
		return "in no group"
	case 1:
		return "in the group " + groups[0]
	default:
		return "in the groups " + strings.Join(groups, ", ")
	}
}

// printAccounts prints accounts as text.
func printAccounts(w io.Writer, kind string, accounts []access.Account) error {
	table := cli.NewTable(w)
	ofRobots := func(cells ...string) string {
		if kind == access.KindRobot {
			return strings.Join(cells, "\t") + "\t"
		}
		return ""
	}
	// Accounts from before level 3 may have no creators and uses, and the table then has no columns for them.
	recorded := slices.ContainsFunc(accounts, func(a access.Account) bool { return a.CreatedBy != "" || a.LastUsed != nil })
	last := func(description string, cells ...string) string {
		if recorded {
			return cli.Dash(description) + "\t" + strings.Join(cells, "\t")
		}
		return description
	}
	fmt.Fprintln(table, "NAME\tSTATE\tGROUPS\tCREATED\t"+ofRobots("SECRETS", "OWN RIGHTS")+last("DESCRIPTION", "CREATED BY", "LAST USED"))
	for _, a := range accounts {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s%s\n", a.Name, stateOf(a), cli.Dash(strings.Join(a.Groups, ",")),
			a.Created.Local().Format(time.DateOnly), ofRobots(cli.Dash(secretsOf(a)), cli.Dash(ownRightsOf(a))),
			last(cli.OneLine(a.Description), cli.OneLine(cmp.Or(a.CreatedBy, "unknown")), lastUseOf(a)))
	}
	return table.Flush()
}

// stateOf says in one word whether an account can log in.
func stateOf(a access.Account) string {
	switch {
	case a.Disabled:
		return "disabled"
	case a.NoPassword && a.InvitedUntil != nil:
		return "invited"
	case a.NoPassword:
		return "no-password"
	}
	return "enabled"
}

// lastUseOf says "never" only of an account whose whole life is on record.
func lastUseOf(a access.Account) string {
	switch {
	case a.LastUsed != nil:
		return a.LastUsed.Local().Format(time.DateOnly)
	case a.CreatedBy != "":
		return "never"
	}
	return "unknown"
}

// secretsOf lists a robot's secrets and when each expires.
func secretsOf(a access.Account) string {
	var secrets []string
	for _, s := range a.Secrets {
		switch {
		case s.Expired:
			secrets = append(secrets, s.ID+" (expired)")
		case s.Expires != nil:
			secrets = append(secrets, s.ID+" (until "+s.Expires.Local().Format(time.DateTime)+")")
		default:
			secrets = append(secrets, s.ID)
		}
	}
	return strings.Join(secrets, ", ")
}

// newAccountListCommand returns the list command for a kind of accounts.
func newAccountListCommand(kind string) *cobra.Command {
	var unused time.Duration
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List all " + kind + "s",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, err := cli.Run(cmd, access.ListAccounts, access.OfKind{Kind: kind})
			if err != nil {
				return err
			}
			accounts := *all
			if cmd.Flags().Changed("unused") {
				accounts = slices.DeleteFunc(accounts, func(a access.Account) bool { return time.Since(*cmp.Or(a.LastUsed, &a.Created)) < unused })
			}
			return cli.Print(cmd, accounts, func(w io.Writer) error { return printAccounts(w, kind, accounts) })
		},
	}
	cmd.Flags().Var(input.NewDurationFlag(&unused, 0), "unused", "list only those that were neither used nor created within this `TIME`, such as 90d; use is noted once an hour")
	return cli.ForCluster(cmd)
}

// newAccountEnableCommand returns the enable command for a kind of accounts.
func newAccountEnableCommand(kind string) *cobra.Command {
	return cli.WithData(&cobra.Command{
		Use:     "enable NAME",
		Short:   "Let a disabled " + kind + " log in again",
		Example: "  atoll " + kind + " enable NAME",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return changeAndTell(cmd, args[0], access.AccountChange{Kind: kind, Disabled: new(false)}, "can log in again")
		},
	})
}

// newAccountGroupsCommand returns the groups command for a kind of accounts.
func newAccountGroupsCommand(kind string) *cobra.Command {
	var added, removed []string
	var force bool
	cmd := &cobra.Command{
		Use:   "groups NAME",
		Short: "Show or change the groups of a " + kind,
		Long: `Rules of the policy apply to groups. A group exists once an account is in it. Changes
take effect with the next request.`,
		Example: "  atoll " + kind + " groups NAME --add developers --remove admins",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			change := access.AccountChange{Kind: kind, AddGroups: added, RemoveGroups: removed, Force: force}
			answer, err := changeGroups(cmd, args[0], change)
			if err != nil {
				return err
			}
			return printAnswer(cmd, "is "+inGroups(answer.Account.Groups), answer)
		},
	}
	cmd.Flags().StringSliceVar(&added, "add", nil, "add the account to this group; repeatable")
	cmd.Flags().StringSliceVar(&removed, "remove", nil, "remove the account from this group; repeatable")
	cli.AddForceFlag(cmd, &force)
	return cli.WithData(cmd)
}

// changeGroups only reads the account if the change names no group.
func changeGroups(cmd *cobra.Command, name string, change access.AccountChange) (*access.AccountAnswer, error) {
	if len(change.AddGroups)+len(change.RemoveGroups) > 0 {
		return changeAccount(cmd, name, change)
	}
	account, err := cli.Run(cmd, access.GetAccount, access.OfAccount{Name: name, Kind: change.Kind})
	if err != nil {
		return nil, err
	}
	return &access.AccountAnswer{Account: *account}, nil
}

func changeAccount(cmd *cobra.Command, name string, change access.AccountChange) (*access.AccountAnswer, error) {
	return cli.Run(cmd, access.ChangeAccount, access.ChangeAccountInput{Name: name, Body: change})
}

// changeAndTell changes an account, and says what is done.
func changeAndTell(cmd *cobra.Command, name string, change access.AccountChange, done string) error {
	answer, err := changeAccount(cmd, name, change)
	if err != nil {
		return err
	}
	return printAnswer(cmd, done, answer)
}

// takingSubjects lets the commands of 'atoll user' or 'atoll robot' also take a name as atoll prints it, like robot:ci.
func takingSubjects(group *cobra.Command) *cobra.Command {
	for _, command := range group.Commands() {
		run := command.RunE
		command.RunE = func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				args[0] = strings.TrimPrefix(args[0], group.Name()+":")
			}
			return run(cmd, args)
		}
	}
	return group
}
