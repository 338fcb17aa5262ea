package identity

import (
	"crypto/x509"
	"testing"
	"time"

	atoll "github.com/atollregistry/atoll/proto"
)

func TestAuthoritySurvivesACorrectedClock(t *testing.T) {
	made, err := MakeAuthority(DefaultClusterName)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := x509.ParseCertificate(made.GetDer())
	if err != nil {
		t.Fatal(err)
	}
	if certificate.NotBefore.After(time.Now().AddDate(-10, 0, 0)) {
		t.Errorf("it is valid only from %s", certificate.NotBefore)
	}
}

func TestSuccessorExpiresLater(t *testing.T) {
	parsed := func(made *atoll.AuthorityCertificate, err error) *Authority {
		if err != nil {
			t.Fatal(err)
		}
		authority, err := ParseAuthority(&atoll.ClusterAuthority{Revision: 1, Certificates: []*atoll.AuthorityCertificate{made}})
		if err != nil {
			t.Fatal(err)
		}
		return authority
	}
	for _, ahead := range []time.Duration{0, 365 * 24 * time.Hour} {
		first := parsed(newAuthorityRecord(DefaultClusterName, authorityLifetime+ahead))
		second := parsed(first.MakeSuccessor())
		if !second.Signer().NotAfter.After(first.Signer().NotAfter) {
			t.Errorf("a CA by a clock %s ahead expires at %s, and its successor at %s", ahead, first.Signer().NotAfter, second.Signer().NotAfter)
		}
	}
}
