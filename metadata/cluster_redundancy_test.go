package metadata

import (
	"testing"

	"github.com/atollregistry/atoll/proto"
)

// A restore brings the setting back, but does not override what the operator has chosen for the new cluster.
func TestRedundancyIsImported(t *testing.T) {
	t.Parallel()
	s, _ := openStore(t, StoreConfig{})
	joinNodes(t, s, "n1")
	restore := func(redundancy proto.Redundancy) error {
		return s.Import(t.Context(), &proto.Import{Settings: &proto.Settings{Redundancy: redundancy}})
	}
	noError(t, restore(proto.Redundancy_REDUNDANCY_ZONE))
	noError(t, restore(proto.Redundancy_REDUNDANCY_NODE))
	if got := s.LocalSettings().GetRedundancy(); got != proto.Redundancy_REDUNDANCY_ZONE {
		t.Errorf("redundancy is %v", got)
	}
	unknown := s.ChangeSettings(t.Context(), func(settings *proto.Settings) { settings.Redundancy = 9 })
	expectError(t, "an unknown value", unknown, ErrInvalid)
}
