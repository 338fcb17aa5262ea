package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/cmd/atoll/internal/rules"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata/policy"
)

// NewPolicyCommand returns the command 'atoll policy'.
func NewPolicyCommand() *cobra.Command {
	return cli.NewGroup("policy", "Show, change and explain access rules",
		`The policy defines who may pull, push, delete or administer which repositories, which tags
are immutable, and which gates images must pass. docs/access.md describes its format.`,
		newPolicyShowCommand(), newPolicySetCommand(), newPolicyCheckCommand(),
	)
}

func newPolicyShowCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "show",
		Short: "Print the policy",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			current, err := cli.Run(cmd, access.GetPolicy, api.None{})
			if err != nil {
				return err
			}
			return cli.Printf(cmd, current, "%s", current.Text)
		},
	}
	cmd.Flags().Bool("json", false, "print JSON, with the revision")
	return cli.WithData(cmd)
}

// maxPolicyInput bounds what is read. It leaves room for UTF-16, and the policy's own limit is checked after decoding.
const maxPolicyInput = 512 << 10

func newPolicySetCommand() *cobra.Command {
	var dryRun, stopImages, force bool
	var revision uint64
	cmd := &cobra.Command{
		Use:   "set FILE",
		Short: "Replace the policy with the one in a file",
		Long: `Check a policy, show what it changes, and replace the whole current one. FILE may be - for
standard input. The new policy takes effect with the next request, on every node. One that locks
out you or the last operator is refused.`,
		Example: `  atoll policy show > policy.yaml
  atoll policy set policy.yaml --dry-run`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := cli.ReadText(cmd.InOrStdin(), "policy", args[0], maxPolicyInput)
			if err != nil {
				return err
			}
			next := access.NewPolicy{Text: text, DryRun: dryRun, StopImages: stopImages, Force: force}
			if cmd.Flags().Changed("revision") {
				next.Revision = &revision
			}
			change, err := rules.SetPolicy(cmd, next)
			if err != nil {
				return err
			}
			return cli.Print(cmd, change, func(w io.Writer) error { return printPolicyChange(w, change, dryRun) })
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "check the policy and show its changes, but don't replace the current one")
	cmd.Flags().BoolVar(&stopImages, "stop-images", false, "confirm that gates may stop images that are in use")
	cmd.Flags().Uint64Var(&revision, "revision", 0, "fail unless the current policy has this revision (see 'atoll policy show --json')")
	cli.AddForceFlag(cmd, &force)
	return cli.ForCluster(cli.WithConfirmation(cmd))
}

// printPolicyChange prints a change as text.
func printPolicyChange(w io.Writer, change *access.PolicyChange, dryRun bool) error {
	fmt.Fprint(w, change.Diff)
	for _, warning := range change.Warnings {
		fmt.Fprintf(w, "warning: %s\n", warning)
	}
	if !dryRun && strings.Contains(change.Diff, " retention {") {
		fmt.Fprintln(w, "retention has changed: check with 'atoll retention plan' what it will delete")
	}
	verdict := fmt.Sprintf("the policy is at revision %d", change.Revision)
	switch {
	case dryRun && change.Diff == "":
		verdict = "dry run: it means the same as the current policy"
	case dryRun:
		verdict = "dry run: nothing was changed"
	case !change.Changed:
		verdict = fmt.Sprintf("this is the current policy already, at revision %d", change.Revision)
	case change.Diff == "":
		verdict += ", with the same meaning as before"
	}
	_, err := fmt.Fprintln(w, verdict)
	return err
}

func newPolicyCheckCommand() *cobra.Command {
	var groups []string
	var tokenFile string
	cmd := &cobra.Command{
		Use:        "check [SUBJECT] REPOSITORY",
		SuggestFor: []string{"auth", "can-i"},
		Short:      "Show what you, an account or a group may do in a repository, and why",
		Long: `SUBJECT is an account's name, user:NAME, robot:NAME, group:NAME or anonymous. Without it,
you are checked, which needs no permission. REPOSITORY may be a full image name, such as
registry.example.net/team/app:1.2. The subject's groups are those of its account. For
users of an external login, add groups with --group.

With --token, an operator checks the token of a pod or a pipeline, and learns why it is refused.`,
		Example: `  atoll policy check robot:ci team/app
  atoll policy check group:developers team/app
  atoll policy check --token pod.jwt shop/app
  atoll policy check team/app`,
		Args:    cobra.RangeArgs(1, 2),
		PreRunE: imagename.InLastArgument(reference.ToLook),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("token") {
				return checkToken(cmd, tokenFile, args)
			}
			check, err := checkPolicy(cmd.Context(), cli.Data(cmd), args, policy.RejoinDNs(groups))
			if err != nil {
				return err
			}
			return cli.Print(cmd, check, func(w io.Writer) error { return printPolicyCheck(w, check) })
		},
	}
	cmd.Flags().StringSliceVar(&groups, "group", nil, "another group of the subject; repeatable")
	cmd.Flags().StringVar(&tokenFile, "token", "", "`FILE` with the token of an issuer; - for standard input")
	return cli.ForCluster(cmd)
}

