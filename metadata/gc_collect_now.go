package metadata

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// DefaultSpare is how long after its push, mount or HEAD CollectNow should spare a blob, so that pushes go on.
const DefaultSpare = time.Hour

// collectNowLooks bounds the links, and the blobs, that one command looks at.
const collectNowLooks = 500

func init() {
	declareCommand((*commandTx).collectNow, commandKind{level: historyLevel, deletesInBulk: true, atStandby: true})
}

func (c *commandTx) collectNow(command *proto.CollectNow) error {
	keys, more, err := c.Suffixes(bucketUnreferencedLinks, span{After: command.GetAfter()}, collectNowLooks)
	if err != nil {
		return err
	}
	collects, err := c.collectsImages()
	if err != nil {
		return err
	}
	c.result.Next = command.GetAfter()
	for _, key := range keys {
		c.result.Next = []byte(key)
		_, id, err := splitTimeKey(c.result.GetNext())
		if err != nil {
			return err
		}
		repository, digest := splitRepositoryKey(id)
		link, spared, err := c.sparedLink(repository, digest, command.GetSpareFromUnixMs())
		if err == nil && !spared && collects {
			err = c.collectLink(repository, digest, link, c.now)
		}
		if err != nil {
			return err
		}
	}
	dropped, collected := len(c.dropped), len(c.collected)
	blobs, err := c.expireBlobs(math.MaxInt64, collectNowLooks)
	for i := dropped; i < len(c.dropped); i++ {
		c.dropped[i].Unread = true
	}
	for _, difference := range c.usage {
		c.result.ShardBytes += uint64(-difference.bytes)
	}
	c.result.Expired, c.result.Bytes, c.result.Unfinished = uint32(blobs), blobBytes(c.collected[collected:]), more || blobs > 0
	return err
}

// sparedLink returns an unreferenced link, and whether a client has relied on it since a time.
func (v view) sparedLink(repository, digest string, from int64) (link *proto.Link, spared bool, err error) {
	link = &proto.Link{}
	if err := v.MustRecord(bucketLinks, keyOf(repository, digest), link); err != nil {
		return nil, false, err
	}
	upgraded, err := v.countingSince() // Before that, only the grace was renewed.
	return link, max(lastConfirmed(link, false), min(link.GetUnreferencedUnixMs(), upgraded)) >= from, err
}

// Collected is what CollectNow has freed.
type Collected struct {
	Blobs int
	// Bytes are the blobs' sizes, ShardBytes those of their shards with parity.
	Bytes, ShardBytes uint64
	// SparedBytes is what it would have freed as well, but for recent pushes.
	SparedBytes uint64
	// PushingBytes is the part of that which still waits for its first manifest, and is likely to stay.
	PushingBytes uint64
}

// spareFrom returns the time from which confirmations count. A HEAD may be confirmEvery later than its record.
func (s *Store) spareFrom(spare time.Duration) (int64, error) {
	if spare <= 0 {
		return s.heldFrom(), nil
	}
	now, known := s.cfg.Passed()
	if !known {
		return 0, fmt.Errorf("%w: too few nodes have told their time to know which blobs are recent", ErrUnavailable)
	}
	return min(s.Cutoff(now, spare+min(spare, confirmEvery)).UnixMilli(), s.heldFrom()), nil
}

// CollectNow drops the blobs that neither a manifest nor history refers to, without their grace, and has their shards deleted
// at once. It spares those that were pushed, mounted or asked for by RetainBlob within spare. Errors:
// ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) CollectNow(ctx context.Context, spare time.Duration) (done Collected, err error) {
	from, err := s.spareFrom(spare)
	if err != nil {
		return done, err
	}
	s.machine.collected.take() // Other nodes log what they asked for.
	for result := (&proto.Result{Unfinished: true}); result.GetUnfinished(); {
		command := &proto.CollectNow{SpareFromUnixMs: from, After: result.GetNext()}
		if result, err = s.propose(ctx, &proto.Command{Body: &proto.Command_CollectNow{CollectNow: command}}); err != nil {
			return done, err
		}
		done.Blobs += int(result.GetExpired())
		done.Bytes += result.GetBytes()
		done.ShardBytes += result.GetShardBytes()
	}
	s.logCollected(ctx)
	done.SparedBytes, done.PushingBytes, err = s.unreferencedBytes(ctx, math.MaxInt64)
	return done, err
}

// FreedNow returns the Bytes that CollectNow would free. Error: ErrUnavailable.
func (s *Store) FreedNow(ctx context.Context, spare time.Duration) (freed uint64, err error) {
	from, err := s.spareFrom(spare)
	if err != nil {
		return 0, err
	}
	freed, _, err = s.unreferencedBytes(ctx, from)
	return freed, err
}

// unreferencedBytes adds up the blobs that nothing refers to and nobody has relied on since a time, and those of them that no
// manifest has referred to yet.
func (s *Store) unreferencedBytes(ctx context.Context, from int64) (freed, pushing uint64, err error) {
	unused := map[string]bool{}
	going := map[string]uint64{} // links, by blob
	count := func(v view, _ int64, digest string) error {
		var record proto.BlobRecord
		err := v.MustRecord(bucketBlobs, keyOf(digest), &record)
		if record.GetReferences() == going[digest] {
			freed += record.GetSize()
			if unused[digest] {
				pushing += record.GetSize()
			}
			delete(going, digest)
			delete(unused, digest)
		}
		return err
	}
	if err := s.eachByTime(ctx, bucketUnreferenced, "", count); err != nil {
		return 0, 0, err
	}
	err = s.eachByTime(ctx, bucketUnreferencedLinks, "", func(v view, since int64, key string) error {
		repository, digest := splitRepositoryKey(key)
		link, spared, err := v.sparedLink(repository, digest, from)
		if err != nil || spared {
			return err
		}
		going[digest]++
		unused[digest] = unused[digest] || !link.GetUsed()
		return count(v, since, digest)
	})
	return freed, pushing, err
}
