// Package signers verifies the signatures and attestations of images against the cluster's signers. It connects to nothing.
//
// Whoever may push to a repository may attach anything to its images. So each call has a budget, and each list that a pusher can
// fill is gone through in rounds (rounds.go): junk can put off the call that finds a good signature, but it can't prevent it.
package signers

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/atollregistry/atoll/consensus/util/bounded"
	"github.com/atollregistry/atoll/consensus/util/share"
	"github.com/atollregistry/atoll/gateway/oci/smallblob"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/attachment"
	"github.com/atollregistry/atoll/proto"
)

const (
	// maxDepth is through how many indexes a signature reaches down.
	maxDepth = 4
	// cachedResults is of how many manifests and layers a node remembers what they hold.
	cachedResults = 1 << 15
	// cachedPlaces is of how many lists a node remembers where it has stopped.
	cachedPlaces = 1 << 10
)

// Store is what a verifier reads of the metadata. *metadata.Store is one.
type Store interface {
	CatchUpForNames(ctx context.Context) error
	LocalSigners() []*proto.Signer
	Manifest(ctx context.Context, repository, digest string) (*proto.Manifest, error)
	ManifestBlob(ctx context.Context, repository, digest string) (*proto.Blob, error)
	Blob(ctx context.Context, repository, digest string) (*proto.Blob, error)
	TaggedDigests(ctx context.Context, repository string, tags ...string) ([]string, error)
	ReferrerDigests(ctx context.Context, repository, subject, after string, limit int) ([]string, bool, error)
	IndexesOf(ctx context.Context, repository, digest, after string, limit int) ([]string, bool, error)
}

// Verifier verifies images, and remembers what it has found. It is a prometheus.Collector.
type Verifier struct {
	store   Store
	blobs   smallblob.Source
	loaded  atomic.Pointer[loadedSigners]
	results *lru.Cache[cacheKey, *Result]
	places  *lru.Cache[cacheKey, place]
	// memory has a unit for each byte of the envelopes that are being examined.
	memory *share.Pool
	metrics
}

// New returns a verifier.
func New(store Store, blobs smallblob.Source) *Verifier {
	results := bounded.Cache[cacheKey, *Result](cachedResults)
	places := bounded.Cache[cacheKey, place](cachedPlaces)
	return &Verifier{store: store, blobs: blobs, results: results, places: places, memory: share.NewPool("bytes of signatures and attestations", 2*maxAttestationBytes), metrics: newMetrics()}
}

// HasSigners reports whether anything can be verified.
func (v *Verifier) HasSigners() bool { return len(v.store.LocalSigners()) > 0 }

// Verify returns what is verified of a manifest in a repository, by all that was acknowledged before the call. Errors:
// metadata.ErrManifestUnknown, ErrRepositoryUnknown, ErrUnavailable.
func (v *Verifier) Verify(ctx context.Context, repository, digest string) (Result, error) {
	return v.VerifyFor(ctx, repository, repository, digest)
}

// VerifyFor is Verify with the signers that count in another repository, to which the manifest is to be copied.
func (v *Verifier) VerifyFor(ctx context.Context, repository, target, digest string) (Result, error) {
	ctx = metadata.WithBarrier(ctx)
	s, err := v.newSearch(ctx, target, true)
	if err != nil {
		return Result{}, err
	}
	if repository != target {
		s.repository, s.scope = repository, s.key("from", repository)
	}
	manifest, err := v.store.Manifest(ctx, repository, digest)
	if err != nil {
		return Result{}, err
	}
	result, err := s.image(ctx, newBudget(verifyWork, verifyTime), digest, 0)
	if err == nil && len(manifest.GetManifests()) > 0 {
		err = s.addBuildAttestations(ctx, &result, digest, "")
	}
	v.noteEnd(result)
	return result, err
}

// Signatures is Verify for the images of a list, by digest. It leaves out attestations, and does less for each image. It does not
// ask whether they exist. Error: metadata.ErrUnavailable.
func (v *Verifier) Signatures(ctx context.Context, repository string, digests []string) (map[string]Result, error) {
	s, err := v.newSearch(ctx, repository, false)
	if err != nil {
		return nil, err
	}
	results, all := make(map[string]Result, len(digests)), newBudget(listWork, listTime)
	for i, digest := range digests {
		if results[digest], err = s.image(ctx, all.share(max(listShares, len(digests)-i)), digest, 0); err != nil {
			return nil, err
		}
		v.noteEnd(results[digest])
	}
	return results, nil
}

