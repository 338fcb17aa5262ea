package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// rotatePoll is the interval at which ca rotate --wait asks for progress.
const rotatePoll = time.Second

// NewAuthorityCommand returns the command 'atoll cluster ca'.
func NewAuthorityCommand() *cobra.Command {
	return cli.WithData(cli.NewGroup("ca", "Show or replace the cluster's certificate authority",
		`Show or replace the certificate authority that signs the nodes' certificates, by which
they trust each other.`,
		newAuthorityStatusCommand(), newAuthorityRotateCommand(), newRegistryCACommand(),
	))
}

func newAuthorityStatusCommand() *cobra.Command {
	return cli.WithJSON(&cobra.Command{
		Use:   "status",
		Short: "Show the CA, the nodes' certificates and the progress of a replacement",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			status, err := cli.DoBriefly(cmd.Context(), cli.Data(cmd), cluster.GetAuthority, api.None{})
			if err != nil {
				return err
			}
			return cli.Print(cmd, status, func(w io.Writer) error { return printAuthority(w, status) })
		},
	})
}

func newAuthorityRotateCommand() *cobra.Command {
	var wait bool
	cmd := &cobra.Command{
		Use:   "rotate",
		Short: "Replace the CA while the cluster runs",
		Long: `Create a new certificate authority and replace the old one: all nodes trust the new
one, renew their certificates with it, and then stop trusting the old one. The change
continues after this command ends, and waits for nodes that don't answer until they count
as down. A node that stays down needs a new join token to come back with its data. Older
join tokens become invalid.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			status, err := cli.DoBriefly(cmd.Context(), cli.Data(cmd), cluster.RotateAuthority, api.None{})
			if err != nil {
				return err
			}
			return cli.Print(cmd, status, func(w io.Writer) error {
				fmt.Fprintln(w, "replacing the certificate authority: 'atoll cluster ca status' shows progress")
				if !wait {
					return nil
				}
				return waitAuthority(cmd.Context(), w, cli.Data(cmd), status)
			})
		},
	}
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until the old CA is gone, and print progress")
	return cli.WithJSON(cmd)
}

// waitAuthority waits until the authority is replaced.
func waitAuthority(ctx context.Context, w io.Writer, data string, last *cluster.AuthorityStatus) error {
	shown := ""
	for failed := 0; last.State != "settled"; {
		if line := strings.Join(append([]string{last.State}, last.Waiting...), "; "); line != shown {
			fmt.Fprintln(w, line)
			shown = line
		}
		if loop.Sleep(ctx, rotatePoll) != nil {
			return fmt.Errorf("stopped waiting; the change continues: %w", ctx.Err())
		}
		status, err := cli.DoBriefly(ctx, data, cluster.GetAuthority, api.None{})
		if err != nil {
			if failed++; failed > drainPatience {
				return errors.Join(errors.New("the node stopped answering; the change continues"), err)
			}
			continue
		}
		failed, *last = 0, *status
	}
	fmt.Fprintln(w, "the old certificate authority is gone")
	return nil
}

// printAuthority prints authorities and certificates as text.
func printAuthority(w io.Writer, s *cluster.AuthorityStatus) error {
	fmt.Fprintf(w, "state %s, revision %d\n", s.State, s.Revision)
	for _, reason := range s.Waiting {
		fmt.Fprintf(w, "waiting: %s\n", reason)
	}
	table := cli.NewTable(w)
	fmt.Fprintln(table, "\nAUTHORITY\tSIGNS\tCREATED\tEXPIRES")
	for _, authority := range s.Authorities {
		signs := "no"
		if authority.Signs {
			signs = "yes"
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", short(authority.Fingerprint), signs, authority.Created.Local().Format(time.DateTime), authority.Expires.Local().Format(time.DateTime))
	}
	if err := table.Flush(); err != nil {
		return fmt.Errorf("print status: %w", err)
	}
	fmt.Fprintln(table, "\nNODE\tCERTIFICATE BY\tEXPIRES")
	for _, n := range s.Nodes {
		expires := "unknown"
		if n.Expires != nil {
			expires = n.Expires.Local().Format(time.DateTime)
		}
		if n.Down {
			expires += ", node is down and skipped"
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", n.Node, short(n.Issuer), expires)
	}
	if err := table.Flush(); err != nil {
		return fmt.Errorf("print status: %w", err)
	}
	return nil
}

// short is the beginning of a fingerprint.
func short(fingerprint string) string {
	const digits = 16
	return fingerprint[:min(digits, len(fingerprint))]
}
