package settings

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/node/cluster/identity"
)

// RegistryTLSConfig is about the certificate that clients see: from files, from an ACME
// authority, or from the cluster itself.
type RegistryTLSConfig struct {
	// Cert is the file with the certificate and its chain, PEM. All files here may be replaced
	// while the node runs: it checks them every 10 s.
	Cert string `koanf:"cert"`
	// Key is the file with the certificate's private key.
	Key string `koanf:"key"`
	// ClientCA is the file with the authorities whose certificates clients can log in with;
	// without it no client is asked for one.
	ClientCA string `koanf:"client-ca"`
	// ClientCRL is the file with those authorities' revocation lists.
	ClientCRL string `koanf:"client-crl"`
	// MinVersion is the oldest version of TLS that clients may use: 1.2 or 1.3; empty for 1.2.
	MinVersion string `koanf:"min-version"`
	// Issue has the host names and addresses for which the cluster issues the certificate itself.
	// The host of the node's URL is added.
	Issue []string `koanf:"issue"`
	// ACME gets the certificate from an authority.
	ACME ACMEConfig `koanf:"acme"`
}

// ACMEConfig is about getting the certificate that clients see by ACME (RFC 8555). It must
// be the same on all nodes. Setting Domains accepts the authority's terms.
type ACMEConfig struct {
	// Domains are the host names that clients use. Port 443 of each must lead to the registry
	// port of the nodes, by TCP: the authority checks there (TLS-ALPN-01).
	Domains []string `koanf:"domains"`
	// Email is the contact address for the authority.
	Email string `koanf:"email"`
	// Directory is the URL of the authority's directory; empty for Let's Encrypt.
	Directory string `koanf:"directory"`
	// CA is a file with the authorities for the certificate of the directory's server, PEM;
	// empty for the system's.
	CA string `koanf:"ca"`
	// EABKeyID and the key in EABKeyFile bind the account to one that the authority already knows (RFC 8555, section 7.3.4).
	EABKeyID   string `koanf:"eab-key-id"`
	EABKeyFile string `koanf:"eab-key-file"`
}

// OldestVersion returns MinVersion as crypto/tls has it; 0 if it is invalid.
func (c *RegistryTLSConfig) OldestVersion() uint16 {
	return map[string]uint16{"": tls.VersionTLS12, "1.2": tls.VersionTLS12, "1.3": tls.VersionTLS13}[c.MinVersion]
}

// maxACMEDomains is the most names that Let's Encrypt puts into one certificate.
const maxACMEDomains = 100

func (c *RegistryConfig) validateTLS() (faults []error) {
	fault := func(format string, args ...any) { faults = append(faults, fmt.Errorf(format, args...)) }
	files, asked := c.TLS.Cert != "" || c.TLS.Key != "", len(c.TLS.ACME.Domains) > 0
	issued := len(c.TLS.Issue) > 0
	switch {
	case c.PlainHTTP && (files || asked || issued):
		fault("registry.plain-http: a certificate is configured as well: remove either registry.plain-http or registry.tls")
	case files && asked:
		fault("registry.tls: both certificate files and ACME domains are set: remove either registry.tls.cert and registry.tls.key, or registry.tls.acme")
	case issued && (files || asked):
		fault("registry.tls.issue: another certificate is configured as well: remove either registry.tls.issue, or the files and ACME domains")
	case !c.PlainHTTP && !files && !asked && !issued:
		fault("registry.tls: no certificate given; without one anybody on the way can read and change what clients send: " +
			"set registry.tls.cert and registry.tls.key, or registry.tls.acme.domains, or registry.tls.issue, " +
			"or registry.plain-http: true if a balancer terminates TLS or only this machine can reach the port")
	}
	if c.PlainHTTP && c.TLS.ClientCA != "" {
		fault("registry.tls.client-ca: client certificates need TLS, but registry.plain-http is set")
	}
	if c.TLS.Cert != "" && c.TLS.Key == "" {
		fault("registry.tls.key: no file given for the key of registry.tls.cert")
	}
	if c.TLS.Key != "" && c.TLS.Cert == "" {
		fault("registry.tls.cert: no file given for the certificate of registry.tls.key")
	}
	if c.TLS.ClientCRL != "" && c.TLS.ClientCA == "" {
		fault("registry.tls.client-crl: no client is asked for a certificate: set registry.tls.client-ca too")
	}
	if c.TLS.OldestVersion() == 0 {
		fault("registry.tls.min-version: %q is not 1.2 or 1.3", c.TLS.MinVersion)
	} else if c.PlainHTTP && c.TLS.MinVersion != "" {
		fault("registry.tls.min-version: registry.plain-http is set: set the version where TLS ends")
	}
	for _, name := range c.TLS.Issue {
		if net.ParseIP(name) == nil && !isDomain(name) && !identity.IsNodeName(name) {
			fault("registry.tls.issue: %q is not an address or a host name like registry.example.net, in lower case, without port and wildcards", name)
		}
	}
	return append(faults, c.TLS.ACME.validate()...)
}

func (c *ACMEConfig) validate() (faults []error) {
	fault := func(format string, args ...any) { faults = append(faults, fmt.Errorf(format, args...)) }
	if len(c.Domains) == 0 {
		if c.Email != "" || c.Directory != "" || c.CA != "" || c.EABKeyID != "" || c.EABKeyFile != "" {
			fault("registry.tls.acme.domains: no names given, though other settings of registry.tls.acme are")
		}
		return faults
	}
	if (c.EABKeyID == "") != (c.EABKeyFile == "") {
		fault("registry.tls.acme.eab-key-id: give both it and registry.tls.acme.eab-key-file, or neither")
	}
	if len(c.Domains) > maxACMEDomains {
		fault("registry.tls.acme.domains: %d names are given, and a certificate can have at most %d", len(c.Domains), maxACMEDomains)
	}
	for _, domain := range c.Domains {
		if !isDomain(domain) {
			fault("registry.tls.acme.domains: %q is not a host name like registry.example.com, "+
				"in lower case, without wildcards", domain)
		}
	}
	if c.Email != "" && (strings.Count(c.Email, "@") != 1 || strings.ContainsAny(c.Email, " ,?\r\n")) {
		fault("registry.tls.acme.email: %q is not an e-mail address", c.Email)
	}
	if u, err := url.Parse(c.Directory); c.Directory != "" && (err != nil || u.Scheme != "https" || u.Host == "") {
		fault("registry.tls.acme.directory: %q is not an https URL", c.Directory)
	}
	return faults
}

// isDomain reports whether text is a host name in lower case with a dot in it.
func isDomain(text string) bool {
	if _, err := netip.ParseAddr(text); err == nil || len(text) > 253 || !strings.Contains(text, ".") {
		return false
	}
	return !slices.ContainsFunc(strings.Split(text, "."), func(label string) bool { return !identity.IsNodeName(label) })
}

// scheme returns the URL scheme of the registry port.
func (c *RegistryConfig) scheme() string {
	if c.PlainHTTP {
		return "http"
	}
	return "https"
}

// OpenAuthorities reads the authorities for the certificate of a server that this node calls; nil, for the system's, without a
// file.
func OpenAuthorities(file string) (*x509.CertPool, error) {
	return textfile.AuthoritiesIn(file).Pool(nil)
}
