package certificate

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"testing"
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
