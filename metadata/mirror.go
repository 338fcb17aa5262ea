package metadata

import (
	"cmp"
	"context"
	"errors"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

const (
	// mirrorsLevel is the level from which there are mirrors.
	mirrorsLevel = 2
	// MirrorPauseLevel is the level from which a run records the pause that the other registry has asked for.
	MirrorPauseLevel = 3
	// MaxMirrors bounds their number: the leader runs them all.
	MaxMirrors = 50
)

var mirrorTable = declareTable(&table[*proto.Mirror]{
	bucket:  "mirrors",
	level:   mirrorsLevel,
	noun:    "mirror",
	plural:  "mirrors",
	limit:   MaxMirrors,
	backup:  withoutClearSecrets[*proto.Mirror](restored("id", "revision")),
	dump:    "mirrors",
	defines: DefinesMirror,
	definition: func(s *Store, mirror *proto.Mirror) (pb.Message, error) {
		progress, err := s.MirrorProgress(mirror)
		return &proto.PutMirror{Mirror: mirror, Source: progress.GetSource()}, err
	},
})

// bucketMirrorProgress says how each mirror is doing, by its name.
var bucketMirrorProgress = declareBucket("mirror-progress", mirrorsLevel, &proto.MirrorProgress{}, restoredKeys, NotDumped)

func init() {
	declareCommand((*commandTx).putMirror, commandKind{
		level:   mirrorsLevel,
		action:  proto.ChangeAction_CHANGE_ACTION_MIRROR_CHANGED,
		writes:  string(mirrorTable.bucket),
		subject: func(c *proto.Command) string { return c.GetPutMirror().GetMirror().GetName() },
	})
	declareCommand((*commandTx).deleteMirror, commandKind{
		level:   mirrorsLevel,
		action:  proto.ChangeAction_CHANGE_ACTION_MIRROR_DELETED,
		removes: string(mirrorTable.bucket),
		subject: func(c *proto.Command) string { return c.GetDeleteMirror().GetName() },
	})
	declareCommand((*commandTx).advanceMirror, commandKind{level: mirrorsLevel})
}

func (c *commandTx) putMirror(command *proto.PutMirror) error {
	next := pb.CloneOf(command.GetMirror())
	old, err := mirrorTable.checkPut(c, next, next.GetRevision())
	if err != nil {
		return err
	}
	next.Id = cmp.Or(old.GetId(), c.At.LogIndex)
	next.Revision = c.At.LogIndex
	if next.Account, err = c.mirrorKeeper(old, next); err != nil {
		return err
	}
	if old.GetId() == 0 {
		progress := &proto.MirrorProgress{Name: next.GetName(), Id: next.GetId(), Source: command.GetSource()}
		if err := c.put(bucketMirrorProgress, keyOf(next.GetName()), progress); err != nil {
			return err
		}
	}
	return mirrorTable.put(c, next)
}

// mirrorKeeper returns the account that answers for a mirror after a change.
func (c *commandTx) mirrorKeeper(old, next *proto.Mirror) (string, error) {
	switch {
	case c.level < TombstonesLevel:
		return "", nil
	case old.GetId() == 0: // One from a backup has its own.
		return cmp.Or(next.GetAccount(), c.account), nil
	case old.GetUrl() != next.GetUrl(), old.GetAccount() == "": // An earlier release has not recorded one.
		return c.account, nil
	}
	return c.keeperAfter(old.GetAccount(), old.GetPaused() && !next.GetPaused())
}

func (c *commandTx) deleteMirror(command *proto.DeleteMirror) error {
	name := command.GetName()
	if _, err := mirrorTable.unchanged(c, name, command.GetRevision()); err != nil {
		return err
	}
	return errors.Join(c.Remove(bucketMirrorProgress, keyOf(name)), mirrorTable.remove(c, name))
}

func (c *commandTx) advanceMirror(command *proto.AdvanceMirror) error {
	next := command.GetProgress()
	old, err := c.mirrorProgress(next.GetName(), next.GetId())
	if err != nil || old == nil {
		return err
	}
	if cmp.Or(cmp.Compare(next.GetSinceIndex(), old.GetSinceIndex()), cmp.Compare(next.GetSerial(), old.GetSerial())) <= 0 {
		return nil // it came late
	}
	return c.put(bucketMirrorProgress, keyOf(next.GetName()), next)
}

// mirrorProgress returns nil if there is no mirror of that name and id.
func (v view) mirrorProgress(name string, id uint64) (*proto.MirrorProgress, error) {
	progress, err := v.findRecord[*proto.MirrorProgress](bucketMirrorProgress, keyOf(name))
	if err != nil || progress.GetId() != id {
		return nil, err
	}
	return progress, nil
}

// LocalMirrors returns all mirrors by name, without asking other nodes. Callers must not change them.
func (s *Store) LocalMirrors() []*proto.Mirror { return mirrorTable.local(s.machine) }

// MirrorsChanged returns a channel that is closed when LocalMirrors may have changed.
func (s *Store) MirrorsChanged() <-chan struct{} { return mirrorTable.changed(s.machine).Next() }

// Mirror returns a copy of a mirror, or nil if there is none. Error: ErrUnavailable.
func (s *Store) Mirror(ctx context.Context, name string) (*proto.Mirror, error) {
	if err := s.CatchUp(ctx); err != nil {
		return nil, err
	}
	return pb.CloneOf(mirrorTable.localNamed(s.machine, name)), nil
}

// MirrorProgress returns how a mirror is doing by this node's state, or nil if it is gone.
func (s *Store) MirrorProgress(mirror *proto.Mirror) (*proto.MirrorProgress, error) {
	return s.readLocal(func(v view) (*proto.MirrorProgress, error) { return v.mirrorProgress(mirror.GetName(), mirror.GetId()) })
}

// PutMirror creates a mirror, or changes the revision that it names. Errors: ErrChanged, ErrInvalid, ErrLevel, ErrUnavailable,
// ErrOutcomeUnknown.
func (s *Store) PutMirror(ctx context.Context, put *proto.PutMirror) error {
	if mirror := put.GetMirror(); mirror.GetSealed() != nil && (mirror.GetUser() == "" || mirror.GetPasswordFile() != "") {
		mirror.Sealed = nil // It no longer needs the lost password.
	}
	if mirror := put.GetMirror(); mirror != nil && s.Level() < PrivacyLevel {
		mirror.PublishesPrivate = nil // The status names it once the level has begun.
	}
	return s.submit(ctx, put)
}

// DeleteMirror deletes a mirror, unless it has changed since it was read. Errors: those of PutMirror.
func (s *Store) DeleteMirror(ctx context.Context, mirror *proto.Mirror) error {
	return s.submit(ctx, &proto.DeleteMirror{Name: mirror.GetName(), Revision: mirror.GetRevision()})
}

// AdvanceMirror records how a mirror is doing. Errors: ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) AdvanceMirror(ctx context.Context, progress *proto.MirrorProgress) error {
	return s.submit(ctx, &proto.AdvanceMirror{Progress: progress})
}
