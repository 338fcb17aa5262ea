package metadata

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/atollregistry/atoll/proto"
)

// The record of changes lists what happened to tags, manifests and repositories, in log order. Each change is
// recorded in the transaction that makes it. Refused commands, and those that change nothing, such as a repeated
// push, leave no record.

const (
	// changesLevel is the level from which changes are recorded.
	changesLevel = 2
	// maxChanges bounds how many changes are on record, and with that their share of the state.
	maxChanges = 1_000_000
	// changeDrops bounds how many old changes go for each new one. It is more than one, so that a record over its limit
	// shrinks.
	changeDrops = 2
)

// detailWithImage marks the deletion of a tag that has gone with its image. It is no cause, since standbys of level 6 know no further ones.
const detailWithImage = "with the image that it belongs to"

// takesWithImage reports whether the command deletes a tag as a member of some image, and not for its own sake.
func (c *commandTx) takesWithImage(tag string) bool {
	prune := c.command.GetPrune()
	if prune == nil || tag == "" {
		return false
	}
	isOfPlatform := func(target *proto.Target) bool { return target.GetTag() == tag && target.GetOfPlatform() }
	return prune.GetBasis() == nil || slices.ContainsFunc(prune.GetTargets(), isOfPlatform)
}

// recordChange records a change. The caller has set its action, names and digests.
func (c *commandTx) recordChange(what *proto.Change) error {
	if err := c.noteRuleChange(what); err != nil {
		return err
	}
	if c.level < changesLevel || c.command.GetFromBackup() {
		return nil
	}
	what.TimeUnixMs, what.Account, what.Cause, what.Forever = c.now, c.account, c.cause, c.command.GetForever()
	what.InPrivateProject = c.policy.InPrivateProject(ChangeScope(what))
	if c.level >= familyLevel && c.takesWithImage(what.GetTag()) {
		what.Details = []string{detailWithImage}
	}
	if err := c.addDetails(what); err != nil {
		return err
	}
	return c.appendChange(what)
}

// appendChange gives a change its serial and its place.
func (c *commandTx) appendChange(what *proto.Change) error {
	serial, err := c.lastSerial()
	if err != nil {
		return err
	}
	what.Serial = serial + 1
	place := ChangePlace{c.At.LogIndex, c.changes}
	c.changes++
	c.recorded = true
	if err := c.put(bucketChanges, place.key(), what); err != nil {
		return err
	}
	if err := c.adoptEviction(what); err != nil {
		return err
	}
	if what.GetSerial()%runChanges == 0 {
		if err := c.endRun(place); err != nil {
			return err
		}
	}
	if what.GetSerial() <= maxChanges {
		return nil
	}
	gone, err := c.Number(bucketCluster, keyChangesGone) // 0 until evictions have left gaps among the serials
	if err != nil || what.GetSerial()-gone <= maxChanges {
		return err
	}
	_, err = c.dropChanges(func(old *proto.Change) bool { return old.GetSerial()+maxChanges <= what.GetSerial() }, changeDrops)
	return err
}

// oldChanges returns the places of at most limit old changes after a place, oldest first. A change whose time is ahead of
// the state's clock counts as old if the one after it is.
func (c *commandTx) oldChanges(after ChangePlace, isOld func(*proto.Change) bool, limit int) ([]ChangePlace, error) {
	var places []ChangePlace
	count := 0
	err := c.Scan(bucketChanges, span{After: after.key()}, func(key, value []byte) error {
		first, err := recordedChange(key, value)
		if err != nil {
			return err
		}
		old := isOld(first.Change)
		if len(places) == limit || !old && first.GetTimeUnixMs() <= c.now {
			return errStop
		}
		if places = append(places, first.Place); old {
			count = len(places)
		}
		return nil
	})
	return places[:count], err
}

// dropChanges drops at most limit old changes, oldest first.
func (c *commandTx) dropChanges(isOld func(*proto.Change) bool, limit int) (dropped int, err error) {
	places, err := c.oldChanges(ChangePlace{}, isOld, limit)
	if err != nil || len(places) == 0 {
		return 0, err
	}
	last := places[len(places)-1]
	if err := c.endEvents(last); err != nil {
		return 0, err
	}
	for _, place := range places {
		if err := c.Remove(bucketChanges, place.key()); err != nil {
			return 0, err
		}
	}
	counted, err := c.Has(bucketCluster, []byte(keyChangesGone))
	if counted {
		err = c.count(bucketCluster, keyChangesGone, len(places))
	}
	return len(places), errors.Join(err, c.dropRuns(last))
}

// expireChanges drops changes from before a time; 0 keeps all.
func (c *commandTx) expireChanges(before int64, limit int) (dropped int, err error) {
	if before == 0 {
		return 0, nil
	}
	return c.dropChanges(func(old *proto.Change) bool { return old.GetTimeUnixMs() < before }, limit)
}

// expireEvents takes changes from before a time out of the feed; 0 keeps all. They stay on the trail.
func (c *commandTx) expireEvents(before int64, limit int) error {
	dropped, err := c.droppedChanges()
	if err != nil || before == 0 {
		return err
	}
	old, err := c.oldChanges(dropped, func(old *proto.Change) bool { return old.GetTimeUnixMs() < before }, limit)
	if err != nil || len(old) == 0 {
		return err
	}
	c.result.Renewed += uint32(len(old))
	return c.endEvents(old[len(old)-1])
}

// endEvents makes the feed begin after a place, unless it begins later.
func (c *commandTx) endEvents(last ChangePlace) error {
	if dropped, err := c.droppedChanges(); err != nil || last.Before(dropped) {
		return err
	}
	var change proto.Change
	if err := c.MustRecord(bucketChanges, last.key(), &change); err != nil {
		return err
	}
	if err := c.PutValue(bucketCluster, []byte(keySerialDropped), binary.BigEndian.AppendUint64(nil, change.GetSerial())); err != nil {
		return err
	}
	return c.PutValue(bucketCluster, []byte(keyChangesDropped), last.key())
}

// expiresChange reports whether the first change after a place is from before a time.
func (v view) expiresChange(after ChangePlace, before int64) (expires bool, err error) {
	if before == 0 {
		return false, nil
	}
	err = v.scanRecords(bucketChanges, span{After: after.key()}, func(_ []byte, first *proto.Change) error {
		expires = first.GetTimeUnixMs() < before
		return errStop
	})
	return expires, err
}

// lastSerial returns the serial number of the newest change, even if it was dropped; 0 if there was none.
func (v view) lastSerial() (uint64, error) {
	var last *proto.Change
	err := v.scanChangesBack(lastPlace, func(change RecordedChange) error {
		last = change.Change
		return errStop
	})
	if err != nil || last != nil {
		return last.GetSerial(), err
	}
	return v.Number(bucketCluster, keySerialDropped)
}
