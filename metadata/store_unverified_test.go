package metadata

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// acceptingLog answers every command with success.
type acceptingLog struct{}

func (acceptingLog) Propose(context.Context, []byte) ([]byte, uint64, error) { return nil, 0, nil }

func (acceptingLog) ReadIndex(context.Context) error { return nil }

func TestUnverifiedStateDecidesNoDeletion(t *testing.T) {
	m, err := OpenMachine(MachineConfig{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	s := NewStore(m, acceptingLog{}, StoreConfig{Verified: m.Verified, ReadTimeout: time.Millisecond})
	deleteTag := &proto.Command_DeleteTag{DeleteTag: &proto.DeleteTag{}}
	waits := map[*proto.Command]bool{
		{Body: deleteTag}:                                                                            false,
		{Body: deleteTag, Forever: true}:                                                             true,
		{Body: &proto.Command_Prune{Prune: &proto.Prune{}}}:                                          true,
		{Body: &proto.Command_CollectNow{CollectNow: &proto.CollectNow{}}}:                           true,
		{Body: &proto.Command_DropUnfinished{DropUnfinished: &proto.DropUnfinished{}}}:               true,
		{Body: &proto.Command_DropHistory{DropHistory: &proto.DropHistory{Reason: droppedForSpace}}}: true,
		{Body: &proto.Command_DropHistory{DropHistory: &proto.DropHistory{Reason: droppedForQuota}}}: false,
		{Body: &proto.Command_Expire{Expire: &proto.Expire{BlobsBeforeUnixMs: 1}}}:                   true,
		{Body: &proto.Command_Expire{Expire: &proto.Expire{Limit: releaseLimit}}}:                    false,
	}
	for _, unverified := range []bool{true, false} {
		for command, wait := range waits {
			if _, err := s.propose(t.Context(), command); errors.Is(err, ErrUnverified) != (wait && unverified) {
				t.Errorf("unverified %t, %v: %v", unverified, command, err)
			}
		}
		if _, _, err := s.LiveShards(t.Context(), nil); errors.Is(err, ErrUnverified) != unverified {
			t.Errorf("unverified %t, the sweep's question: %v", unverified, err)
		}
		if err := m.Verify(); err != nil {
			t.Fatal(err)
		}
	}
}
