package operator

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	atoll "github.com/atollregistry/atoll/proto"
)

// A question that was not understood drops nothing: here there is no store to ask.
func TestCollectRefusesWhatItDoesNotUnderstand(t *testing.T) {
	for _, query := range []string{"?dry-run=yes", "?dry-run=2", "?dry-run=tru"} {
		answer := httptest.NewRecorder()
		request := httptest.NewRequest(http.MethodPost, api.Prefix+"/collect"+query, nil)
		socketOf(&Operations{}).ServeHTTP(answer, request)
		if answer.Code != http.StatusUnprocessableEntity {
			t.Errorf("%s was answered %d", query, answer.Code)
		}
	}
}

// What is collected must not depend on who leads: if it does, the status says so.
func TestStatusTellsOfDifferentCollectSettings(t *testing.T) {
	hour := time.Hour.Milliseconds()
	day := &atoll.CollectSettings{GraceMs: 24 * hour, IntervalMs: hour / 60}
	two := &atoll.CollectSettings{GraceMs: 24 * hour, UntaggedMs: 48 * hour, IntervalMs: hour / 60}
	nodes := map[string]*atoll.HeartbeatResponse{"n1": {Collect: day}, "n2": {Collect: day}, "old": {}}
	var status assessment
	if status.noteUnequalSettings(nodes); len(status.Notes) > 0 {
		t.Errorf("all say the same, the status says %q", status.Notes)
	}
	nodes["n3"] = &atoll.HeartbeatResponse{Collect: two}
	want := "the collect.* settings differ between nodes, and the leader's apply: grace 24h0m0s, untagged 0s, events 0s, interval 1m0s on n1, n2; " +
		"grace 24h0m0s, untagged 48h0m0s, events 0s, interval 1m0s on n3: set the same on all nodes"
	if status.noteUnequalSettings(nodes); !slices.Equal(status.Notes, []string{want}) {
		t.Errorf("the status says %q, not %q", status.Notes, want)
	}
}
