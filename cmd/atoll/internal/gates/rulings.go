package gates

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/cmd/atoll/internal/tty"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// rulingFlags are what a ban and an exception have in common.
type rulingFlags struct {
	data, reason string
	ttl          input.Lifetime
	dryRun, yes  bool
}

func (f *rulingFlags) add(cmd *cobra.Command, ttlUsage string) *cobra.Command {
	cli.AddDataFlag(cmd.Flags(), &f.data)
	cmd.Flags().StringVar(&f.reason, "reason", "", "why, in a line that everybody who may pull the images can read; required")
	cmd.Flags().Var(&f.ttl, "ttl", ttlUsage)
	return cli.WithJSON(WithDryRun(cmd, &f.dryRun))
}

// send adds a ruling of a kind, "ban" or "exception".
func (f *rulingFlags) send(cmd *cobra.Command, kind string, op api.Op[api.Body[gates.NewRuling], gates.RulingAnswer], ruling gates.NewRuling) error {
	if f.reason == "" {
		return errors.New("say why, with --reason")
	}
	ruling.Reason, ruling.TTLSeconds = f.reason, int64(math.Ceil(time.Duration(f.ttl).Seconds()))
	if ruling.DryRun = f.dryRun; ruling.WithDerived && !f.dryRun && !f.yes && tty.CanAsk(cmd) {
		if err := confirmBan(cmd, ruling); err != nil {
			return err
		}
	}
	answer, err := cli.Run(cmd, op, api.WithBody(ruling))
	if err != nil {
		return err
	}
	done := fmt.Sprintf("added %s\n'atoll gate revoke %s' ends it", describeRuling(kind, &answer.Ruling), answer.ID)
	if !strings.HasSuffix(ruling.Image, answer.Digest) {
		done += "\nthat digest is " + cli.OneLine(ruling.Image)
	}
	return PrintChange(cmd, answer, answer.Warnings, done)
}

// confirmBan shows a person what a ban would stop, and asks.
func confirmBan(cmd *cobra.Command, ban gates.NewRuling) error {
	ban.DryRun = true
	preview, err := cli.Run(cmd, gates.AddBan, api.WithBody(ban))
	if err != nil {
		return err
	}
	cli.PrintWarnings(cmd.ErrOrStderr(), preview.Warnings)
	if !tty.Confirms(cmd, "ban it, and what is built on it? [y/N] ") {
		return errors.New("nothing was banned")
	}
	return nil
}

func newBanCommand() *cobra.Command {
	var flags rulingFlags
	var repositories string
	var withDerived bool
	cmd := &cobra.Command{
		Use: "ban IMAGE|DIGEST --reason TEXT", Short: "Refuse a digest at once, with or without a gate",
		Long: `Refuse an image and its platforms under all their names, even if they were admitted. An
operator's ban is for all repositories, and that of a project's owner for the project.
Machines that have the image already keep it.`,
		Example: `  atoll gate ban prod/app:1.4 --reason "has the key of the signing service"`, Args: cobra.ExactArgs(1),
		PreRunE: imagename.InLastArgument(reference.ToRule),
		RunE: func(cmd *cobra.Command, args []string) error {
			return flags.send(cmd, "ban", gates.AddBan, gates.NewRuling{Image: args[0], Repositories: repositories, WithDerived: withDerived})
		},
	}
	cmd.Flags().StringVar(&repositories, "repositories", "", "ban it only in the repositories that match this `PATTERN`")
	cmd.Flags().BoolVar(&withDerived, "with-derived", false, "also ban the images that are built on it, now or later; a terminal gets a preview first")
	cmd.Flags().BoolVar(&flags.yes, "yes", false, "skip the question after that preview")
	return flags.add(cmd, "how long the ban lasts, like 7d; without it, until it is revoked")
}