// search is one call's look at a repository.
type search struct {
	*Verifier
	repository string
	// signers are those whose signatures count in the repository.
	signers      []*signer
	attestations bool
	// scope is a hash of the three, on which all results depend.
	scope cacheKey
}

type cacheKey [sha256.Size]byte

func (v *Verifier) newSearch(ctx context.Context, repository string, attestations bool) (*search, error) {
	if err := v.store.CatchUpForNames(ctx); err != nil {
		return nil, err
	}
	s := &search{Verifier: v, repository: repository, attestations: attestations}
	scope := fmt.Appendf(nil, "%q %t", repository, attestations)
	for _, signer := range v.currentSigners().usable {
		if signer.countsIn(repository) {
			s.signers, scope = append(s.signers, signer), fmt.Appendf(scope, " %q %d", signer.GetName(), signer.GetRevision())
		}
	}
	s.scope = sha256.Sum256(scope)
	return s, nil
}

func (s *search) key(parts ...string) cacheKey {
	return sha256.Sum256(append(s.scope[:], strings.Join(parts, "\x00")...))
}

// cached returns what examine has found earlier for a key, or else calls it.
func (s *search) cached(key cacheKey, examine func() (Result, error)) (Result, error) {
	if known, found := s.results.Get(key); found && !known.isOutdated() {
		return *known, nil
	}
	result, err := examine()
	if err == nil && !result.Incomplete && !result.isOutdated() {
		s.results.Add(key, &result)
	}
	return result, err
}

// image looks at cosign's tags for a manifest, at its referrers, and at the indexes that list it. Each gets a share of the budget, so
// that junk in one place does not keep the search from the others.
//
// The tag sha256-HEX, under which clients without the referrers API list referrers, needs no look: what it lists has a subject, and so
// is among the referrers.
func (s *search) image(ctx context.Context, b *budget, digest string, depth int) (result Result, err error) {
	name := attachment.Tags(digest)[0]
	tags := []string{name + ".sig"}
	if s.attestations {
		tags = append(tags, name+".att")
	}
	b.spend(imageWork)
	tagged, err := s.store.TaggedDigests(ctx, s.repository, tags...)
	if err != nil {
		return result, err
	}
	for _, holder := range tagged {
		found, err := s.holder(ctx, b.share(3), digest, holder)
		if err != nil {
			return result, err
		}
		result.add(found)
	}
	referred, err := s.goRound(b.share(2), s.key("referrers", digest), list{
		page: func(after string) ([]string, bool, error) {
			return s.store.ReferrerDigests(ctx, s.repository, digest, after, pageLength)
		},
		has:   func(referrer string) (bool, error) { return s.hasManifest(ctx, referrer) },
		visit: func(b *budget, referrer string) (Result, error) { return s.holder(ctx, b, digest, referrer) },
	})
	if result.add(referred); err != nil || depth == maxDepth {
		return result, err
	}
	inherited, err := s.goRound(b, s.key("indexes", digest), list{
		page: func(after string) ([]string, bool, error) {
			return s.store.IndexesOf(ctx, s.repository, digest, after, pageLength)
		},
		has:   func(index string) (bool, error) { return s.hasManifest(ctx, index) },
		visit: func(b *budget, index string) (Result, error) { return s.fromIndex(ctx, b, index, digest, depth) },
	})
	result.add(inherited)
	return result, err
}

// fromIndex returns what a part has from an index that lists it. The index's rejections are not the part's.
func (s *search) fromIndex(ctx context.Context, b *budget, index, part string, depth int) (Result, error) {
	result, err := s.image(ctx, b, index, depth+1)
	result.Rejections = nil
	result.Attestations = slices.DeleteFunc(result.Attestations, func(a Attestation) bool { return a.Format == FormatBuildKit })
	if err == nil && s.attestations {
		err = s.addBuildAttestations(ctx, &result, index, part)
	}
	return result, err
}

func (s *search) hasManifest(ctx context.Context, digest string) (bool, error) {
	_, err := s.store.Manifest(ctx, s.repository, digest)
	if metadata.IsAbsent(err) {
		return false, nil
	}
	return err == nil, err
}

// passing is a result that is not to be remembered.
func passing(result Result) Result {
	result.holdsUntil(time.Now())
	return result
}
