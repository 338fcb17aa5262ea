package registryca

import (
	"crypto/rand"
	"crypto/x509"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// A CA signs its successor, and nodes send that cross-certificate along, so clients keep working until they install the new CA.
// Trust never leads the other way: a client with the new CA accepts nothing that an earlier key has signed.
// Only the last cross-certificate is kept. With two in a chain, GnuTLS refuses it for a client that has the newest CA.

// crossSign returns the cross-certificate for the successor of a record's CA. There is none if clients with the old CA would
// reject the certificates for these hosts anyway.
func crossSign(record *proto.RegistryCertificate, successor []byte, hosts []string) ([]byte, error) {
	if len(record.GetCa()) == 0 {
		return nil, nil
	}
	old, err := x509.ParseCertificate(record.GetCa())
	if err != nil {
		return nil, fmt.Errorf("read the old CA: %w", err)
	}
	if old.MaxPathLenZero || slices.ContainsFunc(hosts, func(host string) bool { return !permits(old, host) }) {
		return nil, nil
	}
	oldKey, err := x509.ParsePKCS8PrivateKey(record.GetCaKey())
	if err != nil {
		return nil, fmt.Errorf("read the old CA's key: %w", err)
	}
	template, err := x509.ParseCertificate(successor)
	if err != nil {
		return nil, err
	}
	return x509.CreateCertificate(rand.Reader, template, old, template.PublicKey, oldKey)
}
