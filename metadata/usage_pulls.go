package metadata

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/consensus/util/share"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Each node gathers pulls in memory and proposes them in batches. They get the time of their batch.

const (
	// maxGathered bounds the different tags and digests that a node remembers. Each project has a share, beyond which its pulls are not counted.
	maxGathered = 100_000
	// pullBatchBytes bounds one command, to some 300 tags and digests: requests wait while it is applied.
	pullBatchBytes = 32 << 10
	// creditedIndexes bounds the image indexes for which the pull of a part counts.
	creditedIndexes = 16
)

type pullKey struct{ repository, tag, digest string }

type gatheredCount struct {
	count    uint32
	accounts []string
}

func (g *gatheredCount) add(count uint32, accounts []string) {
	g.count += count
	for _, account := range accounts {
		if len(g.accounts) < maxPullers && !slices.Contains(g.accounts, account) {
			g.accounts = append(g.accounts, account)
		}
	}
}

// gatheredPulls is safe for concurrent use.
type gatheredPulls struct {
	mu sync.Mutex
	// counts are by the parts of a pullKey, joined by zeros: that takes half the memory of messages.
	counts map[string]*gatheredCount
	// places has one for each of counts, and is replaced with them.
	places *share.Pool
}

func init() { declareCommand((*commandTx).countPulls, commandKind{level: historyLevel}) }

