package nodetest

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/node/settings"
)

// auditedPages replaces the forms that TestRoles sends to no effect, and has the pages that are dry runs of a change.
var auditedPages = map[string]roleRequest{
	"POST /ui/mirror":   {path: "/ui/mirror?name=west", body: "do=resume"},
	"POST /ui/webhook":  {path: "/ui/webhook?name=deploy", body: "do=resume"},
	"POST /ui/robots":   {path: "/ui/robots", body: "do=create&name=new"},
	"POST /ui/accounts": {path: "/ui/accounts", body: "do=password&name=idle"},
	"POST /ui/cluster":  {path: "/ui/cluster", body: "do=unfreeze"},
	"POST /ui/upgrade":  {path: "/ui/upgrade", body: "do=hold"},
	"GET /ui/departure": {path: "/ui/departure?kind=user&name=idle&do=remove"},
	"GET /ui/garbage":   {path: "/ui/garbage"},
}

// TestAuditor asks for everything that TestRoles knows, which is every route and page.
func TestAuditor(t *testing.T) {
	t.Parallel()
	x := startRoles(t, func(cfg *settings.Config) { cfg.Auth.Enabled = true })
	x.node.cluster.addUser("auditor", "password of auditor")
	x.node.cluster.setPolicy(rolesPolicy + `- {repositories: ["**"], subjects: ["user:auditor", "robot:spy"], rights: [audit]}`)
	x.node.plantSecrets(t)
	ways := x.ways("auditor")
	_, before := x.ask(http.MethodGet, "/api/v1/configuration", "", ways["password"])
	refusedChanges := 0
	check := func(requests []roleRequest, prefix, way string) {
		for _, request := range requests {
			if other, found := auditedPages[request.route]; found {
				request = roleRequest{route: request.route, path: other.path, body: other.body}
			}
			reads, allowed := request.method() == http.MethodGet, strings.Fields(request.may)
			if !reads && slices.Contains(allowed, "idle") { // Every user may try these.
				continue
			}
			status, answer := x.ask(request.method(), prefix+request.path, request.body, ways[way])
			may := reads && slices.Contains(allowed, "operator")
			if (status == http.StatusForbidden) == may || status >= http.StatusInternalServerError || strings.Contains(answer, plantedSecret) {
				t.Errorf("%s %s: %d %.300s", request.route, request.path, status, answer)
			}
			if !reads {
				refusedChanges++
			}
		}
	}
	check(registryRoles, "", "password")
	check(apiRoles, "/api/v1", "password")
	check(pageRoles, "", "cookie")
	t.Logf("%d changes were refused", refusedChanges)
	for path, want := range map[string]string{
		"/api/v1/configuration": before, "/api/v1/me": `"operates":false,"audits":true,"administers":false`, "/api/v1/log": unseen,
		"/api/v1/accounts": "puller", "/api/v1/webhooks/deploy": "deploy", "/api/v1/mirrors/west": "west", "/api/v1/issuers/prod": "prod",
		"/ui/policy": "you can change nothing here",
	} {
		status, answer := x.ask(http.MethodGet, path, "", ways["password"])
		if status != http.StatusOK || !strings.Contains(answer, want) || strings.Contains(answer, plantedSecret) {
			t.Errorf("%s: %d %.600s", path, status, answer)
		}
	}
	spy := `{"kind": "robot", "name": "spy", "rules": [{"repositories": ["team/**"], "rights": ["pull"]}]}`
	if status, answer := x.ask(http.MethodPost, "/api/v1/accounts", spy, x.ways("lead")["password"]); status != http.StatusConflict {
		t.Errorf("a team's admin makes a robot that audits: %d %s", status, answer)
	}
}