func checkToken(cmd *cobra.Command, file string, args []string) error {
	if len(args) > 1 || cmd.Flags().Changed("group") {
		return errors.New("a token has its own subject and groups: give only the repository")
	}
	if strings.HasPrefix(file, "eyJ") { // Every JSON Web Token begins so.
		return errors.New("--token takes a file, since others can see a command's arguments: give - and pipe the token in")
	}
	token, err := cli.ReadToken(cmd.InOrStdin(), "--token", file, login.MaxTokenBytes)
	if err != nil {
		return err
	}
	return cli.Show(cmd, access.CheckToken, api.WithBody(access.TokenQuestion{Token: token, Repository: args[0]}), printPolicyCheck)
}

// checkPolicy asks about a subject and a repository, or about the caller and a repository.
func checkPolicy(ctx context.Context, data string, args, groups []string) (*access.PolicyCheck, error) {
	checkOwn := func() (*access.PolicyCheck, error) {
		return cli.Do(ctx, data, access.CheckOwnPermissions, access.CheckOwnPermissionsInput{Repository: args[len(args)-1]})
	}
	if len(args) == 1 {
		switch kind, _, _ := strings.Cut(args[0], ":"); {
		case kind != args[0] && slices.Contains([]string{"user", "robot", "group"}, kind), args[0] == "anonymous":
			return nil, fmt.Errorf("name a repository after %s", args[0])
		case len(groups) > 0:
			return nil, errors.New("--group needs a subject: you are checked with the groups that you have")
		}
		return checkOwn()
	}
	question := access.CheckPolicyInput{Subject: args[0], Repository: args[1], Groups: groups}
	check, err := cli.Do(ctx, data, access.CheckPolicy, question)
	if err != nil && len(groups) == 0 && cli.IsRemote(data) { // Those who are no operators may still name themselves.
		if own, ownErr := checkOwn(); ownErr == nil && own.Subject == args[0] {
			return own, nil
		}
	}
	return check, err
}

// printPolicyCheck prints rights and their reasons as text.
func printPolicyCheck(w io.Writer, check *access.PolicyCheck) error {
	who := check.Subject
	switch {
	case strings.HasPrefix(who, "group:"):
		who = "a user " + inGroups(check.Groups)
	case len(check.Groups) > 0:
		who += ", " + inGroups(check.Groups) + ","
	case check.Account == "" && check.Namesake == "" && strings.Contains(who, ":"):
		who += ", who has no account,"
	}
	fmt.Fprintf(w, "%s may do in %s: %s\n", who, check.Repository, check.Rights)
	if name, isUser := strings.CutPrefix(check.Subject, "user:"); isUser && strings.Contains(name, ":") && len(check.Groups) == 0 {
		fmt.Fprintf(w, "groups from a directory or an issuer were not looked up: give --group, or run 'atoll user check %s'\n", name)
	}
	for _, warning := range check.Warnings {
		fmt.Fprintf(w, "warning: %s\n", warning)
	}
	if check.Kept {
		fmt.Fprintf(w, "the tag %s is immutable: it can be pushed once, and not deleted\n", check.Tag)
	}
	if check.Account == "disabled" {
		fmt.Fprintf(w, "but the account is disabled: 'atoll %s'\n", strings.Replace(check.Subject, ":", " enable ", 1))
	}
	if len(check.Grants) == 0 && check.Rights != "nothing" { // A warning has said why.
		return nil
	}
	if len(check.Grants) == 0 {
		_, err := fmt.Fprintln(w, "no rule applies, and there are no permissions without a rule")
		return err
	}
	table := cli.NewTable(w)
	fmt.Fprintln(table, "RULE\tSUBJECT\tREPOSITORIES\tGIVES")
	for _, g := range check.Grants {
		rule := ruleWord(g.Rule)
		if g.Project != "" {
			rule = "project:" + cmp.Or(g.Role, g.Visibility)
		}
		fmt.Fprintln(table, cli.Row(rule, g.Subject, g.Repositories, g.Rights))
	}
	return table.Flush()
}

// ruleWord names a rule in a table: by its number in the policy, or as a robot's own.
func ruleWord(number int) string {
	if number == 0 {
		return "own"
	}
	return strconv.Itoa(number)
}
