// Package signers has the commands that manage signers.
package signers

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/gates"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/signers"
)

// NewCommand returns the command 'atoll security signer'.
func NewCommand() *cobra.Command {
	return cli.NewGroup("signer", "Say whose signatures count",
		`A signer is a key of cosign, an identity of Sigstore, or a CA of notation. An image shows as
"signed by NAME" once its signature is verified, and gates can demand that. Operators
manage signers, and users see those that count where they may pull.`,
		newAddCommand(), newListCommand(), newShowCommand(), newChangeCommand(), newRemoveCommand())
}

func newListCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "list", Short: "List the signers", Example: "  atoll security signer list", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			columns := []string{"NAME", "KIND", "REPOSITORIES", "WHO"}
			return cli.PrintList(cmd, signers.ListSigners, api.Page{}, columns, func(s signers.Signer) []string {
				return []string{s.Name, s.Kind, strings.Join(s.Repositories, ","), cmp.Or(s.Problem, s.Identity, s.Summary)}
			})
		},
	})
}

func newShowCommand() *cobra.Command {
	return cli.ForCluster(&cobra.Command{
		Use: "show NAME", Short: "Show a signer; with --json also its key, trusted root or CA", Example: "  atoll security signer show release", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return cli.Show(cmd, signers.GetSigner, signers.NamedSigner{Name: args[0]}, printSigner)
		},
	})
}

func printSigner(w io.Writer, s *signers.Signer) error {
	table := cli.NewTable(w)
	basis := map[string]string{signers.KindKey: "key", signers.KindKeyless: "trusted root", signers.KindNotation: "CA"}[s.Kind]
	for _, fact := range [][2]string{
		{"signer", s.Name}, {"kind", s.Kind}, {"identity", s.Identity}, {"issuer", s.Issuer}, {basis, s.Summary}, {"problem", s.Problem},
		{"repositories", strings.Join(s.Repositories, ", ")}, {"revision", s.Revision},
		{"changed", strings.TrimSuffix(s.Changed.Local().Format(time.DateTime)+" by "+s.ChangedBy, " by ")},
	} {
		if fact[1] != "" {
			fmt.Fprintln(table, cli.Row(fact[:]...))
		}
	}
	return table.Flush()
}

func newRemoveCommand() *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use: "remove NAME", Short: "Remove a signer, whose signatures stop counting at once",
		Long: `Remove a signer. Its signatures stop counting at once, so gates no longer serve the images that
they have admitted for them. No image or signature is deleted.`,
		Example: "  atoll security signer remove release", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			op := signers.RemoveSigner
			if dryRun {
				op = signers.PreviewSignerRemoval
			}
			signer, err := cli.Run(cmd, op, signers.NamedSigner{Name: args[0]})
			if err != nil {
				return err
			}
			return gates.PrintChange(cmd, signer, signer.Warnings, "signer "+signer.Name+" removed: its signatures no longer count")
		},
	}
	return cli.ForCluster(gates.WithDryRun(cmd, &dryRun))
}
