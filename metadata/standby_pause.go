package metadata

import (
	"errors"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/proto"
)

// PauseOutdated pauses a mirror, a webhook or retention in a state that may be out of date, as after a restore or a forced promotion.
func PauseOutdated(record pb.Message) {
	switch r := record.(type) {
	case *proto.Mirror: // It would send old tags to the other registry, or undo the restore.
		r.Paused = true
		r.Confirmed = ""
	case *proto.Webhook: // This may be a rehearsal, which must start no deployment.
		r.Paused = true
	case *proto.Settings: // The last pulls are unknown.
		r.RetentionPaused = true
	}
}

// pauseAll is PauseOutdated for the whole state.
func (c *commandTx) pauseAll(settings *proto.Settings) error {
	PauseOutdated(settings)
	c.republish = true
	if err := c.put(bucketCluster, []byte(keySettings), settings); err != nil || c.level < RescueLevel {
		return err
	}
	mirrors, mirrorsErr := c.view.recordsIn[*proto.Mirror](mirrorTable.bucket, span{})
	hooks, hooksErr := c.view.recordsIn[*proto.Webhook](webhookTable.bucket, span{})
	if err := errors.Join(mirrorsErr, hooksErr); err != nil {
		return err
	}
	for _, mirror := range mirrors {
		PauseOutdated(mirror)
		mirror.Revision = c.At.LogIndex
		if err := mirrorTable.put(c, mirror); err != nil {
			return err
		}
	}
	for _, hook := range hooks {
		PauseOutdated(hook)
		hook.Revision = c.At.LogIndex
		if err := webhookTable.put(c, hook); err != nil {
			return err
		}
	}
	return nil
}
