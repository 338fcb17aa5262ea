package cluster

import (
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"regexp"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/node/cluster/identity"
)

// NewCertsCommand returns the command 'atoll cluster certs'.
func NewCertsCommand() *cobra.Command {
	var cfg identity.CertificatesConfig
	var registry bool
	cmd := &cobra.Command{
		Use:   "certs --dir DIR NAME...",
		Short: "Create certificates as files, for nodes or for the registry port",
		Long: `Clusters make their own certificates unless cluster.ca, cluster.cert and cluster.key
are set. This command creates files for these settings: a certificate authority in DIR
(ca.crt, ca.key), and for each node a folder DIR/NAME with ca.crt, node.crt and node.key.

Copy only its own folder to each machine. Keep ca.key secret: it can create nodes.
Existing files are checked and never overwritten, so that you can add nodes later.

With --registry it creates the certificate that clients see, for a site without its own
CA: registry.crt and registry.key for the host names and addresses given, and
ca.crt for clients to trust. It is valid for 397 days. The same command renews the
certificate in its last 30 days, or when you add names. For a new key, delete registry.key
first. The CA stays the same, so clients accept the old certificate until it expires:
after a theft, use a new DIR.`,
		Example: "  atoll cluster certs --dir ./certs n1 n2 n3\n  atoll cluster certs --dir ./tls --registry registry.example.net n1.example.net",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, names []string) error {
			if err := input.CheckPath(cfg.Dir); err != nil {
				return fmt.Errorf("--dir: %w", err)
			}
			if registry && cfg.Cluster != "" {
				return errors.New("--registry and --cluster can't be used together")
			}
			if registry {
				return makeRegistryCertificate(cmd.OutOrStdout(), cfg.Dir, names)
			}
			cfg.Nodes = names
			made, err := identity.MakeCertificates(cfg)
			if err != nil {
				return err
			}
			for _, certificate := range made {
				what := "kept"
				if certificate.Made {
					what = "made"
				}
				if _, err := fmt.Fprintf(cmd.OutOrStdout(), "%s %s\n", what, certificate.Cert); err != nil {
					return err
				}
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&cfg.Dir, "dir", "", "folder `DIR` for the certificates, created if missing")
	cmd.Flags().StringVar(&cfg.Cluster, "cluster", "", "cluster name in the certificates (default: that of the CA in DIR, or "+identity.DefaultClusterName+")")
	cmd.Flags().BoolVar(&registry, "registry", false, "create the certificate for clients, who use the NAMEs as hosts")
	_ = cmd.MarkFlagRequired("dir") // fails only for an unknown flag
	return cmd
}

var hostName = regexp.MustCompile(`^(\*\.)?\w[\w-]*(\.\w[\w-]*)*$`)

func makeRegistryCertificate(out io.Writer, dir string, hosts []string) error {
	for _, host := range hosts {
		if net.ParseIP(host) == nil && !hostName.MatchString(host) {
			return fmt.Errorf("%q is not a host name or an address: write it like registry.example.net, without scheme and port", host)
		}
	}
	files, err := identity.MakeRegistryCertificate(dir, hosts)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "registry.tls.cert  %s\nregistry.tls.key   %s\nclients trust      %s\n", files.Cert, files.Key, filepath.Join(dir, filepath.Base(files.CA)))
	return err
}
