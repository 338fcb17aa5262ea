package certificate

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus/util/brief"
)

// certificateFault returns why every client would reject a server certificate; empty if one may accept it. Expiry is
// reported elsewhere.
func certificateFault(leaf *x509.Certificate, now time.Time) string {
	named := len(leaf.DNSNames)+len(leaf.IPAddresses) > 0
	forServers := len(leaf.ExtKeyUsage)+len(leaf.UnknownExtKeyUsage) == 0 ||
		slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageServerAuth) || slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageAny)
	switch {
	case !named && leaf.IsCA:
		return fmt.Sprintf("%q is a CA certificate that names no host: use the registry's own certificate and key", leaf.Subject)
	case !named:
		return fmt.Sprintf("%q names no host in subjectAltName, and clients ignore the common name: reissue it with the names that they use", leaf.Subject)
	case !forServers:
		return fmt.Sprintf("%q has an extendedKeyUsage without serverAuth: reissue it with serverAuth", leaf.Subject)
	case now.Before(leaf.NotBefore):
		return fmt.Sprintf("%q is not valid before %s: check this machine's clock, or wait", leaf.Subject, leaf.NotBefore.Format(time.DateTime))
	}
	return ""
}

// Fault returns why every client would reject the current certificate; empty if one may accept it.
func (c *Certificate) Fault() string { return certificateFault(c.current.Load().Leaf, time.Now()) }

// Check returns why a client that expects a name would reject a chain in DER, whichever CAs it trusts. The name may be empty.
func Check(chain [][]byte, name string, now time.Time) error {
	leaf, err := x509.ParseCertificate(chain[0])
	if err != nil {
		return fmt.Errorf("the certificate can't be read: %w", err)
	}
	if fault := certificateFault(leaf, now); fault != "" {
		return errors.New("the certificate " + fault)
	}
	if now.After(leaf.NotAfter) {
		return fmt.Errorf("the certificate expired on %s UTC", leaf.NotAfter.Format(time.DateTime))
	}
	if ends := issuerEnd(leaf, chain[1:]); !ends.IsZero() && now.After(ends) {
		return fmt.Errorf("the certificate's issuer %q expired on %s UTC", leaf.Issuer, ends.Format(time.DateTime))
	}
	if name == "" || leaf.VerifyHostname(name) == nil {
		return nil
	}
	names := leaf.DNSNames
	for _, address := range leaf.IPAddresses {
		names = append(names, address.String())
	}
	return fmt.Errorf("the certificate is not for %s, but for %s", name, brief.Join(names, maxShownNames, ", "))
}

const maxShownNames = 4

// issuerEnd returns when the last certificate of a leaf's issuer expires; zero if there is none. Those further up don't count, since
// clients find ways around an expired one.
func issuerEnd(leaf *x509.Certificate, others [][]byte) (ends time.Time) {
	for _, encoded := range others {
		other, err := x509.ParseCertificate(encoded)
		if err == nil && bytes.Equal(other.RawSubject, leaf.RawIssuer) && other.NotAfter.After(ends) {
			ends = other.NotAfter
		}
	}
	return ends
}
