package identity

import (
	"crypto/x509"
	"testing"
	"time"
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
