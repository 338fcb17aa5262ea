package certificate

import (
	"crypto/fips140"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/outside"
	"github.com/atollregistry/atoll/gateway/follow"
	"github.com/atollregistry/atoll/gateway/textfile"
)

// maxRevocationBytes bounds the file. That is room for some 300,000 entries.
const maxRevocationBytes = 16 << 20

// Revocations are the revocation lists for client certificates. Their file may be replaced while in use.
type Revocations struct {
	*follow.Files
	file  string
	sum   [sha256.Size]byte
	lists atomic.Pointer[[]*revocationList]
}

type revocationList struct {
	*x509.RevocationList
	serials map[string]bool
	scope   revocationScope
	// signers says by a CA's public key whether it has signed the list.
	signers sync.Map
}

// OpenRevocations reads one list in DER, or several in PEM. The result can be used despite an error: it refuses all certificates until
// it has followed a sound file.
func OpenRevocations(file string, logger zerolog.Logger) (*Revocations, error) {
	r := &Revocations{file: file}
	r.Files = follow.New("revocation list", logger, r.load, func(e *zerolog.Event) { e.Str("file", file) })
	r.lists.Store(new([]*revocationList))
	return r, r.Open()
}

func (r *Revocations) load() (changed bool, err error) {
	content, err := outside.Read(r.file, func(name string) ([]byte, error) { return textfile.ReadUpTo(name, maxRevocationBytes) })
	sum := sha256.Sum256(content)
	if err != nil || sum == r.sum {
		return false, err
	}
	lists, err := parseRevocations(content)
	if err != nil {
		return false, fmt.Errorf("%s must have the CAs' whole revocation lists, one in DER or several in PEM: %w", r.file, err)
	}
	r.sum = sum
	r.lists.Store(&lists)
	return true, nil
}

func parseRevocations(content []byte) (lists []*revocationList, _ error) {
	if list, err := x509.ParseRevocationList(content); err == nil && len(list.Raw) == len(content) {
		content = pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: content})
	}
	blocks, damage := textfile.PEM(content)
	for block, rest := pem.Decode(blocks); block != nil; block, rest = pem.Decode(rest) {
		parsed, err := x509.ParseRevocationList(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("a block %s is no list of version 2, which OpenSSL makes with the option crlnumber: %w", block.Type, err)
		}
		isSHA1 := parsed.SignatureAlgorithm == x509.SHA1WithRSA || parsed.SignatureAlgorithm == x509.ECDSAWithSHA1
		if isSHA1 && fips140.Enforced() {
			return nil, fmt.Errorf("that of %s is signed with SHA-1, which GODEBUG=fips140=only refuses", parsed.Issuer)
		}
		list := &revocationList{RevocationList: parsed, serials: map[string]bool{}}
		if list.scope, err = scopeOf(parsed); err != nil {
			return nil, fmt.Errorf("that of %s: %w", parsed.Issuer, err)
		}
		for _, entry := range parsed.RevokedCertificateEntries {
			list.serials[entry.SerialNumber.String()] = true
		}
		lists = append(lists, list)
	}
	if len(lists) == 0 && damage == nil {
		return nil, errors.New("it has none of version 2")
	}
	return lists, damage
}

func (l *revocationList) isFrom(ca *x509.Certificate) bool {
	signed, known := l.signers.Load(string(ca.RawSubjectPublicKeyInfo))
	if !known {
		signed = l.CheckSignatureFrom(ca) == nil
		l.signers.Store(string(ca.RawSubjectPublicKeyInfo), signed)
	}
	return signed == true
}

// Check refuses a client if a certificate of its chains is revoked, or if the CA of its own certificate has no list. It is for each
// request, so that a revocation also reaches open connections.
func (r *Revocations) Check(connection *tls.ConnectionState) error {
	for _, chain := range connection.VerifiedChains {
		for i, ca := range chain[1:] {
			listed, revoked := r.lookUp(chain[i], ca)
			if revoked {
				return fmt.Errorf("the certificate of %s is revoked: get a new one", chain[i].Subject)
			}
			if !listed && i == 0 {
				return fmt.Errorf("the client certificate can't be checked: an operator must add the list of %s that covers it "+
					"to registry.tls.client-crl, and that CA needs the key usage cRLSign", ca.Subject)
			}
		}
	}
	return nil
}

func (r *Revocations) lookUp(certificate, ca *x509.Certificate) (listed, revoked bool) {
	for _, list := range *r.lists.Load() {
		if list.isFrom(ca) {
			listed = listed || list.scope.covers(certificate)
			revoked = revoked || list.serials[certificate.SerialNumber.String()]
		}
	}
	return listed, revoked
}

// Overdue returns a line for the status if a list should have been replaced by now. Such a list still counts.
func (r *Revocations) Overdue() string {
	for _, list := range *r.lists.Load() {
		if due := list.NextUpdate; !due.IsZero() && time.Now().After(due) {
			return fmt.Sprintf("this node may accept revoked certificates, since the list of %s was due on %s: replace registry.tls.client-crl",
				list.Issuer, due.Format(time.DateOnly))
		}
	}
	return ""
}
