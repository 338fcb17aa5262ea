package certificate

import (
	"cmp"
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/certtest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// holder has a certificate and its key.
type holder struct {
	*x509.Certificate
	key crypto.Signer
}

// issue returns a certificate from a CA, or a root if that is nil. Names that end with CA are those of authorities.
func issue(name string, ca *holder) *holder {
	return issueFor(certtest.NewKey(), name, ca)
}

func issueFor(key crypto.Signer, name string, ca *holder) *holder {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IsCA: strings.HasSuffix(name, "CA"), BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature,
	}
	if template.IsCA {
		template.KeyUsage = x509.KeyUsageCertSign | x509.KeyUsageCRLSign
	}
	ca = cmp.Or(ca, &holder{template, key})
	issuer := &tls.Certificate{Leaf: ca.Certificate, PrivateKey: ca.key}
	return &holder{certtest.IssueFor(key, template, issuer).Leaf, key}
}

// revocationListOf returns a list in PEM. One with a higher number is newer. scope is the DER of an issuing distribution point.
func revocationListOf(t testing.TB, ca *holder, number int64, scope string, revoked ...*holder) string {
	list := &x509.RevocationList{
		Number: big.NewInt(number), ThisUpdate: time.Now().Add(time.Duration(number-60) * time.Minute), NextUpdate: time.Now().Add(time.Hour),
	}
	for _, h := range revoked {
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries, x509.RevocationListEntry{SerialNumber: h.SerialNumber, RevocationTime: list.ThisUpdate})
	}
	if scope != "" {
		list.ExtraExtensions = []pkix.Extension{{Id: issuingDistributionPoint, Critical: true, Value: []byte(scope)}}
	}
	der, err := x509.CreateRevocationList(rand.Reader, list, ca.Certificate, ca.key)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der}))
}

func fileWith(t *testing.T, content string, holders ...*holder) string {
	for _, h := range holders {
		content += string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: h.Raw}))
	}
	file := filepath.Join(t.TempDir(), "file.pem")
	filetest.Write(t, file, content)
	return file
}

func openLists(t *testing.T, caFile, listFile string) *Revocations {
	lists, err := OpenRevocations(listFile, zerolog.Nop())
	if err == nil {
		lists.Authority, err = OpenClientAuthority(caFile, zerolog.Nop())
	}
	if err != nil {
		t.Fatal(err)
	}
	return lists
}

// logIn verifies what a client sends as a handshake does, and then asks the lists.
func logIn(t *testing.T, lists *Revocations, sent ...*holder) error {
	options := x509.VerifyOptions{Roots: lists.authorities().pool, Intermediates: x509.NewCertPool()}
	for _, h := range sent[1:] {
		options.Intermediates.AddCert(h.Certificate)
	}
	chains, err := sent[0].Verify(options)
	if err != nil {
		t.Fatal(err)
	}
	return lists.Check(&tls.ConnectionState{VerifiedChains: chains})
}

func TestRevocationAgreesWithOpenSSL(t *testing.T) {
	const onlyUsers, onlyCAs = "\x30\x03\x81\x01\xff", "\x30\x03\x82\x01\xff"
	root := issue("root CA", nil)
	staff, sibling := issue("staff CA", root), issue("sibling CA", root)
	team, namesake := issue("team CA", staff), issue("staff CA", nil)
	ann, bob, cem := issue("ann", staff), issue("bob", team), issue("cem", root)
	list := func(ca *holder, revoked ...*holder) string { return revocationListOf(t, ca, 1, "", revoked...) }
	all := func(holders ...*holder) []*holder { return holders }
	openssl, lacksOpenSSL := exec.LookPath("openssl")

	for name, test := range map[string]struct {
		trusted, sent []*holder
		lists         string
		// refusal and misfit are parts of the errors.
		refusal, misfit string
	}{
		"one tier":                     {all(root), all(cem), list(root), "", ""},
		"one tier, revoked":            {all(root), all(cem), list(root, cem), "CN=cem is revoked", ""},
		"two tiers":                    {all(root, staff), all(ann), list(root) + list(staff), "", ""},
		"CA revoked, no chain sent":    {all(root, staff), all(ann), list(root, staff) + list(staff), "CN=staff CA is revoked", ""},
		"CA revoked, chain sent":       {all(root, staff), all(ann, staff), list(root, staff) + list(staff), "CN=staff CA is revoked", ""},
		"CA revoked, only root known":  {all(root), all(ann, staff), list(root, staff) + list(staff), "CN=staff CA is revoked", ""},
		"sibling revoked":              {all(root, staff, sibling), all(ann), list(root, sibling) + list(staff), "", ""},
		"three tiers":                  {all(team, staff, root), all(bob), list(root) + list(staff) + list(team), "", ""},
		"three tiers, middle revoked":  {all(team, staff, root), all(bob), list(root, staff) + list(staff) + list(team), "CN=staff CA is revoked", ""},
		"no list of the root":          {all(root, staff), all(ann), list(staff), "list of CN=root CA", "list of CN=root CA"},
		"no list of the issuing CA":    {all(root, staff), all(ann), list(root), "list of CN=staff CA", "list of CN=staff CA"},
		"no list of a CA that is sent": {all(root), all(ann, staff), list(root), "list of CN=staff CA", "list of CN=staff CA"},
		"list of a namesake":           {all(root, staff), all(ann), list(root) + list(namesake), "list of CN=staff CA", "list of CN=staff CA"},
		"root lists only CAs":          {all(root, staff), all(ann), revocationListOf(t, root, 1, onlyCAs) + list(staff), "", ""},
		"root lists only users":        {all(root, staff), all(ann), revocationListOf(t, root, 1, onlyUsers) + list(staff), "other kinds", "other kinds"},
		"CA lists only CAs":            {all(root, staff), all(ann), list(root) + revocationListOf(t, staff, 1, onlyCAs), "other kinds", "other kinds"},
		"newer list revokes":           {all(root), all(cem), revocationListOf(t, root, 2, "", cem) + list(root), "CN=cem is revoked", ""},
		"newer list ends a hold":       {all(root), all(cem), list(root, cem) + revocationListOf(t, root, 2, ""), "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			caFile, listFile := fileWith(t, "", test.trusted...), fileWith(t, test.lists)
			lists := openLists(t, caFile, listFile)
			for want, got := range map[*string]error{&test.refusal: logIn(t, lists, test.sent...), &test.misfit: lists.Misfit()} {
				if (got == nil) != (*want == "") || !strings.Contains(fmt.Sprint(got), *want) {
					t.Errorf("got %v, want %q", got, *want)
				}
			}
			if lacksOpenSSL != nil {
				t.Skip("the comparison needs openssl")
			}
			sent := fileWith(t, "", test.sent...)
			said, err := exec.Command(openssl, "verify", "-crl_check_all", "-CAfile", caFile, "-CRLfile", listFile, "-untrusted", sent, sent).CombinedOutput()
			if (err == nil) != (test.refusal == "") {
				t.Errorf("OpenSSL says: %s", said)
			}
		})
	}
}