func (g *gatheredPulls) add(key pullKey, count uint32, accounts ...string) {
	joined := make([]byte, 0, 256)
	for _, part := range [...]string{key.repository, key.tag, key.digest} {
		joined = append(append(joined, part...), 0)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if known := g.counts[string(joined)]; known != nil {
		known.add(count, accounts)
		return
	}
	if !isName(key.repository) || !isName(key.digest) || key.tag != "" && !isName(key.tag) {
		return
	}
	if g.counts == nil {
		g.counts = map[string]*gatheredCount{}
		g.places = share.NewPool("", maxGathered)
	}
	project := share.WithParty(context.Background(), share.Party{Name: policy.ProjectName(key.repository)})
	if _, ok := g.places.TryAcquire(project, 1); ok {
		g.counts[string(joined)] = &gatheredCount{count, slices.Clone(accounts)}
	}
}

// take returns the pulls in batches of about pullBatchBytes, and forgets them. They are in the order of their tags' records, so that a command
// rewrites fewer pages.
func (g *gatheredPulls) take() iter.Seq[[]*proto.PullCount] {
	g.mu.Lock()
	counts := g.counts
	g.counts = nil
	g.mu.Unlock()
	return func(yield func([]*proto.PullCount) bool) {
		var batch []*proto.PullCount
		size := 0
		for i, joined := range slices.Sorted(maps.Keys(counts)) {
			parts := strings.Split(joined, "\x00")
			gathered := counts[joined]
			batch = append(batch, &proto.PullCount{Repository: parts[0], Tag: parts[1], Digest: parts[2], Count: gathered.count, Accounts: gathered.accounts})
			if size += pb.Size(batch[len(batch)-1]); size < pullBatchBytes && i < len(counts)-1 {
				continue
			}
			if !yield(batch) {
				return
			}
			batch, size = nil, 0
		}
	}
}

// CountPull notes in memory that a manifest was pulled, by a tag or, if that is empty, by its digest.
func (s *Store) CountPull(account, repository, tag, digest string) {
	s.gather(account, pullKey{repository, tag, digest}, 1)
}

// NoteUse is CountPull for a client that only checks the copy that it has: it renews the time of the last pull, and counts none.
func (s *Store) NoteUse(account, repository, tag, digest string) {
	s.gather(account, pullKey{repository, tag, digest}, 0)
}

// Uncounted reports whether the settings leave out an account's pulls.
func (s *Store) Uncounted(account string) bool {
	return slices.Contains(s.LocalSettings().GetUncountedAccounts(), account)
}

func (s *Store) gather(account string, key pullKey, count uint32) {
	if !s.Uncounted(account) {
		s.pulls.add(key, count, brief.Cut(strings.ToValidUTF8(account, "?"), nameBytes))
	}
}

// FlushPulls puts what this node has gathered on record. What fails is kept for the next call. Errors: ErrUnavailable,
// ErrOutcomeUnknown.
func (s *Store) FlushPulls(ctx context.Context) (err error) {
	for pulls := range s.pulls.take() {
		if err == nil {
			pulls, err = s.recordPulls(ctx, pulls)
		}
		for _, pull := range pulls {
			s.pulls.add(pullKey{pull.GetRepository(), pull.GetTag(), pull.GetDigest()}, pull.GetCount(), pull.GetAccounts()...)
		}
	}
	return err
}

// recordPulls puts a batch on record, and returns what is left of it after an error.
func (s *Store) recordPulls(ctx context.Context, pulls []*proto.PullCount) (left []*proto.PullCount, err error) {
	if !s.forwardsUse() {
		left, err = s.proposePulls(ctx, pulls)
	} else if err = s.forwardUse(ctx, &proto.SiteUse{PullsWithAccounts: pulls}); err != nil {
		left = pulls
	}
	if errors.Is(err, ErrOutcomeUnknown) {
		for _, pull := range left {
			pull.Count = 0 // Retention needs the time, and nothing may count twice.
		}
	}
	return left, err
}

func (s *Store) proposePulls(ctx context.Context, pulls []*proto.PullCount) (left []*proto.PullCount, _ error) {
	for len(pulls) > 0 {
		result, err := s.propose(ctx, &proto.Command{Body: &proto.Command_CountPulls{CountPulls: &proto.CountPulls{Pulls: pulls}}})
		if err != nil {
			return pulls, fmt.Errorf("record pulls: %w", err)
		}
		pulls = pulls[result.GetHandled():]
	}
	return nil, nil
}

func (c *commandTx) countPulls(command *proto.CountPulls) error {
	for i, pull := range command.GetPulls() {
		if c.isOverBudget(i) {
			break
		}
		if err := c.countPull(pull); err != nil {
			return err
		}
		c.result.Handled++
	}
	return nil
}

func (c *commandTx) countPull(pull *proto.PullCount) error {
	repository, tag, count := pull.GetRepository(), pull.GetTag(), int64(pull.GetCount())
	if live, err := c.Has(bucketManifestAges, keyOf(repository, pull.GetDigest())); err != nil || !live {
		return err
	}
	pulls, err := c.countRequests(repository, pull.GetDigest(), count, 0, tag == "", pull.GetAccounts()...)
	var indexes []string
	if err == nil && tag == "" {
		indexes, err = c.indexesOf(repository, pull.GetDigest())
	}
	for _, index := range indexes {
		added, indexErr := c.countRequests(repository, index, 0, count, false)
		pulls, err = min(pulls, added), errors.Join(err, indexErr)
	}
	if err != nil {
		return err
	}
	c.grow(repository, growth{pulls: pulls})
	if tagged, err := c.Has(bucketTags, keyOf(repository, tag)); err != nil || !tagged {
		return err
	}
	return c.editActivity(repository, tag, func(a *proto.Activity) {
		a.Pulls += uint64(count)
		c.notePull(a)
	})
}

// countRequests counts requests for a manifest or for its parts, and returns how many pulls that adds. A client that fetches
// an index and a part has pulled once, whichever nodes it asked and whichever of them tells first.
func (c *commandTx) countRequests(repository, digest string, own, ofParts int64, byDigest bool, accounts ...string) (added int64, err error) {
	err = c.editActivity(repository, digest, func(a *proto.Activity) {
		ahead := a.GetAheadOfParts()
		added = max(ahead+own, ofParts) - max(ahead, 0)
		a.Pulls, a.AheadOfParts = a.GetPulls()+uint64(added), ahead+own-ofParts
		for _, account := range accounts {
			notePuller(a, account, c.now)
		}
		if c.notePull(a); byDigest {
			a.PulledByDigestUnixMs = c.now
		}
	})
	return added, errors.Join(err, c.touchManifest(repository, digest))
}

func (c *commandTx) notePull(a *proto.Activity) {
	a.PulledUnixMs, a.PulledLogIndex = c.now, c.At.LogIndex
}

// indexesOf returns at most creditedIndexes image indexes that list a manifest, or an index that does.
func (v view) indexesOf(repository, digest string) ([]string, error) {
	return v.indexesAbove(repository, digest, creditedIndexes, bucketManifestParents)
}
