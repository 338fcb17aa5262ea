package certificate

import (
	"bytes"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
)

// These extensions are from RFC 5280.
var (
	deltaIndicator           = asn1.ObjectIdentifier{2, 5, 29, 27}
	issuingDistributionPoint = asn1.ObjectIdentifier{2, 5, 29, 28}
	distributionPoints       = asn1.ObjectIdentifier{2, 5, 29, 31}
)

// revocationScope says for which certificates of its CA a list is. The zero value is for all.
type revocationScope struct {
	Point struct {
		Names []asn1.RawValue `asn1:"tag:0"`
	} `asn1:"optional,tag:0"`
	OnlyUsers      bool           `asn1:"optional,tag:1"`
	OnlyCAs        bool           `asn1:"optional,tag:2"`
	OnlyReasons    asn1.BitString `asn1:"optional,tag:3"`
	Indirect       bool           `asn1:"optional,tag:4"`
	OnlyAttributes bool           `asn1:"optional,tag:5"`
}

func scopeOf(list *x509.RevocationList) (scope revocationScope, err error) {
	if extensionValue(list.Extensions, deltaIndicator) != nil {
		return scope, errors.New("it is a delta list")
	}
	for _, extension := range list.Extensions {
		if extension.Critical && !extension.Id.Equal(issuingDistributionPoint) {
			return scope, fmt.Errorf("it has the unknown critical extension %s", extension.Id)
		}
	}
	if value := extensionValue(list.Extensions, issuingDistributionPoint); value != nil {
		_, err = asn1.Unmarshal(value, &scope)
	}
	return scope, err
}

// covers reports whether the list would have a certificate, for whatever reason that was revoked.
func (s revocationScope) covers(certificate *x509.Certificate) bool {
	isForOtherKind := s.OnlyAttributes || s.OnlyCAs && !certificate.IsCA || s.OnlyUsers && certificate.IsCA
	if isForOtherKind || s.OnlyReasons.BitLength > 0 {
		return false
	}
	points := extensionValue(certificate.Extensions, distributionPoints)
	if points == nil { // A CA that splits its lists names the part in each certificate. step-ca has one list, which always names a point.
		return true
	}
	return len(s.Point.Names) == 0 || slices.ContainsFunc(s.Point.Names, func(name asn1.RawValue) bool { return bytes.Contains(points, name.FullBytes) })
}

func extensionValue(extensions []pkix.Extension, id asn1.ObjectIdentifier) []byte {
	for _, extension := range extensions {
		if extension.Id.Equal(id) {
			return extension.Value
		}
	}
	return nil
}
