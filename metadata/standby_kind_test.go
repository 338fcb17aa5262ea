package metadata

import (
	"maps"
	"slices"
	"testing"
)

// A new kind is surveyed without being listed anywhere. Only the trail can tell a failback which site has changed or deleted a rule.
func TestSurveyedRulesAreOnTheTrail(t *testing.T) {
	surveyed, actions := SurveyedRules(), slices.Collect(maps.Values(ruleActions))
	for _, name := range surveyed {
		if !slices.Contains(actions, ruleAction{kind: name}) {
			t.Errorf("no command writes %s on the trail: set writes in its commandKind, or unsurveyed in declareFollowing", name)
		}
		if followedKinds()[name].Key == "" && !slices.Contains(actions, ruleAction{kind: name, removes: true}) {
			t.Errorf("no command removes %s on the trail: set removes in its commandKind, or unsurveyed in declareFollowing", name)
		}
	}
	for action, rule := range ruleActions {
		if action == 0 || !slices.Contains(surveyed, rule.kind) {
			t.Errorf("%v is declared for %s: that requires an action, and a kind that is surveyed", action, rule.kind)
		}
	}
}

func TestRulesOfTheLastReleaseAreSurveyed(t *testing.T) {
	for _, name := range []string{
		"accounts", "edge-groups", "issuers", "mirrors", "policy", "projects", "rulings", "settings", "signers", "upstreams", "webhooks",
	} {
		if !slices.Contains(SurveyedRules(), name) {
			t.Errorf("a failback would drop changes of %s without a word", name)
		}
	}
}
