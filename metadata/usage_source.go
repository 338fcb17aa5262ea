package metadata

import (
	"context"

	"github.com/atollregistry/atoll/proto"
)

// Some registries tell both when an image was pushed and when it was pulled. An import brings these times along, and retention goes
// on where that registry has left off. The push alone would not do: an old image that is in use would look abandoned.

// SourceUseLevel is the level from which a manifest may be put with a SourceUse.
const SourceUseLevel = 3

// noteSourceUse records the times of a manifest at its source. They only move forward, and a manifest that was here without them
// keeps its own age, so nobody can make another's image older.
func (c *commandTx) noteSourceUse(command *proto.PutManifest, known bool) error {
	use := command.GetSourceUse()
	if use == nil {
		return nil
	}
	return c.editActivity(command.GetRepository(), command.GetManifest().GetDigest(), func(a *proto.Activity) {
		if !known || a.GetSourcePushedUnixMs() != 0 {
			a.SourcePushedUnixMs = max(a.GetSourcePushedUnixMs(), min(use.GetPushedUnixMs(), c.now))
		}
		if pulled := min(use.GetPulledUnixMs(), c.now); pulled > a.GetPulledByDigestUnixMs() {
			a.PulledUnixMs, a.PulledByDigestUnixMs, a.PulledLogIndex = max(a.GetPulledUnixMs(), pulled), pulled, c.At.LogIndex
		}
	})
}

// forgetSourcePush lets a deleted manifest that is pushed again be as young as that push.
func (c *commandTx) forgetSourcePush(repository, digest string) error {
	if c.level < SourceUseLevel {
		return nil
	}
	return c.editActivity(repository, digest, func(a *proto.Activity) { a.SourcePushedUnixMs = 0 })
}

// SourceUse returns what an import need not tell again of a manifest. Error: ErrUnavailable.
func (s *Store) SourceUse(ctx context.Context, repository, digest string) (*proto.SourceUse, error) {
	use := &proto.SourceUse{}
	return use, s.readNamed(ctx, func(v view) error {
		activity, err := v.activity(repository, digest)
		use.PushedUnixMs, use.PulledUnixMs = activity.GetSourcePushedUnixMs(), activity.GetPulledByDigestUnixMs()
		return err
	})
}
