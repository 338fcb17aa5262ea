package metadata

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/loop"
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

func init() {
	declareCommand((*commandTx).putMirror, commandKind{
		level:   mirrorsLevel,
		action:  proto.ChangeAction_CHANGE_ACTION_MIRROR_CHANGED,
		subject: func(c *proto.Command) string { return c.GetPutMirror().GetMirror().GetName() },
	})
	declareCommand((*commandTx).deleteMirror, commandKind{
		level:   mirrorsLevel,
		action:  proto.ChangeAction_CHANGE_ACTION_MIRROR_DELETED,
		subject: func(c *proto.Command) string { return c.GetDeleteMirror().GetName() },
	})
	declareCommand((*commandTx).advanceMirror, commandKind{level: mirrorsLevel})
}

func (c *commandTx) putMirror(command *proto.PutMirror) error {
	name := command.GetMirror().GetName()
	old, err := c.unchangedMirror(name, command.GetMirror().GetRevision())
	if err != nil {
		return err
	}
	if old.GetId() == 0 {
		if err := c.beginMirror(name, command.GetSource()); err != nil {
			return err
		}
	}
	next := pb.CloneOf(command.GetMirror())
	next.Id, next.Revision = cmp.Or(old.GetId(), c.at.logIndex), c.at.logIndex
	c.republish = true
	return c.put(bucketMirrors, keyOf(name), next)
}

func (c *commandTx) beginMirror(name, source string) error {
	_, full, err := c.suffixes(bucketMirrors, span{}, MaxMirrors-1)
	if err != nil {
		return err
	}
	if full {
		return invalid("the cluster has %d mirrors, its limit: remove one", MaxMirrors)
	}
	return c.put(bucketMirrorProgress, keyOf(name), &proto.MirrorProgress{Name: name, Id: c.at.logIndex, Source: source})
}

func (c *commandTx) deleteMirror(command *proto.DeleteMirror) error {
	name := command.GetName()
	if _, err := c.unchangedMirror(name, command.GetRevision()); err != nil {
		return err
	}
	c.republish = true
	return errors.Join(c.remove(bucketMirrorProgress, keyOf(name)), c.remove(bucketMirrors, keyOf(name)))
}

// unchangedMirror returns a mirror, empty if there is none, and refuses the command if its proposer saw another revision.
func (c *commandTx) unchangedMirror(name string, revision uint64) (*proto.Mirror, error) {
	if !isName(name) {
		return nil, invalid("mirror name %q", name)
	}
	mirror := &proto.Mirror{}
	_, err := c.record(bucketMirrors, keyOf(name), mirror)
	if err == nil && mirror.GetRevision() != revision {
		err = refuse(proto.Refusal_REFUSAL_CHANGED, "mirror %s", name)
	}
	return mirror, err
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
	progress := &proto.MirrorProgress{}
	found, err := v.record(bucketMirrorProgress, keyOf(name), progress)
	if err != nil || !found || progress.GetId() != id {
		return nil, err
	}
	return progress, nil
}

// publishedMirrors has the state's mirrors in memory.
type publishedMirrors struct {
	all  atomic.Pointer[[]*proto.Mirror]
	bell loop.Signal
}

func (p *publishedMirrors) publish(v view, level uint32) (err error) {
	var mirrors []*proto.Mirror
	if level >= mirrorsLevel {
		err = v.scan(bucketMirrors, span{}, func(key, value []byte) error {
			mirrors = append(mirrors, &proto.Mirror{})
			return decode(bucketMirrors, key, value, mirrors[len(mirrors)-1])
		})
	}
	if err == nil {
		p.all.Store(&mirrors)
		p.bell.Raise()
	}
	return err
}

// LocalMirrors returns all mirrors by name, without asking other nodes. Callers must not change them.
func (s *Store) LocalMirrors() []*proto.Mirror { return *s.machine.mirrors.all.Load() }

// MirrorsChanged returns a channel that is closed when LocalMirrors may have changed.
func (s *Store) MirrorsChanged() <-chan struct{} { return s.machine.mirrors.bell.Next() }

// Mirror returns a copy of a mirror, or nil if there is none. Error: ErrUnavailable.
func (s *Store) Mirror(ctx context.Context, name string) (*proto.Mirror, error) {
	if err := s.CatchUp(ctx); err != nil {
		return nil, err
	}
	mirrors := s.LocalMirrors()
	if i := slices.IndexFunc(mirrors, func(m *proto.Mirror) bool { return m.GetName() == name }); i >= 0 {
		return pb.CloneOf(mirrors[i]), nil
	}
	return nil, nil
}

// MirrorProgress returns how a mirror is doing by this node's state, or nil if it is gone.
func (s *Store) MirrorProgress(mirror *proto.Mirror) (progress *proto.MirrorProgress, err error) {
	err = s.machine.view(func(v view) error {
		progress, err = v.mirrorProgress(mirror.GetName(), mirror.GetId())
		return err
	})
	return progress, err
}

// PutMirror creates a mirror, or changes the revision that it names. Errors: ErrChanged, ErrInvalid, ErrLevel, ErrUnavailable,
// ErrOutcomeUnknown.
func (s *Store) PutMirror(ctx context.Context, put *proto.PutMirror) error {
	_, err := s.propose(ctx, &proto.Command{Body: &proto.Command_PutMirror{PutMirror: put}})
	return err
}

// DeleteMirror deletes a mirror, unless it has changed since it was read. Errors: those of PutMirror.
func (s *Store) DeleteMirror(ctx context.Context, mirror *proto.Mirror) error {
	_, err := s.propose(ctx, &proto.Command{Body: &proto.Command_DeleteMirror{DeleteMirror: &proto.DeleteMirror{
		Name: mirror.GetName(), Revision: mirror.GetRevision(),
	}}})
	return err
}

// AdvanceMirror records how a mirror is doing. Errors: ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) AdvanceMirror(ctx context.Context, progress *proto.MirrorProgress) error {
	_, err := s.propose(ctx, &proto.Command{Body: &proto.Command_AdvanceMirror{AdvanceMirror: &proto.AdvanceMirror{Progress: progress}}})
	return err
}
