// Package certtest makes certificates for tests and benchmarks. It panics if a template can't be signed, which is a
// mistake of its caller.
package certtest

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"time"
)

// Issue returns a certificate with a new key, followed by its issuer's chain. Without an issuer, it signs itself.
// Unless the template has an end, it is valid for a day.
func Issue(template *x509.Certificate, issuer *tls.Certificate) *tls.Certificate {
	return IssueFor(NewKey(), template, issuer)
}

// NewKey returns a key of the curve P-256.
func NewKey() *ecdsa.PrivateKey {
	return must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
}

// IssueFor is Issue for a given key.
func IssueFor(key crypto.Signer, template *x509.Certificate, issuer *tls.Certificate) *tls.Certificate {
	if template.NotAfter.IsZero() {
		template.NotAfter = time.Now().AddDate(0, 0, 1)
	}
	issuer = cmp.Or(issuer, &tls.Certificate{Leaf: template, PrivateKey: key})
	der := must(x509.CreateCertificate(rand.Reader, template, issuer.Leaf, key.Public(), issuer.PrivateKey))
	chain := append([][]byte{der}, issuer.Certificate...)
	return &tls.Certificate{Certificate: chain, PrivateKey: key, Leaf: must(x509.ParseCertificate(der))}
}

// PEM returns a certificate without its chain.
func PEM(certificate *tls.Certificate) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Leaf.Raw}))
}

// KeyPEM returns a certificate's key, in PKCS #8.
func KeyPEM(certificate *tls.Certificate) string {
	der := must(x509.MarshalPKCS8PrivateKey(certificate.PrivateKey))
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
