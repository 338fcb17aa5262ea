package nodetest

import (
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/certtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/node/settings"
)

// certify returns a certificate from a CA, or a root if that is nil. Names that end with CA are those of authorities.
func certify(name string, serial int64, ca *tls.Certificate) *tls.Certificate {
	return certtest.Issue(&x509.Certificate{
		Subject: pkix.Name{CommonName: name}, SerialNumber: big.NewInt(serial), CRLDistributionPoints: []string{"x:1"},
		IsCA: strings.HasSuffix(name, "CA"), BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}, ca)
}

// overdueList returns a revocation list in DER that should have been replaced.
func overdueList(t *testing.T, ca *tls.Certificate, revoked int64, extensions ...pkix.Extension) []byte {
	list := &x509.RevocationList{
		Number: big.NewInt(1), ThisUpdate: time.Now().Add(-time.Hour), NextUpdate: time.Now().Add(-time.Minute), ExtraExtensions: extensions,
		RevokedCertificateEntries: []x509.RevocationListEntry{{SerialNumber: big.NewInt(revoked), RevocationTime: time.Now()}},
	}
	der, err := x509.CreateRevocationList(rand.Reader, list, ca.Leaf, ca.PrivateKey.(crypto.Signer))
	mustSucceed(t, err)
	return der
}

func TestRevocationListsAndOldestTLS(t *testing.T) { nettest.Run(t, testRevocationListsAndOldestTLS) }

func testRevocationListsAndOldestTLS(t *testing.T) {
	root := certify("root CA", 1, nil)
	staff, namesake := certify("staff CA", 2, root), certify("staff CA", 2, nil)
	list := func(ca *tls.Certificate, revoked int64, extensions ...pkix.Extension) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: overdueList(t, ca, revoked, extensions...)}))
	}
	authorities, lists := filepath.Join(t.TempDir(), "ca"), filepath.Join(t.TempDir(), "crl")
	mustSucceed(t, os.WriteFile(authorities, []byte(certtest.PEM(root)), 0o600))
	mustSucceed(t, os.WriteFile(lists, []byte(list(staff, 9)+list(root, 9)), 0o600))
	m := loggedIn(t, 1, issuing("registry.example"), func(cfg *settings.Config) {
		cfg.Registry.TLS.ClientCA, cfg.Registry.TLS.ClientCRL, cfg.Registry.TLS.MinVersion = authorities, lists, "1.3"
	}).Members[0]
	transport := m.transport()
	transport.DisableKeepAlives = false // A revocation must reach an open connection.
	transport.TLSClientConfig.Certificates = []tls.Certificate{*certify("root", 3, staff)}
	defer transport.CloseIdleConnections()
	ask := func(transport *http.Transport) string {
		response, err := (&http.Client{Transport: transport}).Get(m.URL() + "/api/v1/me")
		if err != nil {
			return err.Error()
		}
		defer response.Body.Close()
		answer, _ := io.ReadAll(response.Body)
		return string(answer)
	}
	scoped := func(der string) string {
		return list(root, 9) + list(staff, 9, pkix.Extension{Id: []int{2, 5, 29, 28}, Critical: true, Value: []byte(der)})
	}
	const onlyCAs, partition = "\x30\x03\x82\x01\xff", "\x30\x09\xa0\x07\xa0\x05\x86\x03"
	const accepted = `"method":"certificate"`
	for i, step := range []struct{ file, want string }{
		{list(staff, 9) + list(root, 9), accepted},
		{list(staff, 9), "must add the list of CN=root CA"},
		{string(overdueList(t, staff, 3)), "CN=root is revoked"},
		{list(staff, 9) + list(staff, 3)[:100], "CN=root is revoked"}, // The last sound file counts.
		{list(staff, 9) + list(root, 3), accepted},
		{list(staff, 9) + list(root, 2), "CN=staff CA is revoked"},
		{scoped(onlyCAs), "must add the list"},
		{scoped(partition + "x:1"), accepted},
		{scoped(partition + "x:2"), "must add the list"},
		{list(namesake, 9) + list(root, 9), "must add the list of CN=staff CA"},
	} {
		mustSucceed(t, os.WriteFile(lists, []byte(step.file), 0o600))
		if m.running().Reload(); !strings.Contains(ask(transport), step.want) {
			t.Errorf("step %d: %s, want %s", i, ask(transport), step.want)
		}
	}
	if status, err := m.Status(); err != nil || !strings.Contains(fmt.Sprint(status.Problems), "the list of CN=staff CA was due") ||
		!strings.Contains(fmt.Sprint(status.Problems), "must add the list of CN=staff CA") {
		t.Errorf("the status is %+v: %v", status, err)
	}

	m.Stop()
	mustSucceed(t, os.Remove(lists))
	m.Start()
	m.WaitReady()
	m.wantStatus(http.StatusOK, http.MethodGet, "/v2/", nil, nil)
	if answer := ask(transport); !strings.Contains(answer, "must add the list") {
		t.Errorf("without a list: %s", answer)
	}
	old := m.transport()
	old.TLSClientConfig.MaxVersion = tls.VersionTLS12
	if answer := ask(old); !strings.Contains(answer, "protocol version") {
		t.Errorf("with TLS 1.2: %s", answer)
	}
}
