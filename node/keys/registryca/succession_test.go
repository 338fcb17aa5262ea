package registryca

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/proto"
)

func TestClientsOutliveAReplacement(t *testing.T) {
	needtest.Long(t, "replaces a CA several times, on the real clock")
	const name = "registry.example"
	state := &records{record: &proto.RegistryCertificate{}}
	issuer := &Issuer{Names: []string{name}, Records: state, Members: func() []*proto.Node { return nil }, Now: time.Now}
	var authorities []*x509.Certificate
	var served []*tls.Certificate
	for range 3 {
		must(t, issuer.Replace(t.Context()))
		authorities = append(authorities, issuer.CA())
		served = append(served, issuer.current.Load())
	}
	for client, ca := range authorities {
		for server, certificate := range served {
			options := x509.VerifyOptions{DNSName: name, Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
			options.Roots.AddCert(ca)
			// What the nodes have sent to this client is public, and must not help an earlier key.
			chain, err := x509.ParseCertificates(slices.Concat(slices.Concat(certificate.Certificate, served[client].Certificate)...))
			must(t, err)
			for _, link := range chain {
				options.Intermediates.AddCert(link)
			}
			_, err = certificate.Leaf.Verify(options)
			if want := client <= server && server <= client+1; (err == nil) != want {
				t.Errorf("a client with CA %d should accept a certificate of CA %d: %v; it says: %v", client, server, want, err)
			}
		}
	}
	issuer.Names = append(issuer.Names, "other.example")
	must(t, issuer.Replace(t.Context()))
	if len(state.record.GetCaCrossCertificate()) > 0 {
		t.Error("a CA for new names counts as cross-signed")
	}
}
