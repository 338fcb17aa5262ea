package upstream

import (
	"cmp"
	"slices"
	"strings"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"
)

const (
	// maxReferrers bounds those that are fetched for one image, and maxOfAKind those of each kind that can't be signatures.
	maxReferrers = 256
	maxOfAKind   = 30

	// predicateHint is the annotation in which cosign says what a bundle holds.
	predicateHint      = "dev.sigstore.bundle.predicateType"
	signaturePredicate = "https://sigstore.dev/cosign/sign/v1"
)

// The ranks of referrers, by what their list claims. They decide only what is fetched first.
const (
	rankSignature = iota
	// Some registries list a bundle without its annotations, or by the type of its config.
	rankUnclear
	rankAttestation
	rankOther
)

func rankOf(referrer v1.Descriptor) int {
	switch kind, predicate := referrer.ArtifactType, referrer.Annotations[predicateHint]; {
	case predicate == signaturePredicate, kind == "application/vnd.cncf.notary.signature", strings.HasPrefix(kind, "application/vnd.dev.cosign.artifact.sig."):
		return rankSignature
	case predicate != "":
		return rankAttestation
	case kind == "", kind == v1.MediaTypeEmptyJSON, strings.HasPrefix(kind, "application/vnd.dev.sigstore.bundle"):
		return rankUnclear
	}
	return rankOther
}

// chooseReferrers returns the digests of those to fetch, signatures first. So daily scan reports hide neither a signature nor an
// attestation of another type.
func chooseReferrers(referrers []v1.Descriptor) (digests []string) {
	ranked := slices.SortedStableFunc(slices.Values(referrers), func(a, b v1.Descriptor) int { return cmp.Compare(rankOf(a), rankOf(b)) })
	seen := map[string]int{}
	for _, referrer := range ranked {
		kind := cmp.Or(referrer.Annotations[predicateHint], referrer.ArtifactType)
		seen[kind]++
		if rankOf(referrer) <= rankUnclear || seen[kind] <= maxOfAKind {
			digests = append(digests, referrer.Digest.String())
		}
	}
	return digests[:min(len(digests), maxReferrers)]
}
