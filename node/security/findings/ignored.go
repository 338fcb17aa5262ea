package findings

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/node/security/signers"
)

const (
	// customPredicate is what cosign attests unless it is given a type.
	customPredicate = "https://cosign.sigstore.dev/attestation/v1"
	// maxNotes bounds those of a report, and notedAttachments the manifests that are read for them.
	maxNotes         = 20
	notedAttachments = 100
)

// explainIgnored notes why OpenVEX statements have left findings as they are.
func (f *Finder) explainIgnored(ctx context.Context, result *Result) error {
	if len(result.Findings) == 0 {
		return nil
	}
	result.explainMissed()
	attached, err := f.attachedTo(ctx, result.Repository, result.Digest)
	if len(attached) == 0 {
		return err
	}
	verified, err := f.Verifier.Verify(ctx, result.Repository, result.Digest)
	if err != nil {
		return err
	}
	for _, a := range verified.Attestations {
		if a.PredicateType == customPredicate {
			result.note("the attestation in %s has cosign's type custom: if it is OpenVEX, attest it again with the type openvex", a.Manifest)
		}
	}
	for _, digest := range attached[:min(len(attached), notedAttachments)] {
		manifest, err := f.Store.Manifest(ctx, result.Repository, digest)
		if unlessGone(err) != nil {
			return err
		}
		// Each tool says so in another field: the artifact's type, a layer's, or an annotation.
		isDocument := bytes.Contains(manifest.GetContent(), []byte("openvex")) || bytes.Contains(manifest.GetContent(), []byte("vex+json"))
		if why := whyUnverified(verified, digest); isDocument && why != "" {
			result.note("a document in %s does not count as OpenVEX: %s", digest, why)
		}
	}
	return nil
}

// whyUnverified returns an empty string if a manifest has a verified OpenVEX document, and nothing that was rejected.
func whyUnverified(verified signers.Result, manifest string) string {
	if i := slices.IndexFunc(verified.Rejections, func(r signers.Rejection) bool { return r.Manifest == manifest }); i >= 0 {
		return verified.Rejections[i].Reason
	}
	if slices.ContainsFunc(verified.Attestations, func(a signers.Attestation) bool { return a.Manifest == manifest && isVEX(a) }) {
		return ""
	}
	if verified.Incomplete {
		return "not all that is attached to the image has been verified yet"
	}
	return "no signer of the repository has attested it with the predicate type " + vexPredicate
}

// explainMissed notes the verified statements that name the vulnerability of a finding, and don't suppress it.
func (r *Result) explainMissed() {
	for _, finding := range r.Findings {
		for _, s := range r.naming(&finding) {
			namesImage := func(p vexProduct) bool { return p.hasDigest(r.Digest) || p.hasDigest(s.in.Subject) }
			const ignored = "the OpenVEX statement of %s about %s does not count"
			switch {
			case len(s.Products) > 0 && !slices.ContainsFunc(s.Products, namesImage):
				r.note(ignored+": a product must name the image's digest, as in pkg:oci/app@%s", s.in.Signer, finding.ID, s.in.Subject)
			case !s.covers(&finding, r.Digest, s.in.Subject):
				r.note(ignored+" for %s %s: none of its subcomponents names that package and version", s.in.Signer, finding.ID, finding.Package, finding.Version)
			case s.Status != finding.Statement.Status:
				r.note(ignored+": one of %s, which says %s, has replaced it", s.in.Signer, finding.ID, finding.Statement.Signer, finding.Statement.Status)
			}
		}
	}
}

func (r *Result) note(format string, args ...any) {
	if len(r.Notes) >= maxNotes {
		return
	}
	if text := fmt.Sprintf(format, args...); !slices.Contains(r.Notes, text) {
		r.Notes = append(r.Notes, text)
	}
}
