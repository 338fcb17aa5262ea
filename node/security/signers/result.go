package signers

import (
	"crypto/sha256"
	"slices"
	"time"
)

// The formats of signatures and attestations.
const (
	FormatBundle    = "cosign-bundle" // a referrer, as cosign 3 writes it
	FormatCosignTag = "cosign-tag"    // under sha256-HEX.sig or .att, as cosign 2 writes it
	FormatNotation  = "notation"
	FormatBuildKit  = "buildkit" // an attestation without a signature of its own, in a signed index
)

const (
	// maxAttestations bounds those of one result. Only signers can add to them, since copies of a statement count once.
	maxAttestations = 1000
	// maxRejections is how many rejections a result explains.
	maxRejections = 10
)

// Signature is a signature that a signer has made.
type Signature struct {
	// Signer and Revision name the signer as it was then.
	Signer   string
	Revision uint64
	// Subject is the digest that it is about: the one that was asked for, or an index that lists it.
	Subject string
	// Manifest is the digest of the manifest that holds it, and Layer that of its blob.
	Manifest, Layer string
	Format          string
	// Identity is whom its certificate names. It is empty for a key.
	Identity string
}

// Attestation is a statement that a signer has signed. It does not make the image a signed one. Verifier.Statement reads it.
//
// An index has BuildKit's attestations of a type if each of its platforms has one. Their Subject is the platform.
type Attestation struct {
	Signature
	PredicateType string
	// statement tells statements apart, whatever envelope they come in.
	statement [sha256.Size]byte
}

// Rejection is something that has the form of a signature or an attestation, and does not count.
type Rejection struct {
	Manifest, Format string
	// Reason is a sentence for people. It may quote what the pusher wrote.
	Reason string
}

// Result is what is verified of a manifest in a repository.
type Result struct {
	// Signatures has one for each signer who has signed.
	Signatures   []Signature
	Attestations []Attestation
	// Rejections has the first few.
	Rejections []Rejection
	// Unverified says that something there has the form of a signature, and is none of a signer.
	Unverified bool
	// Incomplete says that there may be more: too much is attached for one call, or some of it can't be read now. What is listed
	// is verified all the same, and the next call goes on where this one has stopped.
	Incomplete bool

	// until is when the result may change although nothing is pushed; zero for never.
	until time.Time
}

// Signers returns the names of those who have signed, sorted.
func (r Result) Signers() (names []string) {
	for _, signature := range r.Signatures {
		names = append(names, signature.Signer)
	}
	slices.Sort(names)
	return names
}

// SignedBy reports whether a signer has signed.
func (r Result) SignedBy(name string) bool {
	return slices.ContainsFunc(r.Signatures, func(s Signature) bool { return s.Signer == name })
}

// add takes in what another result has, and reports whether that has verified anything new.
func (r *Result) add(other Result) (gained bool) {
	for _, signature := range other.Signatures {
		if !r.SignedBy(signature.Signer) {
			r.Signatures, gained = append(r.Signatures, signature), true
		}
	}
	for _, next := range other.Attestations {
		switch {
		case slices.ContainsFunc(r.Attestations, func(a Attestation) bool { return a.statement == next.statement && a.Signer == next.Signer }):
		case len(r.Attestations) == maxAttestations:
			r.Incomplete = true
		default:
			r.Attestations, gained = append(r.Attestations, next), true
		}
	}
	for _, rejection := range other.Rejections {
		if len(r.Rejections) < maxRejections && !slices.Contains(r.Rejections, rejection) {
			r.Rejections = append(r.Rejections, rejection)
		}
	}
	r.Unverified, r.Incomplete = r.Unverified || other.Unverified, r.Incomplete || other.Incomplete
	r.holdsUntil(other.until)
	return gained
}

// holdsUntil notes a time at which the result may change.
func (r *Result) holdsUntil(t time.Time) {
	if !t.IsZero() && (r.until.IsZero() || t.Before(r.until)) {
		r.until = t
	}
}

func (r Result) isOutdated() bool { return !r.until.IsZero() && !time.Now().Before(r.until) }
