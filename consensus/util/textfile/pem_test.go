package textfile

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"maps"
	"math/big"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/certtest"
)

// chain is a server's certificate, its issuer's, and a root, in PEM.
type chain struct{ leaf, middle, root, key string }

func newChain() chain {
	issue := func(name string, issuer *tls.Certificate) *tls.Certificate {
		template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: name != "leaf",
			BasicConstraintsValid: true}
		return certtest.Issue(template, issuer)
	}
	root := issue("root", nil)
	middle := issue("middle", root)
	leaf := issue("leaf", middle)
	return chain{root: certtest.PEM(root), middle: certtest.PEM(middle), leaf: certtest.PEM(leaf),
		key: certtest.KeyPEM(leaf)}
}

func derOf(text string) string {
	block, _ := pem.Decode([]byte(text))
	return string(block.Bytes)
}

// However the files were saved, clients get the whole chain.
func TestKeyPair(t *testing.T) {
	c := newChain()
	whole := c.leaf + c.middle + c.root
	want := [][]byte{[]byte(derOf(c.leaf)), []byte(derOf(c.middle)), []byte(derOf(c.root))}
	certificates := saved(t, whole)
	maps.Copy(certificates, map[string]string{
		"joined without a line end":   c.leaf + strings.TrimSpace(c.middle) + c.root,
		"key in front":                c.key + whole,
		"with OpenSSL's descriptions": "subject=CN = leaf\nissuer=CN = Z\xfcrich\n" + whole,
	})
	for name, content := range certificates {
		pair, err := KeyPair([]byte(content), []byte(c.key))
		if err != nil || !slices.EqualFunc(pair.Certificate, want, bytes.Equal) {
			t.Errorf("certificates, %s: %d of them, %v", name, len(pair.Certificate), err)
		}
	}
	keys := saved(t, c.key)
	keys["DER"] = derOf(c.key)
	for name, key := range keys {
		if _, err := KeyPair([]byte(whole), []byte(key)); err != nil {
			t.Errorf("key, %s: %v", name, err)
		}
	}
	if pair, err := KeyPair([]byte(derOf(c.leaf)), []byte(c.key)); err != nil || len(pair.Certificate) != 1 {
		t.Errorf("certificate as DER: %v", err)
	}
}

func TestKeyPairFaults(t *testing.T) {
	c, other := newChain(), newChain()
	cut := c.middle[:len(c.middle)/2] + "\n"
	legacy := pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Headers: map[string]string{"Proc-Type": "4,ENCRYPTED", "DEK-Info": "AES-256-CBC,00"}, Bytes: []byte("secret")})
	for name, test := range map[string]struct{ certificates, key, want string }{
		"another key":          {c.leaf + c.middle, other.key, "private key does not match"},
		"root first":           {c.root + c.middle + c.leaf, c.key, "must be first"},
		"cut behind good ones": {c.leaf + cut, c.key, "line " + lineNumber(c.leaf) + ": the PEM block"},
		"from a web page":      {c.leaf + strings.ReplaceAll(c.middle, " ", "\u00a0"), c.key, "line " + lineNumber(c.leaf) + ": the PEM block"},
		"a dash is lost":       {c.leaf + c.middle[1:], c.key, "line " + lineNumber(c.leaf) + ": the PEM block"},
		"a line is lost":       {c.leaf + withoutThirdLine(c.middle), c.key, "line " + lineNumber(c.leaf) + ": the PEM block"},
		"indented":             {strings.ReplaceAll(c.leaf, "\n", "\n  "), c.key, "indented"},
		"on one line":          {strings.ReplaceAll(c.leaf, "\n", `\n`), c.key, "on one line"},
		"an old name":          {strings.ReplaceAll(c.leaf, "CERTIFICATE", "X509 CERTIFICATE"), c.key, "openssl x509"},
		"nothing":              {"", c.key, "failed to find any PEM data"},
		"cut":                  {c.root + cut, c.key, "certificate: line " + lineNumber(c.root) + ": the PEM block that begins here is damaged"},
		"encrypted key":        {c.leaf, strings.ReplaceAll(c.key, "PRIVATE", "ENCRYPTED PRIVATE"), "key: line 1: the key is encrypted"},
		"old encrypted key":    {c.leaf, string(legacy), "key: line 1: the key is encrypted"},
		"PKCS #7":              {strings.ReplaceAll(c.leaf, "CERTIFICATE", "PKCS7"), c.key, "openssl pkcs7"},
		"trusted certificate":  {strings.ReplaceAll(c.leaf, "CERTIFICATE", "TRUSTED CERTIFICATE"), c.key, "openssl x509"},
		"PKCS #12":             {"\x30\x03\x02\x01\x03", c.key, "openssl pkcs12"},
	} {
		if _, err := KeyPair([]byte(test.certificates), []byte(test.key)); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: error is %v, want it to say %q", name, err, test.want)
		}
	}
}

// lineNumber is that of the line behind a text.
func lineNumber(text string) string { return big.NewInt(int64(lineAfter(text))).String() }

func withoutThirdLine(text string) string {
	return strings.Join(slices.Delete(strings.Split(text, "\n"), 2, 3), "\n")
}

func TestKeyInThePlaceOfItsFileIsNotShown(t *testing.T) {
	for _, key := range []string{newChain().key, "AGE-SECRET-KEY-1PGZ9"} {
		if _, err := Read(key); !errors.Is(err, ErrKeyAsName) || strings.Contains(err.Error(), key) {
			t.Errorf("the error is %v", err)
		}
	}
}
