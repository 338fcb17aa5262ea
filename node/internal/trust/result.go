package trust

import (
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// The formats of signatures and attestations.
const (
	FormatBundle    = "cosign-bundle" // a referrer, as cosign 3 writes it
	FormatCosignTag = "cosign-tag"    // under sha256-HEX.sig or .att, as cosign 2 writes it
	FormatNotation  = "notation"
	FormatBuildKit  = "buildkit" // an attestation without a signature of its own, in a signed index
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
}

// Result is what is verified of a manifest in a repository.
type Result struct {
	Signatures   []Signature
	Attestations []Attestation
	// Unverified says that something there has the form of a signature, and is none of a signer.
	Unverified bool
	// Incomplete says that there may be more: too much is attached for one call, or some of it can't be read now. What is listed
	// is verified all the same, and the next call goes on where this one has stopped.
	Incomplete bool
}

// Signers returns the names of those who have signed, sorted.
func (r Result) Signers() (names []string) {
	for _, signature := range r.Signatures {
		names = append(names, signature.Signer)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// SignedBy reports whether a signer has signed.
func (r Result) SignedBy(name string) bool {
	return slices.ContainsFunc(r.Signatures, func(s Signature) bool { return s.Signer == name })
}

// Relied returns the signer as a command or verdict that relies on the signature names it.
func (s Signature) Relied() *proto.SignerRevision {
	return &proto.SignerRevision{Name: s.Signer, Revision: s.Revision}
}

// The calls (verifier.go follows in a few minutes):
//
//	func (v *Verifier) Verify(ctx context.Context, repository, digest string) (Result, error)
//	func (v *Verifier) Statement(ctx context.Context, repository string, a Attestation) ([]byte, error) // the in-toto statement, JSON
//
// A node has one, in parts.verifier.
