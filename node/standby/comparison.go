package standby

import (
	"context"
	"slices"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// comparison walks through the records of both sites. A resync makes up for a feed that does not reach back. A check runs beside
// the feed, and expects no difference.
type comparison struct {
	resync bool
	steps  []step
	// after is the last key that was compared in the first step.
	after       []byte
	differences uint64
}

type step struct {
	metadata.FollowedKind
	onlyRemovals bool
}

func newCheck() *comparison {
	c := &comparison{}
	for _, kind := range metadata.FollowedKinds() {
		c.steps = append(c.steps, step{FollowedKind: kind})
	}
	return c
}

// newResync first removes what clients can read: the primary may have deleted a private image, and then opened its project.
func newResync() *comparison {
	c := newCheck()
	c.resync = true
	for _, kind := range metadata.FollowedKinds() {
		if kind.Served {
			c.steps = slices.Insert(c.steps, 0, step{kind, true})
		}
	}
	return c
}

func (c *comparison) isResync() bool { return c != nil && c.resync }

func (c *comparison) hasSteps() bool { return c != nil && len(c.steps) > 0 }

// holdsFeed is true until a resync knows all rules that differ. They then arrive in one answer with the feed, ahead of all content.
func (c *comparison) holdsFeed() bool {
	return c.isResync() && c.hasSteps() && (c.steps[0].onlyRemovals || c.steps[0].Rule)
}

// compare removes the content that the primary lacks in the listed ranges, and notes which records to ask for.
func (f *follower) compare(ctx context.Context, answer *proto.RecordsAnswer) error {
	c, current := f.comparison, f.comparison.steps[0]
	var gone []*proto.FollowedKey
	for _, listing := range answer.GetListings() {
		lacking, extra, err := f.Store.LocalDifference(current.Name, listing)
		if err != nil {
			return err
		}
		for _, key := range lacking {
			if values := f.waiting[keyOf(key)]; c.resync && len(values) > 0 { // The feed has brought it, but an earlier value is missing too.
				values[0].since = f.complete()
			}
		}
		lacking = slices.DeleteFunc(lacking, func(key *proto.FollowedKey) bool { return current.onlyRemovals || f.waiting[keyOf(key)] != nil })
		if !c.resync && !current.Drifts && answer.GetContentIndex() == answer.GetLogIndex() {
			f.noteDifferences(slices.Concat(lacking, extra))
		}
		f.wanted = append(f.wanted, lacking...)
		if current.Rule {
			f.wanted = append(f.wanted, extra...)
			continue
		}
		gone = append(gone, extra...)
	}
	removals, err := f.removalsOf(ctx, current.Name, gone)
	if err != nil {
		return err
	}
	if c.after = answer.GetComparedTo(); len(c.after) == 0 {
		c.steps = c.steps[1:]
	}
	return f.restrict(ctx, removals)
}

// removalsOf has history keep the manifests that a new primary may never have had.
func (f *follower) removalsOf(ctx context.Context, kind string, keys []*proto.FollowedKey) (removals []*proto.FollowedRecord, err error) {
	var stranded []*proto.StrandedRecord
	if f.progress.GetCompleteIndex() == 0 && !f.site.GetYielded() && (kind == kindManifests || kind == kindHistory) {
		stranded, err = f.strandedAmong(ctx, f.primary, keys)
	}
	kept := map[recordKey]bool{}
	for _, record := range stranded {
		kept[keyOf(record.GetKey())] = true
	}
	for _, key := range keys {
		removals = append(removals, &proto.FollowedRecord{Key: key, Removed: true, Stranded: kept[keyOf(key)]})
	}
	return removals, err
}

// loggedDifferences bounds the lines of one comparison.
const loggedDifferences = 100

func (f *follower) noteDifferences(keys []*proto.FollowedKey) {
	for _, key := range keys {
		if f.comparison.differences++; f.comparison.differences <= loggedDifferences {
			f.Log.Warn().Str("kind", key.GetKind()).Bytes("key", key.GetKey()).Msg("a record differs from the primary's")
		}
	}
}

// nextRanges describes the next records. A search for removals ends with this site's last record.
func (f *follower) nextRanges() (*proto.RangeHashes, error) {
	c := f.comparison
	for {
		next, err := f.Store.LocalRangeHashes(c.steps[0].Name, c.after)
		if err != nil || !c.steps[0].onlyRemovals || len(next.GetRanges()) > 1 {
			return next, err
		}
		c.steps, c.after = c.steps[1:], nil
	}
}
