package certificate

import (
	"crypto/ed25519"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestCheckFindsWhatEveryClientRejects(t *testing.T) {
	key, now := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), time.Now()
	issue := func(subject, issuer string, left time.Duration) []byte {
		template := &x509.Certificate{
			Subject: pkix.Name{CommonName: subject}, DNSNames: []string{subject}, NotBefore: now.AddDate(-1, 0, 0), NotAfter: now.Add(left),
		}
		encoded, err := x509.CreateCertificate(strings.NewReader(strings.Repeat("serial", 8)), template,
			&x509.Certificate{Subject: pkix.Name{CommonName: issuer}}, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		return encoded
	}
	leaf, ca, endedCA := issue("registry", "ca", time.Hour), issue("ca", "root", time.Hour), issue("ca", "root", -time.Hour)
	for name, test := range map[string]struct {
		chain [][]byte
		want  string
	}{
		"sound":                   {[][]byte{leaf, ca}, "<nil>"},
		"expired":                 {[][]byte{issue("registry", "ca", -time.Hour)}, "the certificate expired"},
		"another name":            {[][]byte{issue("old", "ca", time.Hour)}, "not for registry, but for old"},
		"expired issuer":          {[][]byte{leaf, endedCA}, `issuer "CN=ca" expired`},
		"renewed issuer":          {[][]byte{leaf, endedCA, ca}, "<nil>"},
		"expired cross-signature": {[][]byte{leaf, ca, issue("root", "former", -time.Hour)}, "<nil>"},
	} {
		if got := fmt.Sprint(Check(test.chain, "registry", now)); !strings.Contains(got, test.want) {
			t.Errorf("%s: %s, want %s", name, got, test.want)
		}
	}
}
