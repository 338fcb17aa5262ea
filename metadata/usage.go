package metadata

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Usage is counted for each scope: a repository, each prefix of its path, and the cluster. A command adds up its growth,
// which is checked against the quotas and saved when it ends.

// ErrCounting says that the cluster has just been upgraded, and is still counting what it had before.
var ErrCounting = errors.New("images from before the upgrade are still being counted: try again in a minute")

// everything is the scope of all repositories.
var everything = policy.Scope{Tree: true}

// scopesOf returns the scopes that a repository is in, the widest first.
func scopesOf(repository string) []policy.Scope {
	scopes := append(make([]policy.Scope, 0, 5), everything)
	for i := 1; i < len(repository); i++ {
		if repository[i] == '/' {
			scopes = append(scopes, policy.Scope{Name: repository[:i], Tree: true})
		}
	}
	return append(scopes, policy.Scope{Name: repository, Tree: true}, policy.Scope{Name: repository})
}

// scopeOf undoes policy.Scope.String. Text that is no scope names one that has nothing.
func scopeOf(text string) policy.Scope {
	if text == everything.String() {
		return everything
	}
	name, tree := strings.CutSuffix(text, "/**")
	return policy.Scope{Name: name, Tree: tree}
}

// usageKey sorts a scope among those with the same path above them.
func usageKey(scope policy.Scope) []byte {
	if scope == everything {
		return []byte("/")
	}
	return keyOf("/"+scope.Name[:max(0, strings.LastIndexByte(scope.Name, '/'))], scope.String())
}

func usagePrefix(above string) []byte { return keyOf("/"+above, "") }

// growth is a difference in the counters of proto.Usage.
type growth struct{ images, tags, bytes, own, history, pushes, pulls int64 }

func (c *commandTx) growScope(scope policy.Scope, by growth) {
	if c.growth == nil {
		c.growth = map[policy.Scope]growth{}
	}
	g := c.growth[scope]
	c.growth[scope] = growth{
		g.images + by.images, g.tags + by.tags, g.bytes + by.bytes, g.own + by.own, g.history + by.history, g.pushes + by.pushes, g.pulls + by.pulls,
	}
}

// grow adds to all scopes of a repository.
func (c *commandTx) grow(repository string, by growth) {
	for _, scope := range scopesOf(repository) {
		c.growScope(scope, by)
	}
}

// countTag counts a tag that comes (1) or goes (-1).
func (c *commandTx) countTag(repository, tag string, sign int64) error {
	counted, err := c.isBackfilled(keyTagUsage, keyOf(repository, tag))
	if counted && c.level >= historyLevel {
		c.grow(repository, growth{tags: sign})
	}
	return err
}

// countManifest is countTag for a manifest. Its blobs are counted by their claims.
func (c *commandTx) countManifest(repository string, manifest *proto.Manifest, sign int64) error {
	counted, err := c.isBackfilled(keyManifestUsage, keyOf(repository, manifest.GetDigest()))
	if counted && c.level >= historyLevel {
		size := sign * int64(manifest.GetSize())
		c.grow(repository, growth{images: sign, bytes: size, own: size})
	}
	return err
}

