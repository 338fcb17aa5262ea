package node

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/api/gates"
	signersapi "github.com/atollregistry/atoll/gateway/api/signers"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/security/signers"
	atoll "github.com/atollregistry/atoll/proto"
)

func signerCapability(c *core, verifier *signers.Verifier, previewer gates.Previewer) capability {
	return capability{
		routes:  signersapi.Config{Store: c.store, Describe: signers.Describe, Trail: &c.trail, Previewer: previewer}.Register,
		metrics: []prometheus.Collector{verifier},
		manual:  "docs/signatures.md#when-a-signature-is-not-verified",
		problems: func(context.Context) (problems, notes []string, err error) {
			return verifier.Problems(), signersapi.Notes(c.store.LocalSigners()), nil
		},
		restorers: map[string]restorer{metadata.DefinesSigner: restoreWith(c.store, restoreSigner)},
	}
}

func restoreSigner(ctx context.Context, store *metadata.Store, signer *atoll.Signer) error {
	return store.PutSigner(ctx, signer, 0)
}

// verifications gives the results of a verifier the form of the API. It implements contents.Verifier.
type verifications struct{ verifier *signers.Verifier }

func (v verifications) Image(ctx context.Context, repository, digest string) (*contents.Verification, error) {
	result, err := v.verifier.Verify(ctx, repository, digest)
	shown := verificationOf(result)
	statement := func(s signers.Signature, predicateType string) contents.VerifiedStatement {
		return contents.VerifiedStatement{Signer: s.Signer, Identity: s.Identity, Format: s.Format, PredicateType: predicateType, Subject: s.Subject, Digest: s.Manifest}
	}
	for _, signature := range result.Signatures {
		shown.Signatures = append(shown.Signatures, statement(signature, ""))
	}
	for _, attestation := range result.Attestations {
		shown.Attestations = append(shown.Attestations, statement(attestation.Signature, attestation.PredicateType))
	}
	for _, rejection := range result.Rejections {
		shown.Rejected = append(shown.Rejected, contents.RejectedStatement{Format: rejection.Format, Digest: rejection.Manifest, Reason: rejection.Reason})
	}
	return shown, err
}

func (v verifications) List(ctx context.Context, repository string, digests []string) (map[string]*contents.Verification, error) {
	results, err := v.verifier.Signatures(ctx, repository, digests)
	shown := make(map[string]*contents.Verification, len(results))
	for digest, result := range results {
		shown[digest] = verificationOf(result)
	}
	return shown, err
}

func verificationOf(result signers.Result) *contents.Verification {
	return &contents.Verification{SignedBy: append([]string{}, result.Signers()...), Unverified: result.Unverified, Incomplete: result.Incomplete}
}
