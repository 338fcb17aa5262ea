// Package gates has the commands that show gates and their verdicts, and manage bans and exceptions.
package gates

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/imagename"
	"github.com/atollregistry/atoll/cmd/atoll/internal/rules"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// NewCommand returns the command 'atoll gate'.
func NewCommand() *cobra.Command {
	group := cli.NewGroup("gate", "Refuse unsigned or vulnerable images, and manage bans and exceptions",
		`A gate says which signatures, attestations and vulnerabilities an image needs or may have to be
pulled from some repositories. Gates are part of the policy, or of a project's rules.`,
		newListCommand(), newReportCommand(), newCheckCommand(), newBanCommand(), newExceptCommand(), newRevokeCommand(),
	)
	add, remove := rules.NewGateCommands()
	group.AddCommand(add, orRevoking(remove))
	return group
}

// orRevoking lets 'atoll gate remove' also end a ban or an exception by its id, as released scripts have it do.
func orRevoking(remove *cobra.Command) *cobra.Command {
	removeGate := remove.RunE
	remove.RunE = func(cmd *cobra.Command, args []string) error {
		list, err := cli.Run(cmd, gates.ListGates, api.None{})
		if err == nil && slices.ContainsFunc(slices.Concat(list.Bans, list.Exceptions), func(r gates.Ruling) bool { return r.ID == args[0] }) {
			return revoke(cmd, args)
		}
		return removeGate(cmd, args)
	}
	return remove
}

func newListCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "list", Short: "List the gates, and the bans and exceptions that are in force", Example: "  atoll gate list", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.Show(cmd, gates.ListGates, api.None{}, printList)
		},
	})
}

func printList(w io.Writer, list *gates.GateList) error {
	table := cli.NewTable(w)
	if len(list.Gates) == 0 {
		fmt.Fprintln(table, "no gates: 'atoll gate add --help' shows how to add one")
	} else {
		fmt.Fprintln(table, "GATE\tMODE\tREPOSITORIES\tREQUIRES")
	}
	for _, g := range list.Gates {
		fmt.Fprintln(table, cli.Row(strings.TrimPrefix(g.Name, "gate "), g.Mode, strings.Join(g.Repositories, ", "), strings.Join(g.Requirements(), "; ")))
	}
	for _, g := range list.Gates {
		if g.Obstacle != "" {
			fmt.Fprintf(table, "warning: %s can admit no new image: %s\n", g.Name, cli.OneLine(g.Obstacle))
		}
	}
	printRulings(table, "BAN", list.Bans)
	printRulings(table, "EXCEPTION", list.Exceptions)
	return table.Flush()
}

func printRulings(table io.Writer, kind string, rulings []gates.Ruling) {
	if len(rulings) > 0 {
		fmt.Fprintf(table, "\n%s\tFOR\tUNTIL\tBY\tREASON\n", kind)
	}
	for _, r := range rulings {
		fmt.Fprintln(table, cli.Row(r.ID, scopeOf(&r), date(r.Until), cli.Dash(r.Author), r.Reason))
	}
}

func date(t *time.Time) string {
	if t == nil {
		return "-"
	}
	return t.Local().Format("2006-01-02 15:04")
}

func newCheckCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "check IMAGE", SuggestFor: []string{"show"}, Short: "Say whether an image is admitted, and why not",
		Long: `Ask each gate of the image's repository, and wait for the verdict as a pull does. The command
fails if the image is refused on any platform, or would be if the gates enforced, so a pipeline
can end with it.`,
		Example: "  atoll gate check prod/app:1.4", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			image, err := imagename.Parse(cmd, args[0], reference.ToLook)
			if err != nil {
				return err
			}
			in := gates.CheckImageGatesInput{Repository: image.Repository, Reference: cmp.Or(image.Digest, image.Tag, "latest"), Wait: true}
			verdict, err := cli.Run(cmd, gates.CheckImageGates, in)
			if err != nil {
				return err
			}
			if err := cli.Print(cmd, verdict, func(w io.Writer) error { return printVerdict(w, verdict) }); err != nil || verdict.Passes() {
				return err
			}
			return fmt.Errorf("%s is not admitted", args[0])
		},
	})
}

