package backup

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/atollregistry/atoll/node/backup/place"
	"github.com/atollregistry/atoll/node/settings"
)

// sortOut decides which backups stay: the current one, those of operators, and good ones by count and age. So do partial ones
// until there is a good one, the last of each interval. Those from before a recovery are counted apart, since they may have the
// only copy of what it lost. An incomplete one takes no other's place, and stays until the next. all is newest first.
//
// The first good backup of an interval is the schedule's, and later ones are out of turn. Those are counted apart too, so that
// a script which asks for many can't shorten the time for which the schedule keeps what was deleted. They stay only while the
// scheduled one of their interval does.
func sortOut(all []Listed, cfg settings.BackupConfig, now time.Time) (kept, expired []Listed) {
	type tally struct {
		scheduled, outOfTurn, partial, incomplete int
		// interval is that of the last partial one.
		interval time.Time
	}
	tallies := map[string]tally{}
	for i, one := range all {
		t, young, stays := tallies[one.recovery], now.Sub(one.Time) < cfg.KeepFor, true
		good := t.scheduled + t.outOfTurn
		switch {
		case one.Kind == KindManual:
		case one.Time.After(now): // A clock was wrong. It must not take the place of a later one.
		case one.Kind == KindGood && isOutOfTurn(one, all[i+1:], cfg):
			t.outOfTurn++
			stays = t.outOfTurn <= cfg.Keep && t.scheduled < cfg.Keep || young
		case one.Kind == KindGood:
			t.scheduled++
			stays = t.scheduled <= cfg.Keep || young
		case one.Incomplete:
			stays = good+t.partial+t.incomplete == 0
			t.incomplete++
		case good > 0 || t.interval.Equal(cfg.Next(one.Time)):
			stays = false
		default:
			t.partial, t.interval = t.partial+1, cfg.Next(one.Time)
			stays = t.partial <= cfg.Keep || young
		}
		tallies[one.recovery] = t
		if stays || one.Current {
			kept = append(kept, one)
		} else {
			expired = append(expired, one)
		}
	}
	return kept, expired
}

// isOutOfTurn reports whether one of the earlier backups is a good one of the same interval.
func isOutOfTurn(one Listed, earlier []Listed, cfg settings.BackupConfig) bool {
	previous := slices.IndexFunc(earlier, func(other Listed) bool { return other.Kind == KindGood && other.recovery == one.recovery })
	return previous >= 0 && cfg.Next(earlier[previous].Time).Equal(cfg.Next(one.Time))
}

// prune removes expired backups, and then the blobs that neither this backup nor another needs. It removes nothing unless the
// blobs of all states that stay are known. If it is cut off, blobs are left for the next time.
func (r *round) prune(ctx context.Context) error {
	kept, expired, err := r.sortOut(ctx)
	if err != nil {
		return err
	}
	needed := blobSet{}
	if r.archive != nil {
		blobs, err := r.listBlobs(ctx, r.archive)
		if err != nil {
			return err
		}
		needed.add(blobs)
	}
	if err := r.close(); err != nil { // one state at a time takes room
		return err
	}
	if err := r.addNeeded(ctx, needed, kept); err != nil {
		return err
	}
	for _, one := range expired {
		if err := r.remove(ctx, one.Metadata); err != nil {
			return err
		}
		r.cfg.Log.Info().Str("metadata", one.Metadata).Msg("old backup removed")
	}
	if err := r.place.Sync(); err != nil { // No state may come back without its blobs.
		return err
	}
	left, _, err := list(ctx, r.place)
	isNew := func(one Listed) bool {
		return !slices.ContainsFunc(kept, func(known Listed) bool { return known.Metadata == one.Metadata })
	}
	if err != nil || slices.ContainsFunc(left, isNew) {
		return err // An operator has just renamed one to keep it, and its blobs are not known.
	}
	return r.sweep(ctx, needed)
}

// sortOut is that function for the backups in the place. One that object lock protects stays until that ends.
func (r *round) sortOut(ctx context.Context) (kept, expired []Listed, err error) {
	all, _, err := list(ctx, r.place)
	if err != nil {
		return nil, nil, err
	}
	kept, old := sortOut(all, r.keeping(), r.now)
	for _, one := range old {
		switch file, err := r.place.Stat(ctx, one.Metadata); {
		case ignoreMissing(err) != nil:
			return nil, nil, err
		case file.Retained():
			kept = append(kept, one)
		default:
			expired = append(expired, one)
		}
	}
	return kept, expired, nil
}

// sweep removes blobs that are not needed, and halves of blobs. Those that object lock protects go with a later sweep.
func (r *round) sweep(ctx context.Context, needed blobSet) error {
	return r.place.EachBlob(ctx, func(name string) error {
		if needed[hashName(name)] {
			return nil
		}
		if err := r.remove(ctx, name); !errors.Is(err, place.ErrRetained) {
			return err
		}
		return nil
	})
}

func (r *round) remove(ctx context.Context, name string) error {
	if err := r.lock.Check(); err != nil {
		return err
	}
	return r.place.Remove(ctx, name)
}
