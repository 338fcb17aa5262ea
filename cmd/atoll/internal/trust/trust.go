// Package trust has the command that installs a registry's CA on a client.
package trust

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/consensus/util/dial"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// fetchTimeout limits the request that shows the CA.
const fetchTimeout = 30 * time.Second

var fingerprintForm = regexp.MustCompile(`^[0-9a-f]{64}$`)

// otherCA is the advice for a CA that the registry has not made.
const otherCA = "for a CA of your own, copy its file to /etc/docker/certs.d/NAME/ca.crt, and use 'atoll login --ca' (docs/tls.md#certificates-from-files)"

// NewCommand returns the command 'atoll trust'.
func NewCommand() *cobra.Command {
	var fingerprint string
	var where installation
	cmd := &cobra.Command{
		Use:   "trust NAME --fingerprint FINGERPRINT",
		Short: "Let docker, containerd, podman and atoll trust a registry's own CA",
		Long: `Fetch the CA of a registry that issues its own certificate, compare it with the fingerprint
that 'atoll cluster ca registry' shows on a node, and install it for the clients on this machine.
Write NAME as in the names of images, with the port unless that is 443.

The CA counts only for this registry and the nodes that it redirects to. The system's CAs
stay as they are, and so does every file that this command has not written.`,
		Example: "  atoll trust registry.example.net --fingerprint $FINGERPRINT",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cli.NotBoth(cmd, "user", "root"); err != nil {
				return err
			}
			address, err := parseRegistry(args[0])
			if err != nil {
				return err
			}
			digits := strings.NewReplacer("sha256:", "", ":", "").Replace(strings.ToLower(fingerprint))
			if !fingerprintForm.MatchString(digits) {
				return errors.New("--fingerprint needs the 64 hexadecimal digits that 'atoll cluster ca registry' shows on a node")
			}
			ca, err := fetch(cmd.Context(), address, digits)
			if err != nil {
				return fmt.Errorf("fetch the CA of %s: %w", address.Host, err)
			}
			fmt.Fprintln(cmd.OutOrStdout(), "this CA can sign for", strings.Join(ca.Names, ", "), "and all names below")
			return where.install(cmd.OutOrStdout(), address.Host, ca.Certificate)
		},
	}
	cmd.Flags().StringVar(&fingerprint, "fingerprint", "", "SHA-256 `FINGERPRINT` of the CA")
	cmd.Flags().StringVar(&where.root, "root", "/", "install below the folder `DIR`, such as the image of a machine")
	cmd.Flags().BoolVar(&where.user, "user", false, "install only for this user's atoll, rootless docker and podman")
	cmd.Flags().BoolVar(&where.dryRun, "dry-run", false, "check the CA and list the files, but write nothing")
	cmd.Flags().Func("ca", "", func(string) error { return input.Advice("this command fetches the CA from the registry: " + otherCA) })
	cmd.Flag("ca").Hidden = true
	return cmd
}

func parseRegistry(name string) (*url.URL, error) {
	server, err := remote.Server(name)
	if err != nil {
		return nil, err
	}
	address, err := url.Parse(server)
	if err != nil || address.Scheme != "https" || address.Path != "" || strings.Trim(address.Hostname(), ".") == "" {
		return nil, fmt.Errorf("%q is not the name of a registry with TLS: write it like registry.example.net", name)
	}
	return address, nil
}

// fetch returns the CA from the chain that a registry shows.
func fetch(ctx context.Context, address *url.URL, fingerprint string) (cluster.RegistryCA, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, address.String()+"/v2/", nil)
	if err != nil {
		return cluster.RegistryCA{}, err
	}
	// The request has no secrets, and findCA verifies the chain.
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: dial.Within(0), DisableKeepAlives: true}
	transport.TLSClientConfig = &tls.Config{InsecureSkipVerify: true}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return cluster.RegistryCA{}, err
	}
	defer response.Body.Close()
	return findCA(response.TLS.PeerCertificates, address.Hostname(), fingerprint)
}

// findCA returns the CA with a fingerprint, if it has signed the chain for the host.
// Its errors don't show the chain's fingerprints, so that nobody copies one unchecked.
func findCA(chain []*x509.Certificate, host, fingerprint string) (cluster.RegistryCA, error) {
	at := slices.IndexFunc(chain, func(c *x509.Certificate) bool {
		return c.IsCA && cluster.DescribeRegistryCA(c).Fingerprint == fingerprint
	})
	if at < 0 {
		return cluster.RegistryCA{}, errors.New("the server shows no CA with this fingerprint: " +
			"compare it with 'atoll cluster ca registry' on a node, and check that the name leads to the nodes; " + otherCA)
	}
	roots := x509.NewCertPool()
	roots.AddCert(chain[at])
	if _, err := chain[0].Verify(x509.VerifyOptions{DNSName: host, Roots: roots}); err != nil {
		return cluster.RegistryCA{}, fmt.Errorf(
			"clients would reject the server even with this CA: use a name of registry.tls.issue: %w", err,
		)
	}
	return cluster.DescribeRegistryCA(chain[at]), nil
}
