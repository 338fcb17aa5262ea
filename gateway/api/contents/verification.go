package contents

import (
	"context"
	"slices"

	"github.com/atollregistry/atoll/metadata"
)

// Verifier verifies images against the cluster's signers.
type Verifier interface {
	// Image returns all that is verified of one image.
	Image(ctx context.Context, repository, digest string) (*Verification, error)
	// List returns who has signed the images of a list, by digest. It leaves out the details.
	List(ctx context.Context, repository string, digests []string) (map[string]*Verification, error)
}

// Verification is what the cluster has verified of an image.
type Verification struct {
	SignedBy   []string `json:"signed_by" doc:"The signers who have signed the image, or an index that lists it."`
	Unverified bool     `json:"unverified,omitempty" doc:"It has a signature that is none of a signer."`
	Incomplete bool     `json:"incomplete,omitempty" doc:"Not all that is attached to it was examined, so there may be more. The next request goes on."`

	Signatures   []VerifiedStatement `json:"signatures,omitempty" doc:"One for each signer. Like the next two, it is not in lists."`
	Attestations []VerifiedStatement `json:"attestations,omitempty" doc:"What signers have attested. That alone does not make the image a signed one."`
	Rejected     []RejectedStatement `json:"rejected,omitempty" doc:"The first signatures and attestations that do not count."`
}

// Attested returns the first attestation of each signer and predicate type.
func (v *Verification) Attested() (first []VerifiedStatement) {
	for _, next := range v.Attestations {
		if !slices.ContainsFunc(first, func(a VerifiedStatement) bool {
			return a.Signer == next.Signer && a.PredicateType == next.PredicateType
		}) {
			first = append(first, next)
		}
	}
	return first
}

// VerifiedStatement is a signature or an attestation of a signer.
type VerifiedStatement struct {
	Signer        string `json:"signer"`
	Identity      string `json:"identity,omitempty" doc:"Whom its certificate names."`
	Format        string `json:"format" enum:"cosign-bundle,cosign-tag,notation,buildkit"`
	PredicateType string `json:"predicate_type,omitempty" doc:"What an attestation tells."`
	Subject       string `json:"subject" doc:"The digest that it is about: the image's, that of an index that lists it, or for BuildKit a platform's."`
	Digest        string `json:"digest" doc:"The manifest that holds it."`
}

// RejectedStatement has the form of a signature or an attestation, and is none of a signer.
type RejectedStatement struct {
	Format string `json:"format" enum:"cosign-bundle,cosign-tag,notation"`
	Digest string `json:"digest" doc:"The manifest that holds it."`
	Reason string `json:"reason" doc:"Why it does not count, for people."`
}

// verifyTags returns who has signed the tags' images, by digest. What only seems to be a signature is an unverified one.
func (c *Contents) verifyTags(ctx context.Context, repository string, tags []metadata.TagRecords, seemsSigned map[string]bool) (map[string]*Verification, error) {
	if c.verifier == nil {
		return nil, nil
	}
	verified, err := c.verifier.List(ctx, repository, digestsOfTags(tags))
	for digest, v := range verified {
		v.Unverified = v.Unverified || seemsSigned[digest] && len(v.SignedBy) == 0
	}
	return verified, err
}

// verifyImage is verifyTags for one image, with the details.
func (c *Contents) verifyImage(ctx context.Context, image *Image) (err error) {
	if c.verifier == nil {
		return nil
	}
	if image.Verification, err = c.verifier.Image(ctx, image.Repository, image.Digest); err != nil || len(image.Verification.SignedBy) > 0 {
		return err
	}
	seemsSigned, err := c.signed(ctx, image.Repository, []string{image.Digest})
	image.Verification.Unverified = image.Verification.Unverified || seemsSigned[image.Digest]
	return err
}
