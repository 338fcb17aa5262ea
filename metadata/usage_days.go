package metadata

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// A scope has a record for each day on which its size has changed or it was pulled from. The record has the size when the day began,
// so later pushes of that day write nothing, and no old record is needed to know the size of a quiet time.

const (
	// daysLevel is the level from which days are recorded.
	daysLevel = 3
	// DaysKept is how many days are on record, with today.
	DaysKept = 90

	dayMS = 24 * 60 * 60 * 1000
)

// dayOf returns when the day of a time begins, in UTC. The state's clock is never before 1970.
func dayOf(unixMS int64) int64 { return unixMS - unixMS%dayMS }

// firstDay returns when the oldest day begins that is kept at a time.
func firstDay(unixMS int64) int64 { return dayOf(unixMS) - (DaysKept-1)*dayMS }

// HasDays reports whether days are recorded for a scope: a repository, a first element of names, or the cluster.
func HasDays(scope policy.Scope) bool { return !scope.Tree || !strings.Contains(scope.Name, "/") }

// noteDay puts the command's growth of a scope on today's record. grown is the usage with it.
func (c *commandTx) noteDay(scope policy.Scope, grown *proto.Usage) error {
	g := c.growth[scope]
	if c.level < daysLevel || g.bytes == 0 && g.pulls == 0 || !HasDays(scope) || c.command.GetFromBackup() {
		return nil
	}
	key, before := timeKey(dayOf(c.now), scope.String()), uint64(int64(grown.GetBytes())-g.bytes)
	value, found, err := c.Value(bucketUsageDays, key)
	goesOn := found && !beginsAnew(scope, before)
	if err != nil || goesOn && g.pulls == 0 {
		return err
	}
	day := &proto.UsageDay{BytesBefore: before}
	if goesOn {
		day.Reset()
		err = state.Decode(bucketUsageDays, key, value, day)
	}
	day.Pulls += uint64(g.pulls)
	return errors.Join(err, c.put(bucketUsageDays, key, day))
}

// beginsAnew reports whether a scope of that size has no past. What was under its name before may have been somebody else's.
func beginsAnew(scope policy.Scope, bytes uint64) bool { return bytes == 0 && scope != everything }

// beginDays notes that the sizes of earlier days are not known, if the cluster has had content.
func (c *commandTx) beginDays() error {
	if old, err := c.HasPrefix(bucketRepositories, nil); err != nil || !old || c.level != daysLevel {
		return err
	}
	return c.setDaysSince(c.now)
}

func (c *commandTx) setDaysSince(unixMS int64) error {
	return c.PutValue(bucketCluster, []byte(keyDaysSince), binary.BigEndian.AppendUint64(nil, uint64(dayOf(unixMS))))
}

// daysSince returns when the first day begins whose size is known, or 0 if all are.
func (v view) daysSince() (int64, error) {
	since, err := v.Number(bucketCluster, keyDaysSince)
	return int64(since), err
}

// dueDays returns the keys of at most limit records from before a time, and of as many that are ahead of the state's clock.
func (v view) dueDays(before, clock int64, limit int) (old, ahead []string, err error) {
	end := string(timeKey(before, ""))
	err = v.Scan(bucketUsageDays, span{}, func(key, _ []byte) error {
		if len(old) == limit || string(key) >= end {
			return errStop
		}
		old = append(old, string(key))
		return nil
	})
	ahead, _, aheadErr := v.Suffixes(bucketUsageDays, span{After: timeKey(clock, "\xff")}, limit)
	return old, ahead, errors.Join(err, aheadErr)
}

// expiresDays reports whether expireDays has work to do.
func (v view) expiresDays(before int64) (bool, error) {
	if before == 0 {
		return false, nil
	}
	clock, clockErr := v.clock()
	since, sinceErr := v.daysSince()
	old, ahead, err := v.dueDays(before, clock, 1)
	return len(old)+len(ahead) > 0 || since > clock, errors.Join(clockErr, sinceErr, err)
}

// expireDays drops records from before a time; 0 keeps all. What a wrong clock has dated ahead becomes part of today.
func (c *commandTx) expireDays(before int64, limit int) error {
	if before == 0 {
		return nil
	}
	old, ahead, err := c.dueDays(before, c.now, limit)
	for _, key := range ahead {
		err = errors.Join(err, c.redateDay([]byte(key)))
	}
	for _, key := range old {
		err = errors.Join(err, c.Remove(bucketUsageDays, []byte(key)))
	}
	c.result.Renewed += uint32(len(old) + len(ahead))
	since, sinceErr := c.daysSince()
	if err := errors.Join(err, sinceErr); err != nil || since <= c.now {
		return err
	}
	return c.setDaysSince(c.now)
}

func (c *commandTx) redateDay(key []byte) error {
	_, scope, err := splitTimeKey(key)
	ahead, today, todayKey := &proto.UsageDay{}, &proto.UsageDay{}, timeKey(dayOf(c.now), scope)
	found, todayErr := c.Record(bucketUsageDays, todayKey, today)
	if err := errors.Join(err, todayErr, c.MustRecord(bucketUsageDays, key, ahead)); err != nil {
		return err
	}
	if !found || ahead.GetBytesBefore() == 0 {
		today.BytesBefore = ahead.GetBytesBefore()
	}
	today.Pulls += ahead.GetPulls()
	return errors.Join(c.Remove(bucketUsageDays, key), c.put(bucketUsageDays, todayKey, today))
}

// Day is what a scope held at the end of a day, or holds now, and how often it was pulled from on that day.
type Day struct {
	// Begins is midnight in UTC.
	Begins       time.Time
	Bytes, Pulls uint64
}

// UsageDays returns the last DaysKept days of a scope that HasDays, the oldest first. They are fewer if the cluster has not recorded
// them for as long. Errors: ErrLevel, ErrCounting, ErrUnavailable.
func (s *Store) UsageDays(ctx context.Context, scope policy.Scope) (days []Day, err error) {
	err = s.readNamed(ctx, onceCounted(func(v view) error {
		days, err = v.usageDays(scope, s.cfg.Now().UnixMilli())
		return err
	}))
	return days, err
}

func (v view) usageDays(scope policy.Scope, now int64) (days []Day, err error) {
	usage, err := v.scopeUsage(scope)
	since, sinceErr := v.daysSince()
	if err := errors.Join(err, sinceErr); err != nil {
		return nil, err
	}
	bytes, today := usage.GetBytes(), dayOf(now)
	for begins := today; begins >= max(firstDay(now), min(since, today)); begins -= dayMS {
		record, found := &proto.UsageDay{}, false
		if !beginsAnew(scope, bytes) {
			if found, err = v.Record(bucketUsageDays, timeKey(begins, scope.String()), record); err != nil {
				return nil, err
			}
		}
		if days = append(days, Day{time.UnixMilli(begins).UTC(), bytes, record.GetPulls()}); found {
			bytes = record.GetBytesBefore()
		}
	}
	slices.Reverse(days)
	return days, nil
}
