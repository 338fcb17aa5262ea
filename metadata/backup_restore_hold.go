package metadata

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/atollregistry/atoll/proto"
)

// The restore of a backup sends a repository's layers hours before its manifests, and may rest for days after a failure. So while
// one is unfinished, nodes propose no collection of what has come since it began.

// restoreHoldLevel is the level from which a restore records when it began. One that 0.2.0 has left incomplete holds nothing back.
const restoreHoldLevel = 3

// ErrNoRestore says that there is no unfinished restore to abandon.
var ErrNoRestore = errors.New("no restore is unfinished")

// UnfinishedRestore returns the restore of a backup that is running, was interrupted or has left something out; nil if there is
// none. It asks no other nodes. The message is shared: callers must not change it.
func (s *Store) UnfinishedRestore() *proto.Restore { return unfinishedRestore(s.LocalSettings()) }

func unfinishedRestore(settings *proto.Settings) *proto.Restore {
	if r := settings.GetRestore(); r.GetBeganUnixMs() != 0 && !r.GetComplete() && !r.GetAbandoned() {
		return r
	}
	return nil
}

// heldFrom returns the time from which nothing may be collected.
func (s *Store) heldFrom() int64 {
	if r := s.UnfinishedRestore(); r != nil {
		return r.GetBeganUnixMs()
	}
	return math.MaxInt64
}

// NoteRestore records that the backup of a cluster at a log index is being restored, or that this is complete. Errors: those of
// ChangeSettings, and ErrLevel.
func (s *Store) NoteRestore(ctx context.Context, cluster string, logIndex uint64, complete bool) error {
	// Records are dated by the state's clock, which is never behind the time of a command.
	now := s.commandTime().UnixMilli()
	err := s.ChangeSettings(ctx, func(settings *proto.Settings) {
		next := &proto.Restore{ClusterId: cluster, LogIndex: logIndex, Complete: complete, BeganUnixMs: now}
		if last := settings.GetRestore(); last.GetBeganUnixMs() != 0 && !last.GetComplete() {
			next.BeganUnixMs = min(now, last.GetBeganUnixMs())
		}
		settings.Restore = next
	})
	if err != nil || !complete {
		return err
	}
	return s.ClearAwaited(ctx)
}

// AbandonRestore ends an unfinished restore, and keeps what it has brought. Errors: ErrNoRestore, and those of ChangeSettings.
func (s *Store) AbandonRestore(ctx context.Context) error {
	if err := s.CatchUp(ctx); err != nil {
		return err
	}
	if s.UnfinishedRestore() == nil {
		return fmt.Errorf("%w, so nothing was changed", ErrNoRestore)
	}
	if err := s.keepAwaitedNames(ctx); err != nil {
		return err
	}
	return s.ChangeSettings(ctx, func(settings *proto.Settings) {
		if r := unfinishedRestore(settings); r != nil {
			r.Abandoned = true
		}
	})
}

// keepAwaitedNames leaves a tombstone for each repository that an unfinished restore has not brought.
func (s *Store) keepAwaitedNames(ctx context.Context) error {
	if s.Level() < TombstonesLevel {
		return nil
	}
	var names []*proto.Tombstone
	err := s.machine.view(func(v view) error {
		awaited := span{Prefix: keyOf(AwaitedRepository, "")}
		return v.scanRecords(bucketAwaited, awaited, func(_ []byte, name *proto.AwaitedName) error {
			if !s.LocalPolicy().Cached(name.GetRepository()) {
				names = append(names, nameTombstone(name.GetRepository()))
			}
			return nil
		})
	})
	if err != nil {
		return err
	}
	return s.AddTombstones(ctx, names)
}
