package cluster

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

func newRegistryCACommand() *cobra.Command {
	var replace bool
	cmd := &cobra.Command{
		Use:   "registry",
		Short: "Show or replace the CA that clients trust",
		Long: `Show the CA from which nodes with registry.tls.issue make their certificates for clients.
It is not the nodes' CA. Clients install it with 'atoll trust' and its fingerprint.

Replace it if its key was stolen, or to cover new names. Then run 'atoll trust' with the
new fingerprint on every client, which ends its trust in the old key. Until then clients
keep working, unless the registry or a node has a name that the old CA does not cover.
A second replacement shuts out the clients that have missed the first.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			op := cluster.GetRegistryCA
			if replace {
				op = cluster.ReplaceRegistryCA
			}
			return cli.Show(cmd, op, api.None{}, func(w io.Writer, ca *cluster.RegistryCA) error {
				if replace {
					fmt.Fprintln(w, "replaced the registry's CA: run 'atoll trust' on every client now")
				}
				if replace && !ca.CrossSigned {
					fmt.Fprintln(w, "warning: clients may fail until then, since the old CA can't vouch for all of today's names")
				}
				fmt.Fprintf(w, "fingerprint  %s\n", ca.Fingerprint)
				fmt.Fprintf(w, "covers       %s\n", strings.Join(ca.Names, ", "))
				fmt.Fprintf(w, "expires      %s\n", ca.Expires.Local().Format(time.DateTime))
				return nil
			})
		},
	}
	cmd.Flags().BoolVar(&replace, "replace", false, "create a new CA, which every client must install")
	return cli.WithJSON(cmd)
}
