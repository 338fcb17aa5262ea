package certificate

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/certtest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
)

func TestCheckFindsWhatEveryClientRejects(t *testing.T) {
	key, now := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), time.Now()
	issue := func(subject, issuer string, left time.Duration) []byte {
		template := &x509.Certificate{
			Subject: pkix.Name{CommonName: subject}, DNSNames: []string{subject}, NotBefore: now.AddDate(-1, 0, 0), NotAfter: now.Add(left),
		}
		signer := &tls.Certificate{Leaf: &x509.Certificate{Subject: pkix.Name{CommonName: issuer}}, PrivateKey: key}
		return certtest.IssueFor(key, template, signer).Leaf.Raw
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

	file := filepath.Join(t.TempDir(), "registry.pem")
	install := func(issuer []byte) {
		content := []byte(certtest.KeyPEM(&tls.Certificate{PrivateKey: key}))
		for _, encoded := range [][]byte{leaf, issuer} {
			content = append(content, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: encoded})...)
		}
		filetest.Write(t, file, content)
	}
	install(issue("ca", "root", 10*time.Minute))
	files, err := OpenCertificate(file, file, zerolog.Nop())
	if err != nil {
		t.Fatal(err)
	}
	install(endedCA)
	files.Reload()
	if left := files.NotAfter().Sub(now); left.Round(time.Minute) != 10*time.Minute || !strings.Contains(files.Problem(), "issuer expired") {
		t.Errorf("a file ends with its issuer, and an expired one replaces none, but %s are left: %s", left, files.Problem())
	}
}
