package metadata

import (
	"context"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/proto"
)

// A large state serves while it is checked. Only that check finds a record that has vanished, and such a record may be all that
// keeps a shard or an image. So nothing is deleted on the word of this node's state until the check has passed.

// verifiedPoll is the pause between two looks at StoreConfig.Verified.
const verifiedPoll = 100 * time.Millisecond

// AwaitVerified returns once this node's state may decide what is deleted. It waits no longer than a read. Error: ErrUnverified.
func (s *Store) AwaitVerified(ctx context.Context) error {
	if s.cfg.Verified == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.ReadTimeout)
	defer cancel()
	for !s.cfg.Verified() {
		if loop.Sleep(ctx, verifiedPoll) != nil {
			return ErrUnverified
		}
	}
	return nil
}

// needsVerifiedState reports whether a command is part of a deletion that its proposer chooses, or of one for good. What a client
// deletes by name does not depend on the proposer's state, and neither does the history that Apply wants gone for a quota.
func needsVerifiedState(command *proto.Command) bool {
	switch body := command.GetBody().(type) {
	case *proto.Command_Prune, *proto.Command_CollectNow, *proto.Command_DropUnfinished:
		return true
	case *proto.Command_DropHistory:
		return body.DropHistory.GetReason() != droppedForQuota
	case *proto.Command_Expire: // Without times it releases the shards of removed nodes, for which repair waits.
		return !pb.Equal(body.Expire, &proto.Expire{Limit: body.Expire.GetLimit()})
	default:
		return command.GetForever()
	}
}
