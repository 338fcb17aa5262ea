package check

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"github.com/atollregistry/atoll/gateway/transfer/diagnosis"
)

// engine is what a container engine's files say about one registry.
type engine struct {
	name string
	// system has the CAs that it trusts for all hosts, and ca those for this registry. Both are in PEM.
	system, ca string
	// source is the folder or file that ca is from, and install says how to add to it.
	source, install string
	// insecure has the hosts and networks whose certificates it does not verify.
	insecure []string
	// unknown is why the files don't tell.
	unknown error
}

// judge says whether the engine has the CA of a chain that is otherwise valid.
func (e engine) judge(chain []*x509.Certificate, host string, address netip.Addr) (string, error) {
	covers := func(entry string) bool {
		network, err := netip.ParsePrefix(entry)
		return entry == host || err == nil && network.Contains(address)
	}
	switch {
	case isSignedBy(chain, e.system):
		return "it has the CA among the system's", nil
	case isSignedBy(chain, e.ca):
		return "it has the CA in " + e.source, nil
	case e.unknown != nil:
		return "", diagnosis.NotChecked(e.unknown.Error())
	case slices.ContainsFunc(e.insecure, covers):
		return "", diagnosis.NotChecked("it lacks the CA, but treats this registry as insecure")
	}
	return "", advised{fmt.Errorf("%s lacks the CA %q", e.name, chain[len(chain)-1].Issuer), e.install + "; --engines leaves out those that you don't use"}
}

func isSignedBy(chain []*x509.Certificate, ca string) bool {
	options := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	options.Roots.AppendCertsFromPEM([]byte(ca))
	for _, certificate := range chain[1:] {
		options.Intermediates.AddCert(certificate)
	}
	_, err := chain[0].Verify(options)
	return err == nil
}

// readFolder takes the CAs from the first folder that exists, which hides the others.
func (e *engine) readFolder(host string, folders ...string) {
	e.source = folders[max(0, slices.IndexFunc(folders, mayExist))]
	e.install = "copy the CA to a file *.crt in " + e.source + ", or " + trustAdvice(host)
	files, err := os.ReadDir(e.source)
	e.noteUnreadable(err)
	for _, file := range files {
		if filepath.Ext(file.Name()) == ".crt" {
			e.ca += certificatesIn(e.readFile(filepath.Join(e.source, file.Name())))
		}
	}
}

func mayExist(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

func (e *engine) readFile(path string) []byte {
	content, err := os.ReadFile(path)
	e.noteUnreadable(err)
	return content
}

func (e *engine) noteUnreadable(err error) {
	if errors.Is(err, fs.ErrPermission) {
		e.unknown = fmt.Errorf("%w: run the check as root", err)
	}
}

// certificatesIn leaves out all else that a PEM file may have, such as a key.
func certificatesIn(content []byte) string {
	var certificates []byte
	for block, rest := pem.Decode(content); block != nil; block, rest = pem.Decode(rest) {
		if _, err := x509.ParseCertificate(block.Bytes); err == nil && block.Type == "CERTIFICATE" {
			certificates = append(certificates, pem.EncodeToMemory(block)...)
		}
	}
	return string(certificates)
}
