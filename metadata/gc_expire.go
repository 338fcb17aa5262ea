package metadata

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// expireLimit is how many records of each kind one command drops.
const expireLimit = 200

// expireWork bounds the work of one command, in the units of commandTx.work. Other commands wait for it, for about 0.1 s.
// A record that was begun is finished, and at least one of each kind is dropped: an image index with everything that it
// lists, a blob with its extents.
const expireWork = 1 << 13

// releaseInterval is the time between two searches for shards of removed nodes, which can't be repaired before their
// records are released. releaseLimit is how many one command releases.
const (
	releaseInterval = time.Second
	releaseLimit    = 1000
)

// expireRounds bounds the commands of one interval, so that a large collection does not fill the log.
const expireRounds = 50

func init() {
	declareCommand((*commandTx).expire, commandKind{deletesManifests: true, deletesInBulk: true, atStandby: true})
}

// expire drops expired records, oldest first.
func (c *commandTx) expire(command *proto.Expire) error {
	if c.level >= outagesLevel && command.GetSessionsBeforeUnixMs() > c.now+outageGap.Milliseconds() {
		return nil // Its times are from before the clocks went back.
	}
	limit := int(command.GetLimit())
	linksBefore := command.GetBlobsBeforeUnixMs()
	if collects, err := c.collectsImages(); err != nil {
		return err
	} else if !collects {
		linksBefore = 0
		command.ManifestsBeforeUnixMs = 0
		command.HistoryBeforeUnixMs = 0
		command.DaysBeforeUnixMs = 0
	}
	if c.level >= clockLevel {
		if err := c.redate(limit); err != nil {
			return err
		}
	}
	steps := []func() (int, error){
		func() (int, error) { return c.expireUploads(uploadOpen, command.GetUploadsBeforeUnixMs(), limit) },
		func() (int, error) { return c.expireUploads(uploadFinished, command.GetFinishedBeforeUnixMs(), limit) },
		func() (int, error) { return c.expireManifests(command.GetManifestsBeforeUnixMs(), limit) },
		func() (int, error) { return c.expireHistory(command.GetHistoryBeforeUnixMs(), limit) },
		func() (int, error) { return c.expireLinks(linksBefore, limit) },
		func() (int, error) { return c.expireBlobs(command.GetBlobsBeforeUnixMs(), limit) },
		func() (int, error) { return c.releaseShards(limit) },
		func() (int, error) { return c.expireJoinTokens(limit) },
		func() (int, error) { return c.expireChanges(command.GetChangesBeforeUnixMs(), limit) },
		func() (int, error) { return 0, c.expireEvents(command.GetEventsBeforeUnixMs(), limit) },
		func() (int, error) { return 0, c.expireDays(command.GetDaysBeforeUnixMs(), limit) },
		func() (int, error) { return c.expireSessions(command.GetSessionsBeforeUnixMs(), limit) },
		func() (int, error) { return c.expireLogins(command.GetSessionsBeforeUnixMs(), limit) },
		func() (int, error) { return 0, c.continueBackfill(limit) },
	}
	for _, step := range steps {
		dropped, err := step()
		if err != nil {
			return err
		}
		c.result.Expired += uint32(dropped)
	}
	return nil
}

// isOverBudget reports whether an Expire that has dropped some records of a kind leaves the rest to the next command.
func (c *commandTx) isOverBudget(dropped int) bool { return dropped > 0 && c.Work >= expireWork }

// olderThan returns the ids of at most limit records from before a time, of a bucket in order of time.
func (v view) olderThan(b bucket, prefix string, before int64, limit int) (ids []string, err error) {
	err = v.Scan(b, span{Prefix: []byte(prefix)}, func(key, _ []byte) error {
		unixMS, id, err := splitTimeKey(key)
		if err != nil {
			return err
		}
		if unixMS >= before || len(ids) == limit {
			return errStop
		}
		ids = append(ids, id)
		return nil
	})
	return ids, err
}

func (c *commandTx) expireUploads(part string, before int64, limit int) (dropped int, err error) {
	ids, err := c.olderThan(bucketUploadsByTime, part, before, limit)
	if err != nil {
		return 0, err
	}
	for _, id := range ids {
		if c.isOverBudget(dropped) {
			break
		}
		var record proto.UploadRecord
		if err := c.MustRecord(bucketUploads, keyOf(id), &record); err != nil {
			return 0, err
		}
		if err := c.dropUpload(id, &record); err != nil {
			return 0, err
		}
		if part == uploadOpen {
			c.collected = append(c.collected, collectedRecord{GarbageUpload, record.GetRepository() + "@" + id, record.GetSize()})
		}
		dropped++
	}
	return dropped, nil
}

// releaseShards removes shards of removed nodes from the records, so that their extents count as degraded and get
// repaired.
func (c *commandTx) releaseShards(limit int) (int, error) {
	shards, err := c.removedShards(limit)
	if err != nil {
		return 0, err
	}
	for _, s := range shards {
		if err := c.releaseShard(s); err != nil {
			return 0, err
		}
	}
	return len(shards), nil
}

