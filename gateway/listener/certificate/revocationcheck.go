package certificate

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
)

// errUncovered refuses a certificate of which nobody can tell whether it is revoked.
var errUncovered = errors.New("an operator must add the list")

// Check refuses a client unless it has a path to a root on which a list covers each certificate and has none of them (RFC 5280,
// section 6.3). It is for each request, so that a revocation also reaches open connections.
func (r *Revocations) Check(connection *tls.ConnectionState) (err error) {
	for _, chain := range connection.VerifiedChains {
		if err = r.checkPath(chain, 0); err == nil {
			return nil
		}
	}
	if errors.Is(err, errUncovered) {
		r.uncovered.Store(&connection.VerifiedChains[len(connection.VerifiedChains)-1])
	}
	return err
}

// checkPath checks a chain from a place in it, and goes on above its end while the file of the CAs has a signer.
func (r *Revocations) checkPath(chain []*x509.Certificate, from int) (err error) {
	for i := from; i < len(chain)-1; i++ {
		if err := r.checkOne(chain[i], chain[i+1]); err != nil {
			return err
		}
	}
	last := len(chain) - 1
	for _, signer := range r.authorities().signers[string(chain[last].Raw)] {
		if slices.ContainsFunc(chain, signer.Equal) {
			continue // Two CAs have signed each other.
		}
		if err = r.checkPath(append(slices.Clip(chain), signer), last); err == nil {
			return nil
		}
	}
	return err
}

func (r *Revocations) authorities() *authorities {
	if r.Authority == nil {
		return &authorities{}
	}
	return r.Authority.current.Load()
}

func (r *Revocations) checkOne(certificate, ca *x509.Certificate) error {
	lists, isCovered := r.listsOf(ca), false
	for _, list := range lists {
		isReplaced := slices.ContainsFunc(lists, func(other *revocationList) bool { return other.series == list.series && compareAge(list, other) < 0 })
		if !isReplaced && list.serials[certificate.SerialNumber.String()] {
			return fmt.Errorf("the certificate of %s is revoked: get a new one", certificate.Subject)
		}
		isCovered = isCovered || list.scope.covers(certificate)
	}
	switch {
	case len(lists) == 0:
		return lacksList(ca)
	case !isCovered:
		return fmt.Errorf("the certificate of %s can't be checked, since the lists of %s are for other kinds of certificates, or for a "+
			"distribution point that it does not name: %w that covers it to registry.tls.client-crl", certificate.Subject, ca.Subject, errUncovered)
	}
	return nil
}

func lacksList(ca *x509.Certificate) error {
	return fmt.Errorf("client certificates can't be checked: %w of %s to registry.tls.client-crl, and that CA needs the key usage cRLSign",
		errUncovered, ca.Subject)
}

func (r *Revocations) listsOf(ca *x509.Certificate) []*revocationList {
	return slices.DeleteFunc(slices.Clone(*r.lists.Load()), func(list *revocationList) bool { return !list.isFrom(ca) })
}

// Misfit returns an error if the lists don't fit the CAs: then clients are refused who were not revoked, or a list has no effect.
func (r *Revocations) Misfit() error {
	trusted := r.authorities()
	for _, ca := range trusted.all {
		err := r.checkPath([]*x509.Certificate{ca}, 0)
		if err == nil && len(r.listsOf(ca)) == 0 {
			err = lacksList(ca)
		}
		if errors.Is(err, errUncovered) {
			return err
		}
		isFromSigner := func(list *revocationList) bool { return bytes.Equal(list.RawIssuer, ca.RawIssuer) }
		lacksSigner := len(trusted.signers[string(ca.Raw)]) == 0 && !bytes.Equal(ca.RawIssuer, ca.RawSubject)
		if lacksSigner && slices.ContainsFunc(*r.lists.Load(), isFromSigner) {
			return fmt.Errorf("the list of %s in registry.tls.client-crl can't revoke %s: add its CA to registry.tls.client-ca, or remove the list",
				ca.Issuer, ca.Subject)
		}
	}
	// Clients may send CAs that the file does not have.
	if chain := r.uncovered.Load(); chain != nil && slices.ContainsFunc(trusted.all, (*chain)[len(*chain)-1].Equal) {
		if err := r.checkPath(*chain, 0); errors.Is(err, errUncovered) {
			return err
		}
	}
	return nil
}
