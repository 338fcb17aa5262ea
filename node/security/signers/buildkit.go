package signers

import (
	"context"
	"crypto/sha256"
	"slices"

	"github.com/sigstore/sigstore-go/pkg/bundle"

	"github.com/atollregistry/atoll/metadata"
)

// BuildKit lists its attestations in the index, beside the platforms. They have no signature of their own, but the index's signature
// covers them by their digests, annotations included. Nothing here is read of an index that no signer has signed.
const (
	buildTypeAnnotation      = "vnd.docker.reference.type"
	buildSubjectAnnotation   = "vnd.docker.reference.digest"
	buildPredicateAnnotation = "in-toto.io/predicate-type"
	buildAttestationType     = "attestation-manifest"
	// maxBuildManifests bounds the manifests with attestations that are read of one index.
	maxBuildManifests = 128
)

// addBuildAttestations adds what a signed index attests of a part. For an empty part it adds the types that all platforms have.
func (s *search) addBuildAttestations(ctx context.Context, result *Result, index, part string) error {
	if len(result.Signatures) == 0 {
		return nil
	}
	found, err := s.buildAttestations(ctx, index, part)
	if err != nil {
		lacking, err := unread(ctx, err)
		result.add(lacking)
		return err
	}
	for _, signature := range result.Signatures {
		vouched := Result{Attestations: slices.Clone(found.Attestations), Incomplete: found.Incomplete}
		for i := range vouched.Attestations {
			a := &vouched.Attestations[i]
			a.Signer, a.Revision, a.Identity = signature.Signer, signature.Revision, signature.Identity
		}
		result.add(vouched)
	}
	return nil
}

// buildAttestations returns attestations without their signer.
func (s *search) buildAttestations(ctx context.Context, index, part string) (found Result, err error) {
	parsed, err := s.documentOf(ctx, index)
	if err != nil {
		return found, err
	}
	var platforms []string
	read := 0
	for _, entry := range parsed.Manifests {
		subject := entry.Annotations[buildSubjectAnnotation]
		switch {
		case entry.Annotations[buildTypeAnnotation] != buildAttestationType:
			platforms = append(platforms, entry.Digest)
		case part != "" && subject != part:
		case read == maxBuildManifests:
			found.Incomplete = true
		default:
			read++
			holder, err := s.documentOf(ctx, entry.Digest)
			if err != nil && !metadata.IsAbsent(err) {
				return found, err
			}
			found.add(Result{Attestations: statementsOf(holder, entry.Digest, subject)})
		}
	}
	if part == "" {
		found.Attestations = ofAll(found.Attestations, platforms)
	}
	return found, nil
}

func statementsOf(holder document, digest, subject string) (all []Attestation) {
	for _, layer := range holder.Layers {
		if predicateType := layer.Annotations[buildPredicateAnnotation]; layer.MediaType == bundle.IntotoMediaType && predicateType != "" {
			from := Signature{Subject: subject, Manifest: digest, Layer: layer.Digest, Format: FormatBuildKit}
			all = append(all, Attestation{from, quote(predicateType), sha256.Sum256([]byte(subject + " " + layer.Digest))})
		}
	}
	return all
}

// ofAll returns the platforms' attestations of the types that each of them has.
func ofAll(attestations []Attestation, platforms []string) []Attestation {
	has := map[[2]string]bool{}
	for _, a := range attestations {
		has[[2]string{a.Subject, a.PredicateType}] = true
	}
	return slices.DeleteFunc(attestations, func(a Attestation) bool {
		return !slices.Contains(platforms, a.Subject) ||
			slices.ContainsFunc(platforms, func(platform string) bool { return !has[[2]string{platform, a.PredicateType}] })
	})
}

func (s *search) documentOf(ctx context.Context, digest string) (document, error) {
	manifest, err := s.store.Manifest(ctx, s.repository, digest)
	if err != nil {
		return document{}, err
	}
	return s.document(ctx, manifest)
}
