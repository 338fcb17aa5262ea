package gates

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/security/signers"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxParts bounds the manifests below an index that one verdict looks at.
	maxParts = metadata.MaxRulingParts
	// maxProvenParts bounds those that get a copy of the index's proofs. The others find them at the index.
	maxProvenParts = 32
)

// fetching says how much a verdict on a cached image fetches from the upstream. Each includes those before it.
type fetching int

const (
	fetchNothing fetching = iota
	fetchSignatures
	// fetchLayers is for the platforms that are here, and fetchPlatforms brings the others too.
	fetchLayers
	fetchPlatforms
)

// subject is what a verdict is about.
type subject struct {
	// The gates are those of repository, and the evidence is in from. They differ before a copy.
	repository, from, digest string
	fetch                    fetching
	// enforcedOnly leaves out the gates that only report, and dry records no admission.
	enforcedOnly, dry bool
	// byReader says that the client may not push, so that a build cache is judged as any artifact.
	byReader bool
	// awaited says that a client waits for the verdict.
	awaited bool
}

// judge works out a verdict by some terms, and records what is newly admitted. Errors: metadata.ErrManifestUnknown, and those of
// the Store's reads and proposals.
func (k *Keeper) judge(ctx context.Context, t terms, s subject) (*gate.Verdict, error) {
	gates := t.gatesOf(s)
	admitted := func(c *gate.Case) bool { return allOf(gates, c.Admitted) }
	c, err := t.caseOf(k.Store, s, admitted)
	if err != nil {
		return nil, err
	}
	verdict := &gate.Verdict{Repository: s.repository, Digest: s.digest, Ban: c.Ban()}
	if verdict.Ban != nil || admitted(c) {
		return verdict, nil
	}
	manifest, err := k.Store.Manifest(ctx, s.from, s.digest)
	if err != nil {
		return nil, err
	}
	isExempt := k.isExempt
	if s.byReader {
		isExempt = k.IsEvidence
	}
	if exempt, err := isExempt(ctx, s.from, manifest); err != nil || exempt {
		return verdict, err
	}
	if !t.rules.Cached(s.from) {
		s.fetch = fetchNothing
	}
	parts := metadata.DirectParts(manifest)
	evidence := gate.Evidence{Parts: parts[:min(len(parts), maxProvenParts)]}
	if !allOf(gates, c.Proven) {
		if err := k.gatherProofs(ctx, t, s, c, &evidence); err != nil {
			return nil, err
		}
	}
	if !allOf(gates, c.Examined) {
		if evidence.Scans, err = k.gatherScans(ctx, t, s, manifest); err != nil {
			return nil, err
		}
	}
	verdict, facts := c.Judge(gates, evidence)
	if len(facts) == 0 || s.dry {
		return verdict, nil
	}
	if err := k.Store.Admit(metadata.WithAccount(ctx, ""), facts); err != nil {
		return nil, fmt.Errorf("admit %s@%s: %w", s.repository, s.digest, err)
	}
	k.metrics.admissions.Inc()
	return verdict, nil
}

func allOf(gates []*policy.Gate, holds func(*policy.Gate) bool) bool {
	return !slices.ContainsFunc(gates, func(g *policy.Gate) bool { return !holds(g) })
}

func (k *Keeper) gatherProofs(ctx context.Context, t terms, s subject, c *gate.Case, evidence *gate.Evidence) error {
	if s.fetch >= fetchSignatures {
		if err := k.Upstreams.FetchAttached(ctx, s.from, s.digest); err != nil {
			k.Log.Warn().Err(err).Str("repository", s.from).Str("digest", s.digest).Msg("cannot fetch all signatures for a gate")
			evidence.Unread = "not all signatures could be fetched from the upstream"
		}
	}
	turn, err := k.verifying.Acquire(ctx, 1)
	if err != nil {
		return err
	}
	defer turn.Release()
	result, err := t.verify(ctx, s.from, s.repository, s.digest)
	if err != nil {
		return fmt.Errorf("verify %s@%s: %w", s.from, s.digest, err)
	}
	if result.Incomplete {
		evidence.Unread, evidence.Waiting = "not all that is attached to it has been read yet", true
	}
	if s.from != s.repository {
		result = withoutInherited(result, s.digest)
	}
	add := func(signature signers.Signature, predicateType string) {
		if c.Rulings.Ban(s.repository, signature.Subject, c.Now) == nil && c.Rulings.Ban(s.repository, signature.Manifest, c.Now) == nil {
			evidence.Proofs = append(evidence.Proofs, &proto.Proof{Signer: signature.Signer, Revision: signature.Revision, PredicateType: predicateType})
		}
	}
	for _, signature := range result.Signatures {
		add(signature, "")
	}
	for _, attestation := range result.Attestations {
		if attestation.PredicateType != "" { // It would be taken for a signature.
			add(attestation.Signature, attestation.PredicateType)
		}
	}
	return nil
}

