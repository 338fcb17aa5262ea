package metadata

import (
	"testing"

	"github.com/atollregistry/atoll/proto"
)

// The leader changes settings too, as when it ends a re-encoding. That must not fail an operator's command.
func TestSettingsChangedAtTheSameTime(t *testing.T) {
	s, _ := openEmptyStore(t, StoreConfig{})
	raiseTo(t, s, NewestLevel)
	noError(t, s.ChangeSettings(t.Context(), func(settings *proto.Settings) {
		if !settings.GetRebalancePaused() {
			noError(t, s.ChangeSettings(t.Context(), func(meanwhile *proto.Settings) { meanwhile.RebalancePaused = true }))
		}
		settings.UpgradeHeld = true
	}))
	if settings := s.LocalSettings(); !settings.GetRebalancePaused() || !settings.GetUpgradeHeld() {
		t.Errorf("the settings lack one of both changes: %v", settings)
	}
}
