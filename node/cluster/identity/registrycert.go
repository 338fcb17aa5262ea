package identity

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"
)

const (
	registryCertFile = "registry.crt"
	registryKeyFile  = "registry.key"
	trustDir         = "trust"
	// registryLifetime is that of certificates for clients: some of them refuse more than 398
	// days.
	registryLifetime = 397 * 24 * time.Hour
	// registryRenewal is how long before its expiry a certificate is replaced.
	registryRenewal = 30 * 24 * time.Hour
)

// RegistryCertificate is a certificate for the registry port, with an authority that is used
// only in this folder.
type RegistryCertificate struct {
	// CA is the file that clients have to trust. It is alone in its folder, since some clients
	// take a folder.
	CA string
	// Cert and Key are the files for registry.tls.cert and registry.tls.key.
	Cert, Key string
}

// MakeRegistryCertificate creates an authority in a folder, and a certificate for clients that
// use these host names and addresses, unless there is one that covers them, has its key and does not
// expire soon. The authority stays, so that clients have to trust it only once.
func MakeRegistryCertificate(dir string, hosts []string) (RegistryCertificate, error) {
	files := RegistryCertificate{
		CA: filepath.Join(dir, trustDir, authorityCertFile), Cert: filepath.Join(dir, registryCertFile), Key: filepath.Join(dir, registryKeyFile),
	}
	if err := os.MkdirAll(filepath.Dir(files.CA), 0o700); err != nil {
		return files, fmt.Errorf("make folder of the registry's certificate: %w", err)
	}
	authority, err := openAuthority(CertificatesConfig{Dir: dir, Cluster: "registry"})
	if err != nil {
		return files, err
	}
	if err := authority.ensureCopy(files.CA); err != nil {
		return files, err
	}
	if certifies(files, authority.cert, hosts) {
		return files, nil
	}
	if err := authority.signRegistry(files, hosts); err != nil {
		return files, fmt.Errorf("make the registry's certificate: %w", err)
	}
	return files, nil
}

// certifies reports whether the files have a certificate that can still be used, and its key.
func certifies(files RegistryCertificate, authority *x509.Certificate, hosts []string) bool {
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		return false
	}
	certificate := pair.Leaf
	if bytes.Equal(certificate.RawSubject, certificate.RawIssuer) || certificate.CheckSignatureFrom(authority) != nil || time.Until(certificate.NotAfter) < registryRenewal {
		return false
	}
	return !slices.ContainsFunc(hosts, func(host string) bool { return certificate.VerifyHostname(host) != nil })
}

func (a *certificateAuthority) signRegistry(files RegistryCertificate, hosts []string) error {
	authorityKey, err := a.signingKey()
	if err != nil {
		return err
	}
	key, err := ensureKey(files.Key)
	if err != nil {
		return fmt.Errorf("%w: delete that file to get a new key", err)
	}
	der, err := signServer(hosts, registryLifetime, key, a.cert, authorityKey)
	if err != nil {
		return fmt.Errorf("sign %s: %w", files.Cert, err)
	}
	if err := os.Remove(files.Cert); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return createFile(files.Cert, certificatePEM(der), 0o644)
}

// signServer signs a certificate for clients that use these hosts, which expires no later than its authority's.
func signServer(hosts []string, lifetime time.Duration, key *ecdsa.PrivateKey, ca *x509.Certificate, caKey *ecdsa.PrivateKey) ([]byte, error) {
	template := certificateTemplate(registryCertificateName, lifetime)
	if template.NotAfter.After(ca.NotAfter) {
		template.NotAfter = ca.NotAfter
	}
	template.KeyUsage = x509.KeyUsageDigitalSignature
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	for _, host := range hosts {
		if address := net.ParseIP(host); address != nil {
			template.IPAddresses = append(template.IPAddresses, address)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	return x509.CreateCertificate(rand.Reader, template, ca, key.Public(), caKey)
}

// registryCertificateName is the certificate's common name, for people. It differs from the
// authority's: OpenSSL, and so curl, takes a certificate with the same issuer and subject for a
// self-signed one, and refuses it.
const registryCertificateName = "registry server"