func newExceptCommand() *cobra.Command {
	var flags rulingFlags
	var vulnerability, packageName string
	cmd := &cobra.Command{
		Use: "except IMAGE|REPOSITORIES --reason TEXT --ttl TIME", SuggestFor: []string{"allow", "exception", "waive"}, Short: "Let images pass the gates for a time",
		Long: `Let one image pass, or all in a repository or in those that match a pattern. With
--vulnerability or --package, only those findings are overlooked. No exception lifts a ban, and
that of a project's owner lifts only the project's own gates. An operator's also lifts the minimum
age of an upstream or a mirror.`,
		Example: `  atoll gate except prod/app:1.4 --ttl 2d --reason "hotfix while the signing service is down"
  atoll gate except 'prod/**' --vulnerability CVE-2024-6387 --ttl 30d --reason "no image runs sshd"`,
		Args:    cobra.ExactArgs(1),
		PreRunE: imagename.InLastArgument(reference.ToRule),
		RunE: func(cmd *cobra.Command, args []string) error {
			if flags.ttl == 0 {
				return errors.New("say how long the exception lasts, with --ttl")
			}
			ruling := gates.ExceptionFor(args[0])
			ruling.Vulnerability = vulnerability
			ruling.Package = packageName
			return flags.send(cmd, "exception", gates.AddException, ruling)
		},
	}
	cmd.Flags().StringVar(&vulnerability, "vulnerability", "", "overlook only the vulnerability with this `ID` or alias")
	cmd.Flags().StringVar(&packageName, "package", "", "overlook only the findings in the package or source package with this `NAME`")
	return flags.add(cmd, "how long the exception lasts, like 12h or 30d; required")
}

func newRevokeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "revoke ID", SuggestFor: []string{"unban", "lift"}, Short: "End a ban or an exception", Example: "  atoll gate revoke k3vq7tzm", Args: cobra.ExactArgs(1),
		RunE: revoke,
	}
	return cli.ForCluster(WithDryRun(cmd, new(bool)))
}

func revoke(cmd *cobra.Command, args []string) error {
	op := gates.RevokeRuling
	if dryRun, _ := cmd.Flags().GetBool("dry-run"); dryRun { // Both commands that get here have the flag.
		op = gates.PreviewRevocation
	}
	answer, err := cli.Run(cmd, op, gates.RevokeRulingInput{ID: args[0]})
	if err != nil {
		return err
	}
	done := fmt.Sprintf("ended %s, which was for %s", answer.ID, cli.OneLine(scopeOf(answer)))
	return PrintChange(cmd, answer, answer.Revocation.GetWarnings(), done)
}

// NotDumped returns a warning for each ban and exception, since a cluster that gets a dump would judge their images otherwise.
func NotDumped(cmd *cobra.Command) (warnings []string) {
	list, err := cli.Run(cmd, gates.ListGates, api.None{})
	if err != nil {
		return []string{"the dump lacks all bans and exceptions, and they can't be listed: " + err.Error()}
	}
	for _, ban := range list.Bans {
		warnings = append(warnings, "the dump lacks "+describeRuling("ban", &ban))
	}
	for _, exception := range list.Exceptions {
		warnings = append(warnings, "the dump lacks "+describeRuling("exception", &exception))
	}
	return warnings
}

func scopeOf(r *gates.Ruling) string {
	scope := r.Repositories
	if r.Digest != "" {
		scope = r.Digest + " in " + scope
	}
	if r.WithDerived {
		scope += ", with what is built on it"
	}
	if r.Package != "" {
		scope = "package " + r.Package + " in " + scope
	}
	if r.Vulnerability != "" {
		scope = r.Vulnerability + " in " + scope
	}
	return scope
}

func describeRuling(kind string, r *gates.Ruling) string {
	text := fmt.Sprintf("%s %s for %s", kind, r.ID, scopeOf(r))
	if r.Author != "" {
		text += ", by " + r.Author
	}
	if r.Until != nil {
		text += ", until " + date(r.Until)
	}
	return cli.OneLine(text + ": " + r.Reason)
}
