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
	"strings"
)

const begin = "-----BEGIN"

// beginning also finds the blocks whose dashes or spaces a paste has changed, so that they are refused.
var beginning = regexp.MustCompile(`\p{Pd}{1,5}BEGIN`)

var errDamaged = errors.New("the PEM block that begins here is damaged, truncated, indented or on one line: " +
	"copy it again, with its line ends and nothing before or after each line")

// PEM returns the PEM blocks of a file with certificates or keys. A file with one of them may be binary (DER).
// pem.Decode skips a damaged block silently, so each is decoded by itself, and the error names its line.
func PEM(content []byte) (blocks []byte, _ error) {
	if isDER(content) {
		return fromDER(content)
	}
	text, err := Decode(content)
	if err != nil {
		return nil, err
	}
	starts := beginning.FindAllStringIndex(text, -1)
	for i, start := range starts {
		end := len(text)
		if i+1 < len(starts) {
			end = starts[i+1][0]
		}
		block, err := parseBlock(text[start[0]:end])
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", lineAfter(text[:start[0]]), err)
		}
		blocks = append(blocks, pem.EncodeToMemory(block)...)
	}
	return blocks, nil
}

// isDER reports whether some bytes are one whole sequence of ASN.1.
func isDER(content []byte) bool {
	var outer asn1.RawValue
	rest, err := asn1.Unmarshal(content, &outer)
	return err == nil && len(rest) == 0 && outer.Tag == asn1.TagSequence && outer.IsCompound
}

// parseBlock parses text that begins with its only block.
func parseBlock(text string) (*pem.Block, error) {
	block, _ := pem.Decode([]byte(text))
	switch {
	case block == nil:
		return nil, errDamaged
	case block.Type == "ENCRYPTED PRIVATE KEY", strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED"):
		return nil, errors.New("the key is encrypted, and a node cannot ask for the passphrase: " +
			"decrypt it with 'openssl pkey -in FILE -out NEW', or remove it if this file is only for certificates")
	case block.Type == "PKCS7", block.Type == "CMS":
		return nil, errors.New("it is a PKCS #7 bundle: extract the certificates with 'openssl pkcs7 -print_certs -in FILE -out NEW'")
	case block.Type == "TRUSTED CERTIFICATE", block.Type == "X509 CERTIFICATE":
		return nil, errors.New("it is a certificate in a form of OpenSSL's own: convert it with 'openssl x509 -in FILE -out NEW'")
	case (block.Type == "CERTIFICATE" || strings.HasSuffix(block.Type, "PRIVATE KEY")) && !isDER(block.Bytes):
		return nil, errDamaged // A whole line is missing.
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

// KeyPair returns a certificate with its chain and its key.
func KeyPair(certificates, key []byte) (tls.Certificate, error) {
	chain, err := PEM(certificates)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("certificate: %w", err)
	}
	key, err = PEM(key)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("key: %w", err)
	}
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil && len(key) > 0 && bytes.Count(chain, []byte(begin+" CERTIFICATE")) > 1 {
		err = fmt.Errorf("%w; the key's certificate must be first in its file, followed by its issuers", err)
	}
	return pair, err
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
