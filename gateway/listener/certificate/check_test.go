package certificate

import (
	"crypto/ed25519"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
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

	file := filepath.Join(t.TempDir(), "registry.pem")
	install := func(issuer []byte) {
		private, err := x509.MarshalPKCS8PrivateKey(key)
		content := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})
		for _, encoded := range [][]byte{leaf, issuer} {
			content = append(content, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: encoded})...)
		}
		if err := errors.Join(err, os.WriteFile(file, content, 0o600)); err != nil {
			t.Fatal(err)
		}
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