func (c *commandTx) countOldTag(repository, tag string) error {
	var old proto.Tag
	if err := c.MustRecord(bucketTags, keyOf(repository, tag), &old); err != nil {
		return err
	}
	c.grow(repository, growth{tags: 1})
	for _, scope := range scopesOf(repository) {
		usage, err := c.scopeUsage(scope)
		if err == nil && usage.GetPushedUnixMs() < old.GetUpdatedUnixMs() {
			usage.PushedUnixMs = old.GetUpdatedUnixMs()
			err = c.put(bucketUsage, usageKey(scope), usage)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *commandTx) countOldManifest(repository, digest string) error {
	var old proto.Manifest
	err := c.MustRecord(bucketManifests, keyOf(repository, digest), &old)
	c.grow(repository, growth{images: 1, bytes: int64(old.GetSize()), own: int64(old.GetSize())})
	return err
}

// saveGrowth adds the command's growth to the counters, or refuses the command for the narrowest quota that it exceeds.
func (c *commandTx) saveGrowth() error {
	if len(c.growth) == 0 {
		return nil
	}
	var curable error
	for _, scope := range slices.SortedFunc(maps.Keys(c.growth), narrowFirst) {
		if c.growth[scope] == (growth{}) {
			continue
		}
		usage, err := c.grownUsage(scope)
		if err == nil {
			err = c.noteDay(scope, usage)
		}
		if err == nil {
			err = c.checkTagLimit(scope, usage)
		}
		if err != nil {
			return err
		}
		if excess := c.excess(scope, usage); excess != nil {
			if !fitsWithoutHistory(excess) {
				return refuseQuota(excess) // before any history goes for the sake of another quota
			}
			curable = cmp.Or(curable, refuseQuota(excess))
		}
		if usage.GetBytes() == 0 && usage.GetImages() == 0 && usage.GetTags() == 0 {
			err = c.Remove(bucketUsage, usageKey(scope))
		} else {
			err = c.put(bucketUsage, usageKey(scope), usage)
		}
		if err == nil {
			err = c.relistUsage(scope, usage)
		}
		if err != nil {
			return err
		}
	}
	return curable
}

func narrowFirst(a, b policy.Scope) int {
	switch {
	case a.Name != b.Name || a.Tree == b.Tree:
		return strings.Compare(b.Name, a.Name)
	case a.Tree:
		return 1
	}
	return -1
}

// grownUsage returns a scope's usage with what the command has done so far.
func (c *commandTx) grownUsage(scope policy.Scope) (*proto.Usage, error) {
	u, err := c.scopeUsage(scope)
	g := c.growth[scope]
	add := func(counter *uint64, by int64) { *counter = uint64(max(0, int64(*counter)+by)) }
	add(&u.Images, g.images)
	add(&u.Tags, g.tags)
	add(&u.Bytes, g.bytes)
	add(&u.OwnBytes, g.own)
	add(&u.HistoryBytes, g.history)
	if add(&u.Pushes, g.pushes); g.pushes > 0 {
		u.PushedUnixMs = c.now
	}
	if add(&u.Pulls, g.pulls); g.pulls > 0 {
		u.PulledUnixMs = c.now
	}
	return u, err
}

func (v view) scopeUsage(scope policy.Scope) (*proto.Usage, error) {
	return v.recordOrEmpty[*proto.Usage](bucketUsage, usageKey(scope))
}

// onceCounted makes a read fail with ErrLevel or ErrCounting until the counters are complete.
func onceCounted(read func(view) error) func(view) error {
	return atLevel(historyLevel, func(v view) error {
		if pending, _, err := v.pendingBackfill(); err != nil || pending != nil && pending.level <= historyLevel {
			return cmp.Or(err, ErrCounting)
		}
		return read(v)
	})
}

// ScopeUsage is the usage of a scope: "name", "prefix/**" or "**".
type ScopeUsage struct {
	Scope string
	*proto.Usage
}

// Usage returns what a scope has; zeros for an unknown one. Errors: ErrLevel, ErrCounting, ErrUnavailable.
func (s *Store) Usage(ctx context.Context, scope string) (*proto.Usage, error) {
	if err := s.CatchUpForNames(ctx); err != nil {
		return nil, err
	}
	return s.LocalUsage(scope)
}

// LocalUsage is Usage from this node's state, without asking other nodes.
func (s *Store) LocalUsage(scope string) (usage *proto.Usage, err error) {
	err = s.machine.view(onceCounted(func(v view) error {
		usage, err = v.scopeUsage(scopeOf(scope))
		return err
	}))
	return usage, err
}

// UsageBelow returns at most limit repositories and prefixes that are one step below a prefix, after the given one in byte
// order, and whether there are more. Deleted repositories are listed while history keeps something of them. Errors:
// ErrLevel, ErrCounting, ErrUnavailable.
func (s *Store) UsageBelow(ctx context.Context, scope, after string, limit int) (rows []ScopeUsage, more bool, err error) {
	err = s.readNamed(ctx, onceCounted(func(v view) error {
		rows, more, err = v.usageBelow(scopeOf(scope), after, pageLimit(limit))
		return err
	}))
	return rows, more, err
}

func (v view) usageBelow(scope policy.Scope, after string, limit int) (rows []ScopeUsage, more bool, err error) {
	if !scope.Tree {
		return nil, false, nil
	}
	err = v.Scan(bucketUsage, span{Prefix: usagePrefix(scope.Name), After: []byte(after)}, func(name, value []byte) error {
		row := ScopeUsage{string(name), &proto.Usage{}}
		if below := scopeOf(row.Scope); below.Tree { // With nothing below, it would only repeat its repository.
			if branches, err := v.HasPrefix(bucketUsage, usagePrefix(below.Name)); err != nil || !branches {
				return err
			}
		}
		if more = len(rows) == limit; more {
			return errStop
		}
		rows = append(rows, row)
		return state.Decode(bucketUsage, name, value, row.Usage)
	})
	return rows, more, err
}
