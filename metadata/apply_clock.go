package metadata

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// Ages compare times from the clocks of different nodes, so a slow proposer could make new records look old.
// To prevent that, the state has its own clock: the latest time that any command has brought.
//
// A clock that is days ahead takes the state's along, and nothing expires for as long. Against that:
//   - A node stamps with a time that most nodes confirm (clock_trust.go).
//   - A state's clock that got ahead anyway goes back, and so do the records stamped meanwhile (clock_redate.go).
//   - What has expired is judged by a time that most clocks have passed (StoreConfig.Passed).

const (
	// clockLevel is the level from which the state's clock can go back.
	clockLevel = 2
	// ClockTolerance is how far clocks may differ. Synchronized clocks differ by less; every grace is far longer.
	ClockTolerance = time.Minute
)

// setClock advances the state's clock to the time of a command, if that is later.
func (c *commandTx) setClock(unixMS int64) error {
	clock, err := c.clock()
	if err != nil {
		return err
	}
	c.clockBefore = clock
	if c.isClockAheadOf(unixMS) {
		unixMS = clock + 1 // If the clock stood still, pushes would lose their order.
	}
	if c.now = max(unixMS, clock); c.now == clock {
		return nil
	}
	return c.saveClock()
}

// isClockAheadOf reports whether the state's clock is far ahead of a command's time. Below outagesLevel that changes nothing.
func (c *commandTx) isClockAheadOf(unixMS int64) bool {
	return c.level >= outagesLevel && unixMS < c.clockBefore-ClockTolerance.Milliseconds()
}

// loginTime is the time at which logins begin. The nodes' clocks end them, so a state's clock that is ahead must not refuse them.
func (c *commandTx) loginTime() int64 {
	if stamped := c.command.GetTimeUnixMs(); c.isClockAheadOf(stamped) {
		return stamped
	}
	return c.now
}

// saveClock sets the state's clock to c.now.
func (c *commandTx) saveClock() error {
	return c.PutValue(bucketCluster, []byte(keyClock), binary.BigEndian.AppendUint64(nil, uint64(c.now)))
}

// clock returns the state's clock in Unix milliseconds.
func (v view) clock() (int64, error) {
	clock, err := v.Number(bucketCluster, keyClock)
	return int64(clock), err
}

// correctClock sets the state's clock back if it is far ahead of what most nodes say; 0 means unknown.
func (c *commandTx) correctClock(most int64) error {
	if most == 0 || c.now <= most+ClockTolerance.Milliseconds() {
		return nil
	}
	wrong := c.now
	c.now = most
	if err := c.beginRedating(wrong); err != nil {
		return err
	}
	return c.saveClock()
}

// datedBuckets are sorted by the time from which their records' ages count. Uploads have two parts.
var datedBuckets = []struct {
	bucket bucket
	prefix string
}{
	{bucketUploadsByTime, uploadOpen}, {bucketUploadsByTime, uploadFinished}, {bucketUntagged, ""}, {bucketUnreferencedLinks, ""}, {bucketUnreferenced, ""},
	{bucketDeletedByTime, deletedPrefix(everything)},
}

// datedAhead returns the ids of at most limit records with times later than the state's clock. There are none
// unless the clock went back.
func (v view) datedAhead(b bucket, prefix string, clock int64, limit int) (ids []string, err error) {
	err = v.Scan(b, span{Prefix: []byte(prefix), After: timeKey(clock, "\xff")}, func(key, _ []byte) error {
		if len(ids) == limit {
			return errStop
		}
		_, id, err := splitTimeKey(key)
		ids = append(ids, id)
		return err
	})
	return ids, err
}

// isAnyDatedAhead reports whether redate has work to do.
func (v view) isAnyDatedAhead() (bool, error) {
	if progress, err := v.redating(); err != nil || progress != nil {
		return progress != nil, err
	}
	clock, err := v.clock()
	if err != nil {
		return false, err
	}
	for _, part := range datedBuckets {
		if ids, err := v.datedAhead(part.bucket, part.prefix, clock, 1); err != nil || len(ids) > 0 {
			return len(ids) > 0, err
		}
	}
	return false, nil
}

// redate stamps records whose times are ahead of the state's clock with the current time, at most limit of each kind.
// Otherwise they would expire late.
func (c *commandTx) redate(limit int) error {
	for _, part := range datedBuckets {
		if part.bucket == bucketDeletedByTime && !isPrimary(c.site) { // Its dates are the primary's.
			continue
		}
		ids, err := c.datedAhead(part.bucket, part.prefix, c.now, limit)
		if err != nil {
			return err
		}
		for i, id := range ids {
			if c.isOverBudget(i) {
				break
			}
			if err := c.redateOne(part.bucket, id); err != nil {
				return err
			}
			c.result.Renewed++
		}
	}
	return c.continueRedating(limit)
}

func (c *commandTx) redateOne(b bucket, id string) error {
	switch b {
	case bucketUploadsByTime:
		return c.redateUpload(id)
	case bucketUnreferenced:
		return c.redateBlob(id)
	}
	repository, digest := splitRepositoryKey(id)
	if b == bucketDeletedByTime {
		return c.redateDeleted(repository, digest)
	}
	if b == bucketUntagged {
		return c.setUntagged(repository, digest, c.nonZeroNow())
	}
	var link proto.Link
	if err := c.MustRecord(bucketLinks, keyOf(repository, digest), &link); err != nil {
		return err
	}
	return c.moveLink(repository, digest, &link, c.nonZeroNow())
}

func (c *commandTx) redateUpload(id string) error {
	var record proto.UploadRecord
	if err := c.MustRecord(bucketUploads, keyOf(id), &record); err != nil {
		return err
	}
	if err := c.markUploadTime(id, &record, false); err != nil {
		return err
	}
	record.UpdatedUnixMs = c.now
	if err := c.markUploadTime(id, &record, true); err != nil {
		return err
	}
	return c.put(bucketUploads, keyOf(id), &record)
}

func (c *commandTx) redateBlob(digest string) error {
	var record proto.BlobRecord
	if err := c.MustRecord(bucketBlobs, keyOf(digest), &record); err != nil {
		return err
	}
	if err := c.Remove(bucketUnreferenced, timeKey(record.GetUnreferencedUnixMs(), digest)); err != nil {
		return err
	}
	record.UnreferencedUnixMs = c.now
	if err := c.PutValue(bucketUnreferenced, timeKey(c.now, digest), nil); err != nil {
		return err
	}
	return c.put(bucketBlobs, keyOf(digest), &record)
}

// MostSay returns the range that most clocks agree on: more than half of the members' clocks have passed earliest, and
// more than half have not passed latest, whatever the unknown ones say. With all clocks known and an odd number of
// them, both are the same. ok is false if too few clocks are known. One wrong clock of three affects neither.
func MostSay(members int, clocks []time.Time) (earliest, latest time.Time, ok bool) {
	if len(clocks) <= members/2 {
		return time.Time{}, time.Time{}, false
	}
	sorted := slices.SortedFunc(slices.Values(clocks), time.Time.Compare)
	return sorted[len(sorted)-1-members/2], sorted[members/2], true
}
