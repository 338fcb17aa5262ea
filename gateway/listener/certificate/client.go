package certificate

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"unicode"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/follow"
	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/consensus/util/textfile"
)

// ClientAuthority verifies client certificates. Its file may be replaced while in use: new connections are verified by
// the new one.
type ClientAuthority struct {
	*follow.Files
	file    string
	current atomic.Pointer[authorities]
	// content is the content of the file in use.
	content []byte
}

// authorities are the CAs of one version of the file. A verified chain may end at any of them.
type authorities struct {
	pool *x509.CertPool
	all  []*x509.Certificate
	// signers has for each of them, by its DER, those of the file that have signed it. A root has none.
	signers map[string][]*x509.Certificate
}

func authoritiesOf(all []*x509.Certificate) *authorities {
	a := &authorities{pool: x509.NewCertPool(), all: all, signers: map[string][]*x509.Certificate{}}
	for _, ca := range all {
		a.pool.AddCert(ca)
		for _, signer := range all {
			isOwnKey := bytes.Equal(ca.RawSubjectPublicKeyInfo, signer.RawSubjectPublicKeyInfo) && bytes.Equal(ca.RawSubject, ca.RawIssuer)
			if !isOwnKey && bytes.Equal(ca.RawIssuer, signer.RawSubject) && ca.CheckSignatureFrom(signer) == nil {
				a.signers[string(ca.Raw)] = append(a.signers[string(ca.Raw)], signer)
			}
		}
	}
	return a
}

// OpenClientAuthority reads the CA certificates (PEM) for client certificates. It fails if there are none, or if one is
// not a CA's. The result can be used even then: it trusts nobody until it has followed a sound file.
func OpenClientAuthority(file string, logger zerolog.Logger) (*ClientAuthority, error) {
	a := &ClientAuthority{file: file}
	a.Files = follow.New("client CA", logger, a.load, func(e *zerolog.Event) {
		e.Str("file", a.file)
	})
	a.current.Store(authoritiesOf(nil))
	return a, a.Open()
}

func (a *ClientAuthority) load() (changed bool, err error) {
	content, err := outside.Read(a.file, textfile.Read)
	if err != nil {
		return false, fmt.Errorf("read client CA: %w", err)
	}
	if a.content != nil && bytes.Equal(content, a.content) {
		return false, nil
	}
	all, err := parseAuthorities(content)
	if err != nil {
		return false, fmt.Errorf("use client CA %s: %w", a.file, err)
	}
	a.content = content
	a.current.Store(authoritiesOf(all))
	return true, nil
}

// parseAuthorities reads all certificates of a file. One unusable certificate makes the file
// unusable: it was meant to count.
func parseAuthorities(content []byte) (all []*x509.Certificate, _ error) {
	content, err := textfile.PEM(content)
	if err != nil {
		return nil, err
	}
	for {
		var block *pem.Block
		if block, content = pem.Decode(content); block == nil {
			break
		}
		if block.Type != "CERTIFICATE" {
			return nil, fmt.Errorf("it contains a %s; only certificates belong there", block.Type)
		}
		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		if !certificate.IsCA {
			return nil, fmt.Errorf("certificate %q is not a CA certificate", certificate.Subject)
		}
		all = append(all, certificate)
	}
	if len(all) == 0 {
		return nil, errors.New("it contains no PEM certificate")
	}
	return all, nil
}

// requestFrom asks clients for certificates. Clients without one are served; one not signed by the CA for client use ends the
// handshake. Sessions are not resumed, so that each connection is verified by the current CA.
func (a *ClientAuthority) requestFrom(config *tls.Config) {
	config.ClientAuth = tls.VerifyClientCertIfGiven
	config.ClientCAs = a.current.Load().pool
	config.SessionTicketsDisabled = true
	base := config.Clone()
	config.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		current := base.Clone()
		current.ClientCAs = a.current.Load().pool
		return current, nil
	}
}

// maxCertificateName is the longest accepted name in bytes. RFC 5280 allows 64 characters for common names, 255 for
// host names and e-mail addresses.
const maxCertificateName = 255

// ClientName returns the account name in the verified client certificate: its common name, else its only e-mail
// address, else its only host name. ok is false without a certificate or name, and for certificates of nodes, which
// have no accounts even if the same CA signs them.
//
// The certificate belongs to whoever opened the connection. Behind a proxy that terminates TLS it is the proxy's, so do
// not call this for requests from a trusted proxy.
func ClientName(r *http.Request) (name string, ok bool) {
	if r.TLS == nil || len(r.TLS.VerifiedChains) == 0 {
		return "", false
	}
	leaf := r.TLS.VerifiedChains[0][0]
	for _, uri := range leaf.URIs {
		if uri.Scheme == "atoll" {
			return "", false
		}
	}
	switch {
	case leaf.Subject.CommonName != "":
		name = leaf.Subject.CommonName
	case len(leaf.EmailAddresses) == 1:
		name = leaf.EmailAddresses[0]
	case len(leaf.EmailAddresses) == 0 && len(leaf.DNSNames) == 1:
		name = leaf.DNSNames[0]
	}
	return name, name != "" && len(name) <= maxCertificateName && !strings.ContainsFunc(name, unicode.IsControl)
}