// withoutInherited leaves out what a manifest has only from the indexes that list it. They don't come along when it is copied.
func withoutInherited(result signers.Result, digest string) signers.Result {
	result.Signatures = slices.DeleteFunc(slices.Clone(result.Signatures), func(s signers.Signature) bool { return s.Subject != digest })
	result.Attestations = slices.DeleteFunc(slices.Clone(result.Attestations), func(a signers.Attestation) bool {
		if a.Format == signers.FormatBuildKit { // Its subject is a platform, and the signature of that platform's index vouches for it.
			return a.Subject == digest || !result.SignedBy(a.Signer)
		}
		return a.Subject != digest
	})
	return result
}

// gatherScans returns a scan for each platform that is present. An index with images is judged by those: its other parts get their own
// verdicts when clients ask for them.
func (k *Keeper) gatherScans(ctx context.Context, t terms, s subject, top *proto.Manifest) (scans []gate.Scan, _ error) {
	var missing, supplied bool
	var examined []*proto.Manifest
	whole, err := k.eachPart(ctx, s, top, func(manifest *proto.Manifest) error {
		if manifest == nil {
			missing = true
			return nil
		}
		if isIndex(manifest) && len(manifest.GetBlobs()) == 0 {
			supplies, err := k.checkContent(ctx, s.from, manifest, gate.SuppliesParts)
			supplied = supplied || supplies
			return err
		}
		if exempt, err := k.IsEvidence(ctx, s.from, manifest); err != nil || exempt {
			return err
		}
		if lazy, err := k.isLazyIndex(ctx, s.from, manifest); err != nil || lazy {
			return err
		}
		examined = append(examined, manifest)
		return nil
	})
	if err != nil {
		return nil, err
	}
	byImages := !supplied && slices.ContainsFunc(examined, artifact.MayRun)
	for _, manifest := range examined {
		if byImages && !artifact.MayRun(manifest) {
			continue
		}
		scan, err := k.scan(ctx, t, s, manifest)
		if err != nil {
			return scans, err
		}
		scan.Digest = manifest.GetDigest()
		if scan.Waiting && s.awaited {
			k.Hurry(s.from, scan.Digest)
		}
		scans = append(scans, scan)
	}
	if missing && supplied {
		scans = append(scans, gate.Scan{Digest: s.digest, Unknown: "its index has entries with data or URLs, and only platforms that are in the repository " +
			"can be examined: push all its platforms, or ask for an exception"})
	}
	if !whole {
		scans = append(scans, gate.Scan{Digest: s.digest, Unknown: fmt.Sprintf("it has more than %d parts, which are too many to examine: ask for an exception", maxParts)})
	}
	return scans, nil
}

func (k *Keeper) scan(ctx context.Context, t terms, s subject, manifest *proto.Manifest) (gate.Scan, error) {
	if isIndex(manifest) {
		return gate.Scan{Unknown: "its index lists blobs, which are not examined: ask for an exception"}, nil
	}
	if s.fetch >= fetchLayers {
		if err := k.Upstreams.FetchBlobs(ctx, s.from, manifest); err != nil {
			k.Log.Warn().Err(err).Str("repository", s.from).Str("digest", manifest.GetDigest()).Msg("cannot fetch the layers for a gate")
			return gate.Scan{Unknown: "its layers could not be fetched from the upstream and kept: try again, or ask an operator to check the upstream and its quota"}, nil
		}
	}
	turn, err := k.verifying.Acquire(ctx, 1)
	if err != nil {
		return gate.Scan{}, err
	}
	defer turn.Release()
	return t.scan(ctx, s.from, manifest.GetDigest())
}

// eachPart visits a manifest and all that it lists, with nil for each one that is missing. whole is false if they are too many.
func (k *Keeper) eachPart(ctx context.Context, s subject, top *proto.Manifest, visit func(*proto.Manifest) error) (whole bool, err error) {
	return metadata.Walk([]string{top.GetDigest()}, 1+maxParts, func(digest string) (_ []string, err error) {
		manifest := top
		if digest != top.GetDigest() {
			if manifest, err = k.part(ctx, s, digest); err != nil {
				return nil, err
			}
		}
		return metadata.DirectParts(manifest), visit(manifest)
	})
}

// part returns a manifest, or nil if it is missing.
func (k *Keeper) part(ctx context.Context, s subject, digest string) (manifest *proto.Manifest, err error) {
	if s.fetch >= fetchPlatforms {
		manifest, _, err = k.Upstreams.Manifest(ctx, s.from, digest)
	} else {
		manifest, err = k.Store.Manifest(ctx, s.from, digest)
	}
	if isGone(err) {
		return nil, nil
	}
	return manifest, err
}

func isGone(err error) bool {
	return errors.Is(err, metadata.ErrManifestUnknown) || errors.Is(err, metadata.ErrRepositoryUnknown)
}

func isIndex(manifest *proto.Manifest) bool {
	return manifest.GetMediaType() == manifests.OCIIndexType || manifest.GetMediaType() == manifests.DockerListType
}