// shard is the location of a shard.
type shard struct {
	node     string
	extentID []byte
	number   int
}

func (c *commandTx) releaseShard(s shard) error {
	var record proto.ExtentRecord
	if err := c.MustRecord(bucketExtents, s.extentID, &record); err != nil {
		return err
	}
	holders := record.GetExtent().GetHolders()
	if s.number >= len(holders) || holders[s.number] != s.node {
		return fmt.Errorf("%w: extent %x has no shard %d on node %s", ErrCorrupt, s.extentID, s.number, s.node)
	}
	return c.moveShard(&record, s.number, "")
}

// removedShards returns at most limit shards of removed nodes.
func (v view) removedShards(limit int) (shards []shard, err error) {
	nodes, err := v.nodes()
	if err != nil {
		return nil, err
	}
	for _, node := range nodes {
		if node.GetState() != proto.NodeState_NODE_STATE_REMOVED || len(shards) == limit {
			continue
		}
		err := v.Scan(bucketShardsByNode, span{Prefix: keyOf(node.GetId(), "")}, func(id, value []byte) error {
			if len(shards) == limit {
				return errStop
			}
			if len(value) != 4 {
				return fmt.Errorf("%w: shard of extent %x on node %s has no number", ErrCorrupt, id, node.GetId())
			}
			shards = append(shards, shard{node.GetId(), append([]byte(nil), id...), int(binary.BigEndian.Uint32(value))})
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return shards, nil
}

// Run does the leader's regular work until ctx ends, and then returns nil. Every Ages.Interval it drops
// expired records and replaces keys for signing and tokens that have become old. Every releaseInterval it releases the
// shards of removed nodes.
func (s *Store) Run(ctx context.Context) error {
	interval := s.Ages().Interval
	expire, release := time.NewTicker(interval), time.NewTicker(releaseInterval)
	defer expire.Stop()
	defer release.Stop()
	renew, failed := true, false
	for ctx.Err() == nil {
		if renew {
			err := errors.Join(s.renewSigningKey(ctx), s.renewTokenKey(ctx))
			s.logDuty("renew signing and token keys", 0, err)
			failed = err != nil
		}
		if set := s.Ages().Interval; set != interval {
			interval = set
			expire.Reset(interval)
		}
		select {
		case <-ctx.Done():
		case <-release.C:
			renew = failed // Without a first key nobody can log in, so try again soon.
			released, err := s.releaseAllShards(ctx)
			s.logDuty("release shards of removed nodes", released, err)
		case <-expire.C:
			renew = true
			dropped, err := s.Expire(ctx)
			s.logDuty("drop expired records", dropped, err)
		}
	}
	return nil
}

// logDuty logs the outcome of the leader's work, unless there was nothing to do.
func (s *Store) logDuty(duty string, records int, err error) {
	switch {
	case errors.Is(err, context.Canceled): // left to the next leader
	case err != nil:
		s.cfg.Logger.Warn().Err(err).Str("duty", duty).Msg("leader's duty failed, will try again")
	case records > 0:
		s.cfg.Logger.Info().Str("duty", duty).Int("records", records).Msg("leader's duty done")
	}
}

// releaseAllShards releases all shards of removed nodes.
func (s *Store) releaseAllShards(ctx context.Context) (released int, err error) {
	return s.expireBefore(ctx, &proto.Expire{Limit: releaseLimit}, math.MaxInt)
}

// Expire drops records that have expired by now and returns their number. It stops after a bounded number of commands;
// Run goes on at the next interval. Errors: ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) Expire(ctx context.Context) (dropped int, err error) {
	return s.collect(ctx, s.expireNow(), expireRounds)
}

// ExpireAll is Expire without that bound. It drops everything that had expired when it began, unless ctx ends. With an
// error, too, it returns the number of dropped records.
func (s *Store) ExpireAll(ctx context.Context) (dropped int, err error) {
	return s.collect(ctx, s.expireNow(), math.MaxInt)
}

// collect drops expired records with at most so many commands, and logs them.
func (s *Store) collect(ctx context.Context, command *proto.Expire, rounds int) (dropped int, err error) {
	// Retention deletes untagged images, since it knows which are wanted.
	command.ManifestsBeforeUnixMs = 0
	s.machine.collected.take() // Other nodes log what they asked for.
	dropped, err = s.expireBefore(ctx, command, rounds)
	if dropped > 0 {
		s.logCollected(ctx)
	}
	return dropped, err
}

// expireBefore proposes the command until nothing is left to drop, at most rounds times. The command's times stay the
// same, so records that are put off are not looked at again.
func (s *Store) expireBefore(ctx context.Context, command *proto.Expire, rounds int) (dropped int, err error) {
	for range rounds {
		// This node's state is good enough: what is not in it yet waits for the next interval. Proposing without a look
		// would write to the log of an idle cluster forever.
		due, err := s.readLocal(func(v view) (bool, error) { return v.expires(command) })
		if err != nil {
			return dropped, fmt.Errorf("expire records: %w", err)
		}
		if !due {
			break
		}
		result, err := s.propose(ctx, &proto.Command{Body: &proto.Command_Expire{Expire: command}})
		if err != nil {
			return dropped, fmt.Errorf("expire records: %w", err)
		}
		dropped += int(result.GetExpired())
		if result.GetExpired()+result.GetRenewed() == 0 {
			break // Another node has dropped them, which this one has not applied yet.
		}
	}
	return dropped, nil
}

// expireNow returns the command that drops what has expired by now.
func (s *Store) expireNow() *proto.Expire {
	now, known := s.cfg.Passed()
	if !known {
		return &proto.Expire{Limit: expireLimit} // only releases shards of removed nodes
	}
	ages := s.Ages()
	outages := s.LocalOutages(now)
	command := &proto.Expire{
		UploadsBeforeUnixMs:  outages.Cutoff(now, s.cfg.UploadTTL).UnixMilli(),
		FinishedBeforeUnixMs: outages.Cutoff(now, s.cfg.FinishedTTL).UnixMilli(),
		BlobsBeforeUnixMs:    min(outages.Cutoff(now, ages.Grace).UnixMilli(), s.heldFrom()),
		Limit:                expireLimit,
	}
	if ages.Untagged > 0 {
		command.ManifestsBeforeUnixMs = min(outages.Cutoff(now, ages.Untagged).UnixMilli(), s.heldFrom())
	}
	command.ChangesBeforeUnixMs = outages.Cutoff(now, max(ages.Events, ages.History, ages.Trail)).UnixMilli()
	command.HistoryBeforeUnixMs = outages.Cutoff(now, ages.History).UnixMilli()
	command.EventsBeforeUnixMs = outages.Cutoff(now, ages.Events).UnixMilli()
	shown := now.Sub(time.UnixMilli(firstDay(now.UnixMilli())))
	command.DaysBeforeUnixMs = dayOf(outages.Cutoff(now, shown).UnixMilli())
	command.SessionsBeforeUnixMs = now.UnixMilli() // What grants access ends by the calendar.
	s.holdForSites(command)
	s.holdForFreeze(command, now)
	return command
}

// expires reports whether the command would drop anything.
func (v view) expires(command *proto.Expire) (bool, error) {
	for _, kind := range []struct {
		bucket bucket
		prefix string
		before int64
	}{
		{bucketUploadsByTime, uploadOpen, command.GetUploadsBeforeUnixMs()},
		{bucketUploadsByTime, uploadFinished, command.GetFinishedBeforeUnixMs()},
		{bucketUnreferencedLinks, "", command.GetBlobsBeforeUnixMs()},
		{bucketUnreferenced, "", command.GetBlobsBeforeUnixMs()},
		{bucketUntagged, "", manifestsBefore(command)},
	} {
		ids, err := v.olderThan(kind.bucket, kind.prefix, kind.before, 1)
		if err != nil || len(ids) > 0 {
			return len(ids) > 0, err
		}
	}
	level, err := v.Level()
	if err != nil {
		return false, err
	}
	if level >= clockLevel {
		if ahead, err := v.isAnyDatedAhead(); err != nil || ahead {
			return ahead, err
		}
	}
	if expires, err := v.expiresPast(command); err != nil || expires {
		return expires, err
	}
	if command.GetSessionsBeforeUnixMs() != 0 {
		if ended, err := v.olderThan(bucketSessionsByTime, "", command.GetSessionsBeforeUnixMs(), 1); err != nil || len(ended) > 0 {
			return len(ended) > 0, err
		}
	}
	if ended, err := v.expiredLogins(level, command.GetSessionsBeforeUnixMs(), 1); err != nil || len(ended) > 0 {
		return len(ended) > 0, err
	}
	if pending, _, err := v.pendingBackfill(); err != nil || pending != nil {
		return pending != nil, err
	}
	shards, err := v.removedShards(1)
	return len(shards) > 0, err
}

// expiresPast reports whether the command would drop history, days, changes or events.
func (v view) expiresPast(command *proto.Expire) (bool, error) {
	if before := command.GetHistoryBeforeUnixMs(); before != 0 {
		if old, err := v.oldestHistory(historyOrder(everything), before, 1); err != nil || len(old) > 0 {
			return len(old) > 0, err
		}
	}
	if expires, err := v.expiresDays(command.GetDaysBeforeUnixMs()); err != nil || expires {
		return expires, err
	}
	if expires, err := v.expiresChange(ChangePlace{}, command.GetChangesBeforeUnixMs()); err != nil || expires {
		return expires, err
	}
	dropped, err := v.droppedChanges()
	if err != nil {
		return false, err
	}
	return v.expiresChange(dropped, command.GetEventsBeforeUnixMs())
}
