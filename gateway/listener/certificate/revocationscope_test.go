package certificate

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"testing"

	"github.com/atollregistry/atoll/node/nodetest/alloctest"
)

func TestListWithAPointCoversCertificatesWithoutOne(t *testing.T) {
	var scope revocationScope
	scope.Point.Names = []asn1.RawValue{{FullBytes: []byte("first part")}}
	for point, want := range map[string]bool{"": true, "first part": true, "second part": false} {
		certificate := &x509.Certificate{}
		if point != "" {
			certificate.Extensions = []pkix.Extension{{Id: distributionPoints, Value: []byte(point)}}
		}
		if got := scope.covers(certificate); got != want {
			t.Errorf("a certificate with the point %q is covered: %t", point, got)
		}
	}
}

// FuzzRevocationLists reads a file, and an issuing distribution point by itself, which few changes of a whole list would reach.
func FuzzRevocationLists(f *testing.F) {
	ca := issue("root CA", nil)
	user := issue("ann", ca)
	for _, point := range []string{"", "\x30\x03\x81\x01\xff", "\x30\x07\xa0\x05\xa0\x03\x86\x01u", "\x30\x84\xff\xff\xff\xff"} {
		text := []byte(revocationListOf(f, ca, 1, point, user))
		block, _ := pem.Decode(text)
		f.Add(text, []byte(point))
		f.Add(block.Bytes, []byte(point))
	}
	f.Fuzz(func(t *testing.T, file, point []byte) {
		alloctest.Limit(t, 1000*(len(file)+len(point)))
		lists, err := parseRevocations(file)
		if err == nil && len(lists) == 0 {
			t.Error("there is neither a list nor an error")
		}
		for _, list := range newestOf(lists) {
			list.isFrom(ca.Certificate)
			list.scope.covers(user.Certificate)
		}
		extensions := []pkix.Extension{{Id: issuingDistributionPoint, Value: point}}
		if scope, err := scopeOf(&x509.RevocationList{Extensions: extensions}); err == nil {
			scope.covers(&x509.Certificate{Extensions: []pkix.Extension{{Id: distributionPoints, Value: file}}})
		}
	})
}
