package contents

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
)

func TestPlanOfADeletionKnowsItsCaller(t *testing.T) {
	r := open(t, nil)
	r.pushImage("team/app", []byte(`{}`), []int64{10}, "v1", "v2")
	for _, test := range []struct {
		who  login.Identity
		body string
		// want has the status, the tags that go, and the statuses of the refusals.
		want string
	}{
		{user("ann"), `{"of": "images", "references": ["v1", "none"]}`, "200 [v1] [404]"},
		{robot("ci"), `{"of": "images", "patterns": ["v*"], "forever": true}`, "200 [v1 v2] []"},
		{user("bob"), `{"of": "images", "patterns": ["v*"]}`, "200 [] [403 403]"},
		{user("bob"), `{"of": "images", "references": ["none"]}`, "200 [] [403]"},
		{user("eve"), `{"of": "images", "references": ["v1"]}`, "403 [] []"},
		{user("ann"), `{"of": "repository"}`, "200 [v1 v2] []"},
		{robot("ci"), `{"of": "repository"}`, "403 [] []"},
		{user("ann"), `{"of": "images"}`, "400 [] []"},
		{user("ann"), `{"of": "repository", "references": ["v1"]}`, "400 [] []"},
		{user("ann"), `{"of": "images", "references": ["v*"]}`, "400 [] []"},
		{user("ann"), `{"of": "images", "patterns": ["v[*"]}`, "400 [] []"},
	} {
		w := httptest.NewRecorder()
		request := httptest.NewRequest(http.MethodPost, api.Prefix+"/deletion/plan?repository=team/app", strings.NewReader(test.body))
		request.Header.Set("Content-Type", "application/json")
		r.api.ServeHTTP(w, request.WithContext(api.WithCaller(r.Context(), test.who, api.Client{})))
		var plan DeletionPlan
		r.must(json.Unmarshal(w.Body.Bytes(), &plan))
		var refusals []int
		for _, refused := range plan.Refused {
			refusals = append(refusals, refused.Status)
		}
		if got := fmt.Sprint(w.Code, plan.Tags, refusals); got != test.want {
			t.Errorf("%s as %s: %s, want %s: %s", test.body, test.who.Name(), got, test.want, w.Body)
		}
	}
}

func TestLaterDeletionTakesWhatAnEarlierOneHasSpared(t *testing.T) {
	report := DeletionReport{Tags: []string{"1", "1-amd64"}, Spared: []SparedManifest{{Digest: "shared", Reason: "2 has it"}, {Digest: "prod", Reason: "old"}}}
	report.Add(DeletionReport{Tags: []string{"2", "2-amd64"}, Manifests: []string{"shared"}, Spared: []SparedManifest{{Digest: "prod", Reason: "new"}}})
	if got, want := strings.Join(report.Lines("1", "2"), "; "), "with the 2 tags 1-amd64, 2-amd64; prod stays, since new"; got != want {
		t.Errorf("the report says %q, want %q", got, want)
	}
}
