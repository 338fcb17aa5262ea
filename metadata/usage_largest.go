package metadata

import (
	"context"
	"slices"
	"sort"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/proto"
)

// maxCompared bounds the counters that LargestBelow reads. A repository has two, and a prefix one.
const maxCompared = 40_000

// LargestBelow returns the largest of the rows of UsageBelow that shows accepts, the largest first. complete is false if there are
// more rows than it compares. Errors: ErrLevel, ErrCounting, ErrUnavailable.
func (s *Store) LargestBelow(ctx context.Context, scope string, limit int, shows func(scope string) bool) (rows []ScopeUsage, complete bool, err error) {
	err = s.readNamed(ctx, onceCounted(func(v view) error {
		rows, complete, err = v.largestBelow(scopeOf(scope).Name, pageLimit(limit), shows)
		return err
	}))
	return rows, complete, err
}

func (v view) largestBelow(prefix string, limit int, shows func(string) bool) (rows []ScopeUsage, complete bool, err error) {
	looks, usage := 0, &proto.Usage{}
	err = v.Scan(bucketUsage, span{Prefix: usagePrefix(prefix)}, func(name, value []byte) error {
		if looks++; looks > maxCompared {
			return errStop
		}
		if err := state.Decode(bucketUsage, name, value, usage); err != nil {
			return err
		}
		at := sort.Search(len(rows), func(i int) bool { return rows[i].GetBytes() < usage.GetBytes() })
		if at == limit || !shows(string(name)) {
			return nil
		}
		if below := scopeOf(string(name)); below.Tree {
			if branches, err := v.HasPrefix(bucketUsage, usagePrefix(below.Name)); err != nil || !branches {
				return err
			}
		}
		rows = slices.Insert(rows, at, ScopeUsage{string(name), usage})
		rows, usage = rows[:min(len(rows), limit)], &proto.Usage{}
		return nil
	})
	return rows, looks <= maxCompared, err
}
