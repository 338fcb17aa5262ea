package metadata

import (
	"context"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// A layer counts for a quota from its push on, so a push that fails or is refused holds space until the grace is over. Such layers
// are found among the unreferenced links of the whole cluster, which are those of one grace.

// unfinishedLevel is the level from which such layers are dropped before a quota refuses a push.
const unfinishedLevel = 3

func init() {
	declareCommand((*commandTx).dropUnfinished, commandKind{changesImages: true, level: unfinishedLevel, deletesInBulk: true})
}

func (c *commandTx) dropUnfinished(command *proto.DropUnfinished) error {
	repository := command.GetRepository()
	for _, digest := range command.GetDigests() {
		var link proto.Link
		_, err := c.Record(bucketLinks, keyOf(repository, digest), &link)
		if err == nil && link.GetUnreferencedUnixMs() != 0 && lastConfirmed(&link, false) < command.GetSpareFromUnixMs() {
			c.result.Expired++
			err = c.collectLink(repository, digest, &link, c.now)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// inScope reports whether a scope has a repository.
func inScope(scope policy.Scope, repository string) bool {
	return strings.HasPrefix(repository+"/\x00", claimPath(scope))
}

// eachUnfinished visits the links in a scope that count for its usage although no manifest refers to them.
func (s *Store) eachUnfinished(ctx context.Context, scope policy.Scope, visit func(v view, repository, blob string) error) error {
	return s.eachRecord(ctx, bucketUnreferencedLinks, nil, func(v view, key string, _ []byte) error {
		_, id, err := splitTimeKey([]byte(key))
		repository, blob := splitRepositoryKey(id)
		if err != nil || !inScope(scope, repository) {
			return err
		}
		if counts, err := v.Has(bucketBlobClaims, claimKey(blob, repository, "")); err != nil || !counts {
			return err
		}
		return visit(v, repository, blob)
	})
}

// dropAbandoned drops the layers of a scope's unfinished pushes that nobody has relied on for an hour.
func (s *Store) dropAbandoned(ctx context.Context, scope string) error {
	from, err := s.spareFrom(DefaultSpare)
	if err != nil {
		return nil // The clocks are not known yet, so no layer is known to be that old.
	}
	abandoned := map[string][]string{}
	err = s.eachUnfinished(ctx, scopeOf(scope), func(v view, repository, blob string) error {
		_, spared, err := v.sparedLink(repository, blob, from)
		if err == nil && !spared {
			abandoned[repository] = append(abandoned[repository], blob)
		}
		return err
	})
	for repository, blobs := range abandoned {
		for some := range slices.Chunk(blobs, collectNowLooks) {
			if err == nil {
				drop := &proto.DropUnfinished{Repository: repository, Digests: some, SpareFromUnixMs: from}
				err = s.submit(ctx, drop)
			}
		}
	}
	return err
}

// UnfinishedBytes returns how much of the usage of a scope, and of each scope below it, is held only by pushes that have no
// manifest yet. Scopes without such layers are left out. It reads this node's state.
func (s *Store) UnfinishedBytes(ctx context.Context, scope string) (map[string]uint64, error) {
	type counted struct {
		scope policy.Scope
		blob  string
	}
	held, seen := map[string]uint64{}, map[counted]bool{}
	top := scopeOf(scope)
	return held, s.eachUnfinished(ctx, top, func(v view, repository, blob string) error {
		_, size, err := v.garbageBlob(blob)
		if err != nil {
			return err
		}
		above := scopesOf(repository)
		for _, in := range above[slices.Index(above, top):] {
			if seen[counted{in, blob}] {
				continue
			}
			seen[counted{in, blob}] = true
			if needed, err := v.isNeededIn(in, blob); err != nil {
				return err
			} else if !needed {
				held[in.String()] += size
			}
		}
		return nil
	})
}

// isNeededIn reports whether a manifest in a scope, or in its history, refers to a blob.
func (v view) isNeededIn(scope policy.Scope, blob string) (needed bool, err error) {
	path := claimPath(scope)
	if needed, err = v.HasPrefix(bucketBlobClaims, keyOf(blob, historyClaim+path)); err != nil || needed {
		return needed, err
	}
	err = v.Scan(bucketBlobClaims, span{Prefix: keyOf(blob, liveClaim+path)}, func(rest, _ []byte) (err error) {
		repository := strings.TrimSuffix(path+string(rest), "/\x00")
		if needed, err = v.HasPrefix(bucketBlobReferences, keyOf(repository, blob, "")); err == nil && needed {
			return errStop
		}
		return err
	})
	return needed, err
}
