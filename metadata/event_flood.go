package metadata

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/proto"
)

// A full record of changes drops the oldest, whoever made them. So that one project can't cause that, the leader evicts the oldest
// changes of the project that has lately made most, shortly before the record is full. It counts only then, so pushes pay nothing.

// floodBounds are numbers of changes. Above from, the record is brought down to to. A project keeps its newest kept.
type floodBounds struct{ from, to, kept int }

var usualFloodBounds = floodBounds{from: maxChanges / 100 * 90, to: maxChanges / 100 * 85, kept: maxChanges / 10}

// floodInterval is the time between two looks at the size of the record.
const floodInterval = time.Second

var (
	// bucketEvictedChanges has a record under evictedOfAll, and under evictedKey for each project that has lost changes.
	bucketEvictedChanges = declareBucket("evicted-changes", sharesLevel, &proto.EvictedChange{}, leftOut(ofIndexes), NotDumped)
	// keyChangesGone counts all changes that are off the record. It exists from the first eviction on, when serials begin to have gaps.
	keyChangesGone = declareRawKey("changes-gone", sharesLevel, leftOut(ofIndexes))
	evictedOfAll   = []byte("*")
)

func evictedKey(project string) []byte { return []byte("/" + project) }

func init() {
	declareCommand((*commandTx).evictChanges, commandKind{level: sharesLevel, deletesInBulk: true, atStandby: true})
}

// evictChanges passes over places that it can't evict, so a new leader may repeat it.
func (c *commandTx) evictChanges(command *proto.EvictChanges) error {
	if len(command.GetPlaces()) > runChanges || !slices.IsSortedFunc(command.GetPlaces(), bytes.Compare) {
		return invalid("an eviction names at most %d changes, oldest first", runChanges)
	}
	last, lastErr := c.lastSerial()
	gone, goneErr := c.changesGone()
	if err := errors.Join(lastErr, goneErr); err != nil {
		return err
	}
	var evicted [][]byte
	var newest *proto.EvictedChange
	for _, place := range command.GetPlaces() {
		change, err := c.view.findRecord[*proto.Change](bucketChanges, place)
		if err != nil {
			return err
		}
		if change == nil || projectOf(change) != command.GetProject() || change.GetSerial()+runChanges > last { // The open run stays whole.
			continue
		}
		if err := c.Remove(bucketChanges, place); err != nil {
			return err
		}
		evicted = append(evicted, place)
		newest = &proto.EvictedChange{Place: place, Serial: change.GetSerial(), TimeUnixMs: change.GetTimeUnixMs()}
	}
	if newest == nil {
		return nil
	}
	return errors.Join(
		c.PutValue(bucketCluster, []byte(keyChangesGone), binary.BigEndian.AppendUint64(nil, gone+uint64(len(evicted)))),
		c.noteEvicted(evictedKey(command.GetProject()), newest),
		c.noteEvicted(evictedOfAll, newest),
		c.dropFromRuns(evicted),
		c.recordChange(&proto.Change{
			Action: proto.ChangeAction_CHANGE_ACTION_COLLECTED, Project: command.GetProject(), EvictedUntilUnixMs: newest.GetTimeUnixMs(),
			Subject: fmt.Sprintf("%d old changes of %s", len(evicted), cmp.Or(command.GetProject(), "the cluster")),
		}),
	)
}

// adoptEviction learns from a change of a backup or a primary that the history of a project's tags is incomplete.
func (c *commandTx) adoptEviction(change *proto.Change) error {
	if change.GetEvictedUntilUnixMs() == 0 || !change.GetImported() {
		return nil
	}
	key := evictedKey(change.GetProject())
	evicted, err := c.view.recordOrEmpty[*proto.EvictedChange](bucketEvictedChanges, key)
	if err != nil {
		return err
	}
	evicted.TimeUnixMs = max(evicted.GetTimeUnixMs(), change.GetEvictedUntilUnixMs())
	return c.put(bucketEvictedChanges, key, evicted)
}

func (c *commandTx) noteEvicted(key []byte, change *proto.EvictedChange) error {
	before, err := c.lastEvicted(key)
	if err != nil || before.GetSerial() > change.GetSerial() {
		return err
	}
	next := &proto.EvictedChange{Place: change.GetPlace(), Serial: change.GetSerial(), TimeUnixMs: max(change.GetTimeUnixMs(), before.GetTimeUnixMs())}
	return c.put(bucketEvictedChanges, key, next)
}

// lastEvicted returns nil if no change was evicted under a key.
func (v view) lastEvicted(key []byte) (*proto.EvictedChange, error) {
	if level, err := v.Level(); err != nil || level < sharesLevel {
		return nil, err
	}
	return v.findRecord[*proto.EvictedChange](bucketEvictedChanges, key)
}

// changesGone returns how many changes are no longer on record.
func (v view) changesGone() (uint64, error) {
	gone, err := v.Number(bucketCluster, keyChangesGone)
	if err != nil || gone > 0 {
		return gone, err
	}
	first, err := v.oldestChange()
	if err != nil || first != nil {
		return first.GetSerial() - 1, err
	}
	return v.lastSerial()
}

// oldestChange returns nil if none is on record.
func (v view) oldestChange() (oldest *proto.Change, err error) {
	err = v.scanRecords(bucketChanges, span{}, func(_ []byte, change *proto.Change) error {
		oldest = change
		return errStop
	})
	return oldest, err
}

// EvictFloods keeps room in the record of changes until ctx ends. The leader calls it.
func (s *Store) EvictFloods(ctx context.Context) {
	bounds := usualFloodBounds
	var nextSerial uint64
	for loop.Poll(ctx, floodInterval) == nil {
		count, _, countErr := s.ChangesOnRecord()
		feed, feedErr := s.FeedBounds()
		if cmp.Or(countErr, feedErr) != nil || count <= uint64(bounds.from) || feed.LastSerial < nextSerial {
			continue
		}
		evicted, err := s.evictFlood(ctx, bounds)
		s.logDuty("evict the changes of the busiest project", evicted, err)
		if err == nil { // Counting reads all changes, so it waits for many new ones.
			nextSerial = feed.LastSerial + uint64(bounds.from-bounds.to)/2
		}
	}
}

func (s *Store) evictFlood(ctx context.Context, bounds floodBounds) (evicted int, err error) {
	feed, err := s.FeedBounds()
	if err != nil {
		return 0, err
	}
	excess := -bounds.to
	recent := map[string]int{}
	places := map[string][]ChangePlace{}
	err = s.eachRecord(ctx, bucketChanges, nil, func(_ view, key string, value []byte) error {
		change, err := recordedChange([]byte(key), value)
		project := projectOf(change.Change)
		places[project] = append(places[project], change.Place)
		excess++
		if change.GetSerial()+uint64(bounds.kept) > feed.LastSerial {
			recent[project]++
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	busiestFirst := slices.SortedFunc(maps.Keys(places), func(a, b string) int { return cmp.Compare(recent[b], recent[a]) })
	for _, project := range busiestFirst {
		count := max(0, min(excess-evicted, len(places[project])-bounds.kept))
		for _, command := range evictionsOf(project, places[project][:count]) {
			if err := s.submit(ctx, command); err != nil {
				return evicted, err
			}
			evicted += len(command.GetPlaces())
		}
	}
	return evicted, nil
}

func evictionsOf(project string, places []ChangePlace) (commands []*proto.EvictChanges) {
	for some := range slices.Chunk(places, runChanges) {
		command := &proto.EvictChanges{Project: project}
		for _, place := range some {
			command.Places = append(command.Places, place.key())
		}
		commands = append(commands, command)
	}
	return commands
}
