package web

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/projects"
)

func TestRuleIsChangedInAFormOnlyIfThatHoldsAllOfIt(t *testing.T) {
	project := projects.Project{
		Revision: 7, Immutable: []projects.ImmutableEntry{{Tags: []string{"v*", "stable"}}},
		Retention: []projects.RetentionEntry{{Newest: 20, PushedWithin: "14d"}, {Newest: 20, ByImage: true}, {PushedWithin: "12h"}},
	}
	v := projectView{RuleForms: ruleFormsOf(httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil), project, false)}
	for number, want := range map[int]string{1: "retention-add-1", 2: "rules-save", 3: "rules-save"} {
		if got := v.FormFor("retention-add", number); got != want {
			t.Errorf("rule %d is changed in %s, want %s", number, got, want)
		}
	}
	retention, immutable := v.RuleForms["retention-add"][1], v.RuleForms["immutable-add"][1]
	if retention.Get("newest") != "20" || retention.Get("pushed") != "14" || retention.Revision != 7 || immutable.Get("tags") != "v*, stable" {
		t.Errorf("the forms have %v and %v", retention, immutable)
	}
}
