package metadata

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/proto"
)

// A cluster that serves applies a checkpoint twice a minute. So a long step of the state's clock is an outage: the cluster was
// switched off, had no quorum, or its clocks have jumped. Whatever deletes by age leaves outages out.
//
// Below outagesLevel each node notes them for itself, outside the state hash. Once the level has begun, the leader's next
// checkpoint makes its notes part of the state.

const (
	// outagesLevel is the level from which outages are replicated, and records are redated (clock_redate.go).
	outagesLevel = 4
	// outageGap is the longest step of the state's clock that counts as served.
	outageGap = 2 * time.Minute
	// maxOutages bounds the record. Beyond it the oldest become one, which only keeps things for longer.
	maxOutages = 1024
)

// keyOutages is also the key of a node's own notes in state.LocalBucket.
var keyOutages = declareKey(state.KeyOutages, outagesLevel, &proto.Outages{}, restoredKeys, NotDumped)

// Outages are the times in which the cluster did not serve, oldest first. They don't overlap.
type Outages []*proto.Outage

// Cutoff returns the time since which the cluster has served for an age. What is dated earlier has that age.
func (o Outages) Cutoff(now time.Time, age time.Duration) time.Time {
	cutoff := now.Add(-age)
	for _, outage := range slices.Backward(o) {
		until := min(outage.GetUntilUnixMs(), now.UnixMilli())
		if until <= cutoff.UnixMilli() {
			break
		}
		cutoff = addMS(cutoff, -max(0, until-outage.GetFromUnixMs()))
	}
	return cutoff
}

// Due is the inverse of Cutoff: it returns when something that is dated since reaches an age.
func (o Outages) Due(since time.Time, age time.Duration) time.Time {
	due := since.Add(age)
	first, _ := slices.BinarySearchFunc(o, since.UnixMilli(), func(outage *proto.Outage, unixMS int64) int {
		return cmp.Compare(outage.GetUntilUnixMs(), unixMS)
	})
	for _, outage := range o[first:] {
		from := max(outage.GetFromUnixMs(), since.UnixMilli())
		if from >= due.UnixMilli() {
			break
		}
		due = addMS(due, outage.GetUntilUnixMs()-from)
	}
	return due
}

// addMS also works for more than the 292 years of a time.Duration.
func addMS(t time.Time, ms int64) time.Time { return time.UnixMilli(t.UnixMilli() + ms) }

// mergeOutages returns the union of some lists, as far as it lies before a time.
func mergeOutages(end int64, lists ...Outages) (merged Outages) {
	all := slices.Concat(lists...)
	slices.SortFunc(all, func(a, b *proto.Outage) int { return cmp.Compare(a.GetFromUnixMs(), b.GetFromUnixMs()) })
	for _, outage := range all {
		from := max(outage.GetFromUnixMs(), 0)
		until := min(outage.GetUntilUnixMs(), end)
		switch last := len(merged) - 1; {
		case from >= until:
		case last >= 0 && from <= merged[last].GetUntilUnixMs():
			merged[last].UntilUnixMs = max(until, merged[last].GetUntilUnixMs())
		default:
			merged = append(merged, &proto.Outage{FromUnixMs: from, UntilUnixMs: until})
		}
	}
	if excess := len(merged) - maxOutages; excess > 0 {
		merged[excess].FromUnixMs = merged[0].GetFromUnixMs()
		merged = merged[excess:]
	}
	return merged
}

// outageBetween returns the outage that a step of the state's clock stands for, if any.
func outageBetween(from, until int64) Outages {
	if from == 0 || until-from <= outageGap.Milliseconds() {
		return nil
	}
	return Outages{{FromUnixMs: from, UntilUnixMs: until}}
}

func (v view) outagesIn(b bucket) (Outages, error) {
	record, err := v.recordOrEmpty[*proto.Outages](b, []byte(keyOutages))
	return record.GetOutages(), err
}

// outages returns all that this node knows, including one that lasts until now because no command has ended it yet.
func (v view) outages(now int64) (Outages, error) {
	replicated, err := v.outagesIn(bucketCluster)
	noted, notedErr := v.outagesIn(state.LocalBucket)
	clock, clockErr := v.clock()
	return mergeOutages(max(now, clock), replicated, noted, outageBetween(clock, now)), errors.Join(err, notedErr, clockErr)
}

// noteClockStep records what a command has done to the state's clock. RollBack can't undo a node's own notes, so nothing after
// this may refuse the command.
func (c *commandTx) noteClockStep() error {
	outage := outageBetween(c.clockBefore, c.now)
	if outage == nil && c.now >= c.clockBefore {
		return nil
	}
	return c.addOutages(outage)
}

// addOutages adds to the record, and cuts it off at the state's clock.
func (c *commandTx) addOutages(more Outages) error {
	b := bucketCluster
	if c.level < outagesLevel {
		b = state.LocalBucket
	}
	known, err := c.outagesIn(b)
	if err != nil {
		return err
	}
	value, err := encode(&proto.Outages{Outages: mergeOutages(c.now, known, more)})
	if err != nil {
		return err
	}
	if b == state.LocalBucket {
		return c.PutLocal(keyOutages, value)
	}
	return c.PutValue(b, []byte(keyOutages), value)
}

// adoptOutages replaces this node's own notes with the leader's.
func (c *commandTx) adoptOutages(noted Outages) error {
	if len(noted) == 0 {
		return nil
	}
	if err := c.addOutages(noted); err != nil {
		return err
	}
	return c.RemoveLocal(keyOutages)
}

// importOutages adds those of a backup.
func (c *commandTx) importOutages(outages Outages) error {
	if len(outages) == 0 {
		return nil
	}
	return c.addOutages(outages)
}

// ExportOutages sends the archive's outages. The last one begins with the backup, and ends when it is imported.
func (a *Archive) ExportOutages(send func(*proto.Import) error) error {
	outages, err := a.Store.readLocal(func(v view) (Outages, error) { return v.outages(math.MaxInt64) })
	if err != nil {
		return err
	}
	return send(&proto.Import{Outages: outages})
}

// LocalOutages returns the outages up to now, without asking other nodes. If the state can't be read, all time is an outage, so
// nothing has any age.
func (s *Store) LocalOutages(now time.Time) Outages {
	outages, err := s.readLocal(func(v view) (Outages, error) { return s.outages(v, now) })
	if err != nil {
		return Outages{{UntilUnixMs: now.UnixMilli()}}
	}
	return outages
}

func (s *Store) outages(v view, now time.Time) (Outages, error) {
	if !s.cfg.KeepsTime {
		return nil, nil
	}
	return v.outages(now.UnixMilli())
}

// Cutoff is Outages.Cutoff with LocalOutages.
func (s *Store) Cutoff(now time.Time, age time.Duration) time.Time {
	return s.LocalOutages(now).Cutoff(now, age)
}