func TestListOfACAThatIsNotTrustedIsAMisfit(t *testing.T) {
	root := issue("root CA", nil)
	staff := issue("staff CA", root)
	lists := openLists(t, fileWith(t, "", staff), fileWith(t, revocationListOf(t, staff, 1, "")+revocationListOf(t, root, 1, "", staff)))
	if err := lists.Misfit(); !strings.Contains(fmt.Sprint(err), "can't revoke CN=staff CA") {
		t.Errorf("got %v", err)
	}
}

func TestOlderListRevivesNobody(t *testing.T) {
	root := issue("root CA", nil)
	cem := issue("cem", root)
	listFile := fileWith(t, revocationListOf(t, root, 2, "", cem))
	lists := openLists(t, fileWith(t, "", root), listFile)
	if err := os.Rename(fileWith(t, revocationListOf(t, root, 1, "")), listFile); err != nil {
		t.Fatal(err)
	}
	if _, err := lists.load(); !strings.Contains(fmt.Sprint(err), "an older list of CN=root CA") || logIn(t, lists, cem) == nil {
		t.Errorf("the older list is used: %v", err)
	}
}

func TestOlderListRevivesNobodyAfterARestart(t *testing.T) {
	root, record := issue("root CA", nil), filepath.Join(t.TempDir(), RevocationRecord)
	for _, start := range []struct {
		number  int64
		refused bool
	}{{2, false}, {1, true}, {2, false}, {3, false}, {2, true}} {
		lists, err := OpenRecordedRevocations(fileWith(t, revocationListOf(t, root, start.number, "")), record, zerolog.Nop())
		if (err != nil) != start.refused || start.refused && (*lists.lists.Load())[0].Number.Int64() != start.number+1 {
			t.Fatalf("a start with list %d: %v", start.number, err)
		}
	}
}

func TestCAsThatHaveSignedEachOther(t *testing.T) {
	old, young := issue("old CA", nil), issue("young CA", nil)
	oldByYoung, youngByOld := issueFor(old.key, "old CA", young), issueFor(young.key, "young CA", old)
	ann := issue("ann", young)
	caFile := fileWith(t, "", old, oldByYoung, youngByOld)
	for revoked, isAccepted := range map[*holder]bool{oldByYoung: true, youngByOld: false} {
		lists := openLists(t, caFile, fileWith(t, revocationListOf(t, old, 1, "", revoked)+revocationListOf(t, young, 1, "", revoked)))
		if err := logIn(t, lists, ann); (err == nil) != isAccepted {
			t.Errorf("with %s revoked: %v", revoked.Subject, err)
		}
	}
}

func TestListWithAHigherNumberIsNewerWhateverItsDate(t *testing.T) {
	ahead := &revocationList{RevocationList: &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: time.Now().AddDate(1, 0, 0)}}
	next := &revocationList{RevocationList: &x509.RevocationList{Number: big.NewInt(2), ThisUpdate: time.Now()}}
	if compareAge(next, ahead) <= 0 {
		t.Error("a list from a wrong clock keeps the next one out")
	}
}
