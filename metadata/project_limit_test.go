package metadata

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/atollregistry/atoll/proto"
)

func TestUpgradedClusterIsToldOfLimits(t *testing.T) {
	t.Parallel()
	s, _ := openEmptyStore(t, StoreConfig{})
	raiseTo(t, s, sharesLevel-1)
	noError(t, s.submit(t.Context(), &proto.PutProject{Project: &proto.Project{Name: "ci"}}))
	decide := func(settings *proto.Settings) {
		for _, limit := range ProjectLimits() {
			*limit.In(settings) = &proto.ProjectLimit{}
		}
	}
	raiseTo(t, s, ServedLevel)
	if notes := fmt.Sprint(s.LimitNotes()); tagLimit.Of(s.LocalSettings(), "ci") != 0 || !strings.Contains(notes, "settings set projects.max-tags 250000") {
		t.Errorf("after the upgrade: %s", notes)
	}
	noError(t, s.ChangeSettings(t.Context(), decide))
	if notes := s.LimitNotes(); notes != nil {
		t.Errorf("after the decision: %q", notes)
	}
}

func TestChangesAreSlowedBeforeTheyAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var rates changeRates
		for i, step := range []struct {
			project string
			changes int
			wait    time.Duration
		}{
			{"ci", 64, 0}, {"ci", 9, 9 * time.Second}, {"ci", 5, 14 * time.Second}, {"ci", 1, 10 * time.Second}, {"pay", 1, 0},
		} {
			if wait := rates.reserve(step.project, 60, step.changes); wait != step.wait {
				t.Errorf("step %d waits %s, not %s", i, wait, step.wait)
			}
		}
	})
}
