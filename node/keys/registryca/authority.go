// Package registryca issues the certificates that clients see, from a CA in the cluster's state.
//
// The CA is not the nodes' CA, and it is constrained to the registry's names. Each node signs a certificate for itself and keeps it
// in memory, so neither a start nor a renewal needs a quorum.
package registryca

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/publicsuffix"
)

const (
	day = 24 * time.Hour
	// caLifetime is long, since every client has to install a new CA. The status asks for one caNotice before the end.
	caLifetime = 20 * 365 * day
	caNotice   = 90 * day
	// A node's certificate is valid for leafLifetime, and is replaced when leafRenewal is left.
	leafLifetime = 90 * day
	leafRenewal  = 30 * day
	// backdating allows for clients whose clocks are behind.
	backdating = day
	// noDomain constrains a CA that has only addresses. An empty list would permit every name.
	noDomain = "invalid"
)

// constraints returns a template that permits the registry's names, the nodes' hosts and everything below them. Clients keep the CA,
// so it must also cover nodes that join later. Those are expected in the domains of today's nodes.
func constraints(names, nodeHosts []string) *x509.Certificate {
	ca := &x509.Certificate{PermittedDNSDomainsCritical: true}
	for _, name := range names {
		permit(ca, name)
	}
	for _, host := range nodeHosts {
		if !permits(ca, host) {
			permit(ca, domainOf(host))
		}
	}
	if len(ca.PermittedDNSDomains) == 0 {
		ca.PermittedDNSDomains = []string{noDomain}
	}
	if len(ca.PermittedIPRanges) == 0 {
		ca.ExcludedIPRanges = []*net.IPNet{
			{IP: net.IPv4zero.To4(), Mask: net.CIDRMask(0, 32)},
			{IP: net.IPv6zero, Mask: net.CIDRMask(0, 128)},
		}
	}
	return ca
}

// domainOf returns the domain that a host is in. It returns the host itself if there is none, or if strangers can have names there.
func domainOf(host string) string {
	_, domain, found := strings.Cut(host, ".")
	if !found || net.ParseIP(host) != nil {
		return host
	}
	// A single label that ICANN does not manage, like "lan", is the site's own.
	suffix, icann := publicsuffix.PublicSuffix(host)
	if len(suffix) >= len(domain) && (icann || strings.Contains(suffix, ".")) && domain != "home.arpa" {
		return host
	}
	return domain
}

func permit(ca *x509.Certificate, name string) {
	ip := net.ParseIP(name)
	switch {
	case permits(ca, name):
	case ip == nil:
		ca.PermittedDNSDomains = slices.DeleteFunc(ca.PermittedDNSDomains, func(domain string) bool { return isWithin(domain, name) })
		ca.PermittedDNSDomains = append(ca.PermittedDNSDomains, name)
	case ip.To4() != nil:
		ca.PermittedIPRanges = append(ca.PermittedIPRanges, &net.IPNet{IP: ip.To4(), Mask: net.CIDRMask(32, 32)})
	default:
		ca.PermittedIPRanges = append(ca.PermittedIPRanges, &net.IPNet{IP: ip, Mask: net.CIDRMask(128, 128)})
	}
}

func permits(ca *x509.Certificate, name string) bool {
	if ip := net.ParseIP(name); ip != nil {
		return slices.ContainsFunc(ca.PermittedIPRanges, func(permitted *net.IPNet) bool { return permitted.Contains(ip) })
	}
	return slices.ContainsFunc(ca.PermittedDNSDomains, func(domain string) bool { return isWithin(name, domain) })
}

func isWithin(name, domain string) bool { return strings.HasSuffix("."+name, "."+domain) }

// newCA returns a CA in X.509 and its key in PKCS #8.
func newCA(names, nodeHosts []string, now time.Time) (certificate, encodedKey []byte, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	ca := constraints(names, nodeHosts)
	ca.Subject = pkix.Name{CommonName: "atoll registry CA " + rand.Text()[:8]}
	ca.NotBefore = now.Add(-backdating)
	ca.NotAfter = now.Add(caLifetime)
	ca.BasicConstraintsValid = true
	ca.IsCA = true
	ca.KeyUsage = x509.KeyUsageCertSign
	ca.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	certificate, err = x509.CreateCertificate(rand.Reader, ca, ca, key.Public(), key)
	if err != nil {
		return nil, nil, err
	}
	encodedKey, err = x509.MarshalPKCS8PrivateKey(key)
	return certificate, encodedKey, err
}

// issue returns a certificate with a new key. Its chain includes the CA, so that clients can fetch it by its fingerprint.
// Names outside the CA are left out, since one of them would make clients reject the certificate for all names.
func issue(ca *x509.Certificate, encodedCAKey []byte, names []string, now time.Time) (*tls.Certificate, error) {
	caKey, err := x509.ParsePKCS8PrivateKey(encodedCAKey)
	if err != nil {
		return nil, fmt.Errorf("read the CA's key: %w", err)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: "atoll registry"},
		NotBefore: now.Add(-backdating), NotAfter: now.Add(leafLifetime),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	for _, name := range names {
		switch ip := net.ParseIP(name); {
		case !permits(ca, name):
		case ip != nil:
			template.IPAddresses = append(template.IPAddresses, ip)
		default:
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	encoded, err := x509.CreateCertificate(rand.Reader, template, ca, key.Public(), caKey)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(encoded)
	return &tls.Certificate{Certificate: [][]byte{encoded, ca.Raw}, PrivateKey: key, Leaf: leaf}, err
}

// Created returns when a CA, or a certificate from it, was made.
func Created(certificate *x509.Certificate) time.Time { return certificate.NotBefore.Add(backdating) }
