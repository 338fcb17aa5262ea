package textfile

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// boundary matches a BEGIN or END line of a PEM block, anywhere in its line.
var boundary = regexp.MustCompile(`-----(?:BEGIN|END) [A-Z0-9 ]+-----`)

const begin = "-----BEGIN "

// PEM returns the PEM blocks of a file with certificates or keys in normal form. They may have been joined without a
// line end, indented, put on one line or quoted, and a file with one certificate or key may be binary (DER). Damaged or
// useless blocks are omitted, as crypto/tls does silently; the error says where they are, and the returned blocks are
// good.
func PEM(content []byte) (blocks []byte, damage error) {
	var outer asn1.RawValue
	if rest, err := asn1.Unmarshal(content, &outer); err == nil && len(rest) == 0 && outer.Tag == asn1.TagSequence && outer.IsCompound {
		return fromDER(content)
	}
	var damages []error
	text, err := Decode(content)
	if err != nil {
		text, damages = string(content), append(damages, err)
	}
	text = strings.ReplaceAll(text, "\u00a0", " ") // Web pages have no-break spaces.
	for at := strings.Index(text, begin); at >= 0; {
		end := len(text)
		if next := strings.Index(text[at+1:], begin); next >= 0 {
			end = at + 1 + next
		}
		block, err := parseBlock(text[at:end])
		if err != nil {
			damages = append(damages, fmt.Errorf("line %d: %w", lineAfter(text[:at]), err))
		} else {
			blocks = append(blocks, pem.EncodeToMemory(block)...)
		}
		if at = end; end == len(text) {
			break
		}
	}
	return blocks, errors.Join(damages...)
}

// parseBlock parses text that begins with its only block.
func parseBlock(text string) (*pem.Block, error) {
	text = strings.NewReplacer(`\r`, "", `\n`, "\n").Replace(text) // line ends in JSON and env files
	var tidy strings.Builder
	for line := range strings.Lines(boundary.ReplaceAllString(text, "\n$0\n")) {
		if line = Trim(line); line != "" {
			tidy.WriteString(line + "\n")
		}
	}
	block, _ := pem.Decode([]byte(tidy.String()))
	switch {
	case block == nil:
		return nil, errors.New("the PEM block that begins here is damaged or truncated: copy it again")
	case block.Type == "ENCRYPTED PRIVATE KEY", strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED"):
		return nil, errors.New("the key is encrypted, and a node cannot ask for the passphrase: decrypt it with 'openssl pkey -in FILE -out NEW'")
	case block.Type == "PKCS7", block.Type == "CMS":
		return nil, errors.New("it is a PKCS #7 bundle: extract the certificates with 'openssl pkcs7 -print_certs -in FILE -out NEW'")
	case block.Type == "TRUSTED CERTIFICATE":
		return nil, errors.New("it is a certificate in OpenSSL's own TRUSTED form: convert it with 'openssl x509 -in FILE -out NEW'")
	case block.Type == "X509 CERTIFICATE": // an old name
		block.Type = "CERTIFICATE"
	}
	return block, nil
}

// fromDER converts a binary certificate or key to PEM.
func fromDER(content []byte) ([]byte, error) {
	_, noCertificate := x509.ParseCertificate(content)
	_, noPKCS8 := x509.ParsePKCS8PrivateKey(content)
	_, noPKCS1 := x509.ParsePKCS1PrivateKey(content)
	_, noEC := x509.ParseECPrivateKey(content)
	switch {
	case noCertificate == nil:
		return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: content}), nil
	case noPKCS8 == nil || noPKCS1 == nil || noEC == nil:
		return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: content}), nil
	}
	return nil, errors.New("it is binary, but neither a certificate nor an unencrypted key: " +
		"convert a .p12 or .pfx file with 'openssl pkcs12 -nodes -in FILE -out NEW', a .p7b with 'openssl pkcs7 -inform DER -print_certs -in FILE -out NEW'")
}

// KeyPair returns a certificate with its key and chain, in whatever order the file has them: first the certificate that
// matches the key, then each one's issuer. Damaged blocks are an error only if it fails without them.
func KeyPair(certificates, key []byte) (tls.Certificate, error) {
	chain, chainDamage := PEM(certificates)
	key, keyDamage := PEM(key)
	pair, fault := tls.X509KeyPair(chain, key)
	switch {
	case fault != nil && chainDamage != nil:
		fault = fmt.Errorf("certificate: %w", chainDamage)
	case fault != nil && keyDamage != nil:
		fault = fmt.Errorf("key: %w", keyDamage)
	}
	for rest := chain; fault != nil; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			return pair, fault
		}
		// Try each certificate as the first, followed by all others.
		var err error
		if pair, err = tls.X509KeyPair(append(pem.EncodeToMemory(block), chain...), key); err == nil {
			break
		}
	}
	pair.Certificate = inOrder(pair.Certificate)
	return pair, nil
}

// inOrder sorts a chain so that each certificate is followed by its issuer. Unrelated ones come last.
func inOrder(chain [][]byte) [][]byte {
	ordered := chain[:1:1]
	rest := slices.DeleteFunc(slices.Clone(chain[1:]), func(der []byte) bool { return bytes.Equal(der, chain[0]) })
	for len(rest) > 0 {
		next := slices.IndexFunc(rest, func(der []byte) bool { return signed(der, ordered[len(ordered)-1]) })
		if next < 0 {
			break
		}
		ordered, rest = append(ordered, rest[next]), slices.Delete(rest, next, next+1)
	}
	return append(ordered, rest...)
}

// signed reports whether a certificate names another as its issuer.
func signed(issuer, certificate []byte) bool {
	by, err := x509.ParseCertificate(issuer)
	if err != nil {
		return false
	}
	of, err := x509.ParseCertificate(certificate)
	return err == nil && bytes.Equal(of.RawIssuer, by.RawSubject)
}

// ReadCA returns the certificates of a file. It leaves out a private key in the file, since the result goes into the cluster's state.
func ReadCA(name string) (string, error) {
	content, err := Read(name)
	if err != nil {
		return "", err
	}
	blocks, err := PEM(content)
	var certificates []byte
	for block, rest := pem.Decode(blocks); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			certificates = append(certificates, pem.EncodeToMemory(block)...)
		}
	}
	if err == nil && len(certificates) == 0 {
		err = errors.New("the file has no certificate in PEM")
	}
	return string(certificates), err
}
