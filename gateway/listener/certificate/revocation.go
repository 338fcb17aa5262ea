package certificate

import (
	"crypto/fips140"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/durable"
	"github.com/atollregistry/atoll/consensus/util/follow"
	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/consensus/util/textfile"
)

// maxRevocationBytes bounds the file. That is room for some 300,000 entries.
const maxRevocationBytes = 16 << 20

// RevocationRecord is the name of the file in which a node keeps the newest lists that it has used.
const RevocationRecord = "revocations.pem"

// Revocations are the revocation lists for client certificates. Their file may be replaced while in use.
type Revocations struct {
	*follow.Files
	// Authority has the CAs above the end of a verified chain. It is set before the first check.
	Authority *ClientAuthority

	file  string
	sum   [sha256.Size]byte
	lists atomic.Pointer[[]*revocationList]
	// newest has the newest list of each series that was used, behind a pointer to keep Revocations comparable.
	// record is the file that keeps them over a restart; empty for none.
	newest *listsBySeries
	record string
	// uncovered is the last chain that was refused for want of a list.
	uncovered atomic.Pointer[[]*x509.Certificate]
}

var errRevives = errors.New("which could revive certificates")

type listsBySeries map[string]*revocationList

type revocationList struct {
	*x509.RevocationList
	serials map[string]bool
	scope   revocationScope
	// series is the same for lists that replace each other.
	series string
	// signers says by a CA's certificate whether it has signed the list.
	signers sync.Map
}

// OpenRevocations reads one list in DER, or several in PEM. The result can be used despite an error: it refuses all certificates until
// it has followed a sound file.
func OpenRevocations(file string, logger zerolog.Logger) (*Revocations, error) {
	return OpenRecordedRevocations(file, "", logger)
}

// OpenRecordedRevocations is OpenRevocations that keeps the newest lists in a file of its own, so that it takes no older ones after a restart.
func OpenRecordedRevocations(file, record string, logger zerolog.Logger) (*Revocations, error) {
	recorded, _ := os.ReadFile(record)       // A first start has none,
	earlier, _ := parseRevocations(recorded) // and a damaged one must not lock everybody out.
	r := &Revocations{file: file, newest: new(newestOf(earlier)), record: record}
	r.Files = follow.New("revocation list", logger, r.load, func(e *zerolog.Event) { e.Str("file", file) })
	r.lists.Store(new([]*revocationList))
	err := r.Open()
	if errors.Is(err, errRevives) { // As before the restart, the newer lists stay in use.
		r.lists.Store(&earlier)
	}
	return r, err
}

func (r *Revocations) load() (changed bool, err error) {
	content, err := outside.Read(r.file, func(name string) ([]byte, error) { return textfile.ReadUpTo(name, maxRevocationBytes) })
	sum := sha256.Sum256(content)
	if err != nil || sum == r.sum {
		return false, err
	}
	lists, err := parseRevocations(content)
	if err != nil {
		return false, fmt.Errorf("%s must have the CAs' whole revocation lists, one in DER or several in PEM: %w", r.file, err)
	}
	newest := newestOf(lists)
	for series, list := range newest {
		if used := (*r.newest)[series]; used != nil && compareAge(list, used) < 0 {
			return false, fmt.Errorf("%s has an older list of %s than the one of %s, %w: "+
				"fetch it again or, if the CA has begun to count anew, delete %s in the data folder and restart",
				r.file, list.Issuer, used.ThisUpdate.Format(time.DateTime), errRevives, RevocationRecord)
		}
	}
	maps.Copy(*r.newest, newest)
	r.lists.Store(&lists)
	if err := r.writeRecord(); err != nil { // The lists count all the same, and the next load tries again.
		return true, fmt.Errorf("its lists are in use, but can't be recorded in the data folder: %w", err)
	}
	r.sum = sum
	return true, nil
}

func newestOf(lists []*revocationList) listsBySeries {
	newest := listsBySeries{}
	for _, list := range slices.SortedFunc(slices.Values(lists), compareAge) {
		newest[list.series] = list
	}
	return newest
}

func (r *Revocations) writeRecord() error {
	if r.record == "" {
		return nil
	}
	var content []byte
	for _, list := range *r.newest {
		content = append(content, pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: list.Raw})...)
	}
	return durable.Publish(r.record, content, 0o600, os.Rename)
}

// compareAge goes by the lists' numbers (RFC 5280, 5.2.3), so that one from a clock that was ahead does not outrank all later ones.
func compareAge(a, b *revocationList) int {
	if a.Number == nil || b.Number == nil || a.Number.Cmp(b.Number) == 0 {
		return a.ThisUpdate.Compare(b.ThisUpdate)
	}
	return a.Number.Cmp(b.Number)
}

func parseRevocations(content []byte) (lists []*revocationList, _ error) {
	if list, err := x509.ParseRevocationList(content); err == nil && len(list.Raw) == len(content) {
		content = pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: content})
	}
	blocks, err := textfile.PEM(content)
	if err != nil {
		return nil, err
	}
	for block, rest := pem.Decode(blocks); block != nil; block, rest = pem.Decode(rest) {
		parsed, err := x509.ParseRevocationList(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("a block %s is no list of version 2, which OpenSSL makes with the option crlnumber: %w", block.Type, err)
		}
		isSHA1 := parsed.SignatureAlgorithm == x509.SHA1WithRSA || parsed.SignatureAlgorithm == x509.ECDSAWithSHA1
		if isSHA1 && fips140.Enforced() {
			return nil, fmt.Errorf("that of %s is signed with SHA-1, which GODEBUG=fips140=only refuses", parsed.Issuer)
		}
		list := &revocationList{RevocationList: parsed, serials: map[string]bool{}}
		list.series = fmt.Sprintf("%x %x %x", parsed.RawIssuer, parsed.AuthorityKeyId, extensionValue(parsed.Extensions, issuingDistributionPoint))
		if list.scope, err = scopeOf(parsed); err != nil {
			return nil, fmt.Errorf("that of %s: %w", parsed.Issuer, err)
		}
		for _, entry := range parsed.RevokedCertificateEntries {
			list.serials[entry.SerialNumber.String()] = true
		}
		lists = append(lists, list)
	}
	if len(lists) == 0 {
		return nil, errors.New("it has none of version 2")
	}
	return lists, nil
}

func (l *revocationList) isFrom(ca *x509.Certificate) bool {
	signed, known := l.signers.Load(string(ca.Raw))
	if !known {
		signed = l.Issuer.String() == ca.Subject.String() && l.CheckSignatureFrom(ca) == nil
		l.signers.Store(string(ca.Raw), signed)
	}
	return signed == true
}

// Overdue returns a line for the status if a list should have been replaced by now. Such a list still counts.
func (r *Revocations) Overdue() string {
	for _, list := range *r.lists.Load() {
		if due := list.NextUpdate; !due.IsZero() && time.Now().After(due) {
			return fmt.Sprintf("this node may accept revoked certificates, since the list of %s was due on %s: replace registry.tls.client-crl",
				list.Issuer, due.Format(time.DateOnly))
		}
	}
	return ""
}
