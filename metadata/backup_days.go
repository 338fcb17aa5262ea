package metadata

import (
	"cmp"
	"context"
	"errors"

	"github.com/atollregistry/atoll/metadata/internal/state"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// exportDays sends the records of days, and whatever else waits in the exporter.
func (a *Archive) exportDays(ctx context.Context, e *exporter) error {
	err := a.machine.view(func(v view) (err error) {
		known := v.daysSince
		if a.Level() < daysLevel { // The only sizes that it knows are those at its end.
			known = v.clock
		}
		e.part.DaysSinceUnixMs, err = known()
		return err
	})
	if err == nil && a.Level() >= daysLevel {
		err = a.eachRecord(ctx, bucketUsageDays, nil, func(_ view, key string, value []byte) error {
			begins, scope, err := splitTimeKey([]byte(key))
			if err != nil {
				return err
			}
			day := &proto.ImportedDay{Scope: scope, UnixMs: begins, Day: &proto.UsageDay{}}
			if err := state.Decode(bucketUsageDays, []byte(key), value, day.GetDay()); err != nil {
				return err
			}
			e.part.Days = append(e.part.Days, day)
			return e.flush(exportPage)
		})
	}
	if err != nil {
		return err
	}
	if e.part.GetDaysSinceUnixMs() != 0 {
		return e.flush(0)
	}
	return e.flush(1)
}

// importDays leaves out the days that are too old, or have not come yet.
func (c *commandTx) importDays(part *proto.Import) error {
	for _, imported := range part.GetDays() {
		begins := dayOf(imported.GetUnixMs())
		if scope := scopeOf(imported.GetScope()); !HasDays(scope) || scope != everything && !isName(scope.Name) {
			return invalid("days are not recorded for %q", imported.GetScope())
		}
		if begins < firstDay(c.now) || begins > c.now {
			continue
		}
		key, day := timeKey(begins, imported.GetScope()), &proto.UsageDay{}
		_, err := c.Record(bucketUsageDays, key, day)
		day.BytesBefore, day.Pulls = imported.GetDay().GetBytesBefore(), max(day.GetPulls(), imported.GetDay().GetPulls())
		if err := errors.Join(err, c.put(bucketUsageDays, key, day)); err != nil {
			return err
		}
	}
	if part.GetDaysSinceUnixMs() <= 0 {
		return nil
	}
	return c.setDaysSince(min(part.GetDaysSinceUnixMs(), c.now))
}

// mendRestoreDays corrects the records that clients have caused while a scope was only partly restored: those days began with the
// size that it has in the backup.
func (c *commandTx) mendRestoreDays(scope policy.Scope, bytes uint64) error {
	if c.level < daysLevel {
		return nil
	}
	settings, err := c.settings()
	began := cmp.Or(settings.GetRestore().GetBeganUnixMs(), c.now)
	for begins := max(dayOf(began), firstDay(c.now)); begins <= c.now && err == nil; begins += dayMS {
		key, day, found := timeKey(begins, scope.String()), &proto.UsageDay{}, false
		if found, err = c.Record(bucketUsageDays, key, day); found && err == nil {
			day.BytesBefore = bytes
			err = c.put(bucketUsageDays, key, day)
		}
	}
	return err
}