func printVerdict(w io.Writer, v *gates.GateVerdict) error {
	var text strings.Builder
	fmt.Fprintf(&text, "%s@%s: %s\n", v.Repository, v.Digest, gates.StateWords(v.State))
	if v.BannedPlatform != "" {
		text.WriteString("  on its platform " + v.BannedPlatform + "\n")
	}
	if v.Ban != nil {
		text.WriteString("  " + describeRuling("ban", v.Ban) + "\n")
	}
	for _, g := range v.Gates {
		fmt.Fprintf(&text, "  %s (%s): %s\n    requires: %s\n", g.Name, g.Mode, gates.StateWords(g.State), cli.OneLine(strings.Join(g.Requirements(), "; ")))
		for _, reason := range slices.Concat(g.Reasons, g.Statements) {
			text.WriteString("    " + cli.OneLine(reason) + "\n")
		}
		if g.Exception != nil {
			text.WriteString("    " + describeRuling("exception", g.Exception) + "\n")
		}
	}
	for _, digest := range v.Unexamined {
		text.WriteString("  not examined until its first pull: " + digest + "\n")
	}
	if v.Admitted != nil && v.State == gates.StateAdmitted {
		text.WriteString("  admitted " + date(v.Admitted))
		if len(v.Signers) > 0 {
			text.WriteString(", relying on " + strings.Join(v.Signers, ", "))
		}
		text.WriteString("\n")
	}
	_, err := io.WriteString(w, text.String())
	return err
}

func newReportCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "report [REPOSITORIES]", Short: "List the images that gates refuse, or would refuse",
		Long: `Judge all images in gated repositories that you may pull from, or in those that match a
pattern. The report also names the accounts that have read an image while it was refused: its
first pusher, or a holder of the permission bypass-gates.`,
		Example: "  atoll gate report\n  atoll gate report 'prod/**' --json", Args: cobra.MaximumNArgs(1),
		PreRunE: imagename.InLastArgument(reference.ToLook),
		RunE: func(cmd *cobra.Command, args []string) error {
			all := &gates.GateReport{Images: []gates.RefusedImage{}, Exemptions: []gates.Exemption{}}
			for query := (gates.ReportGatesInput{Repositories: cmp.Or(args...), Limit: 1000}); ; {
				page, err := cli.Run(cmd, gates.ReportGates, query)
				if err != nil {
					return err
				}
				all.Images, all.Passed = append(all.Images, page.Images...), all.Passed+page.Passed
				for _, exemption := range page.Exemptions {
					all.AddExemption(exemption)
				}
				query.After = page.Next
				if page.Next == "" {
					return cli.Print(cmd, all, func(w io.Writer) error { return printReport(w, all) })
				}
			}
		},
	})
}

func printReport(w io.Writer, report *gates.GateReport) error {
	table := cli.NewTable(w)
	if len(report.Images) > 0 {
		fmt.Fprintln(table, "IMAGE\tSTATE\tLAST PULLED\tWHY")
	}
	for _, image := range report.Images {
		name := image.Repository + "@" + image.Digest
		if len(image.Tags) > 0 {
			name = image.Repository + ":" + image.Tags[0]
		}
		fmt.Fprintln(table, cli.Row(name, gates.StateWords(image.State), date(image.LastPulled), strings.Join(image.Reasons, "; ")))
	}
	fmt.Fprintf(table, "%s in gated repositories: %d passed, %d did not\n", cli.Count(report.Passed+len(report.Images), "image"), report.Passed, len(report.Images))
	if len(report.Exemptions) > 0 {
		fmt.Fprintln(table, "\nREAD WHILE REFUSED BY\tAS\tMANIFESTS\tLAST\tLAST IMAGE")
	}
	for _, e := range report.Exemptions {
		fmt.Fprintln(table, cli.Row(e.Account, e.Words(), fmt.Sprint(e.Manifests), date(&e.Last), e.LastImage))
	}
	return table.Flush()
}
