package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/cluster"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	clusterapi "github.com/atollregistry/atoll/gateway/api/cluster"
)

// setProjectRules looks for parts in the answer's JSON, which has the warnings.
func (s *site) setProjectRules(project, text string, says ...string) {
	s.t.Helper()
	file := filepath.Join(s.t.TempDir(), "rules.yaml")
	filetest.Write(s.t, file, text)
	s.has("the rules of "+project, strings.ReplaceAll(s.atoll("project rules "+project+" "+file+" --json"), `\"`, `"`), says...)
}

func TestTroublesOfProjects(t *testing.T) {
	s := startSite(t, 1)
	endpoint := httptest.NewServer(http.NotFoundHandler())
	defer endpoint.Close()
	s.atoll("project add secret-hook --visibility internal")
	s.atoll("webhook add secret-hook+ci " + endpoint.URL)
	s.build("secret-hook/app", "v1", "{}", "")
	s.policy(`{rules: [], quotas: [{repositories: [secret-1/app], tags: 1}]}`)
	for i := range 6 {
		s.atoll(fmt.Sprintf("project add secret-%d --quota-tags 1", i))
		s.build(fmt.Sprintf("secret-%d/app", i), "v1", "{}", "")
	}
	s.atoll("project show secret-1", "secret-1/** uses 100%", "raise the project's quota", "secret-1/app uses 100%", "raise the quota in the policy", "!secret-0")

	var status clusterapi.Status
	s.await("the status has both kinds of notes", func() bool {
		status = s.printed[clusterapi.Status]("status")
		notes := fmt.Sprint(status.Notes)
		return strings.Contains(notes, "project secret-hook: webhook secret-hook+ci has refused 1") && strings.Contains(notes, "6 projects in all")
	})
	s.has("the notes", fmt.Sprint(status.Notes), "project secret-4: secret-4/** uses", "!secret-5", "!raise it in the policy")
	s.has("the problems", fmt.Sprint(status.Problems), "!secret")
	s.atoll("project show secret-hook", "has refused 1 of its events")

	s.has("the metrics", s.metrics(), `atoll_projects{visibility="private"} 6`,
		`atoll_projects{visibility="internal"} 1`, "atoll_project_webhooks 1",
		`atoll_projects_in_trouble{kind="quota"} 6`, `atoll_projects_in_trouble{kind="webhook"} 1`, "atoll_quota_warnings 0", "!secret-", "!atoll_webhook_")
}

func TestRetentionOfProjects(t *testing.T) {
	s := startSite(t, 1)
	s.atoll("project add pay")
	for _, repository := range []string{"pay/app", "pay/lib", "other"} {
		for _, tag := range []string{"1.0.0", "fixed", "kept", "old", "new"} {
			s.build(repository, tag, fmt.Sprintf(`{"for":%q}`, tag), "")
		}
	}
	s.build("other", "9.9.9", "{}", "")
	s.policy(`{rules: [], immutable: [{repositories: ["**"], tags: [fixed]}], retention: [{repositories: [pay/lib], keep: {tags: [kept]}}]}`)
	s.setProjectRules("pay", `{immutable: [{repositories: ["**"], tags: ["9.*", "1.0.0"]}], retention: [{keep: {tags: [new, "ne.*"]}}]}`,
		`"9.*" matches no existing tag`, "looks like a regular expression", `atoll retention plan "pay/**"`)
	s.has("a project's tag", s.http(403, "DELETE", "/v2/pay/app/manifests/1.0.0", ""), "until an owner of the project changes its rules")
	s.has("the policy's tag", s.http(403, "DELETE", "/v2/pay/app/manifests/fixed", ""), "until an operator changes the policy")

	for _, name := range []string{"pay", "pay/**"} {
		s.atoll("retention plan "+name, "tag kept project rule 1: not kept", "tag old rule 1 and project rule 1: not kept", "3 tags and",
			"!tag fixed", "since they are immutable: 1.0.0, fixed")
	}
	s.has("the page", s.http(200, "GET", "/ui/retention?repository=pay", ""), ">1 of the project<", ">1 of the policy; 1 of the project<")
	s.has("the JSON", s.atoll("retention plan pay/app --json"), `"rules": [], "project_rules": [ 1 ]`)

	// The notice counts from the project's last change of rules, not from that of other settings.
	due := func() int64 {
		return s.printed[cluster.Plan]("retention plan pay/app").Repositories[0].Entries[0].Due.UnixMilli()
	}
	first := due()
	if s.atoll("project change pay --description money"); due() != first {
		t.Error("a description has restarted the notice")
	}
	if s.setProjectRules("pay", `retention: [{keep: {tags: [new]}}]`); due() <= first {
		t.Error("new rules have not restarted the notice")
	}

	// The leader applies a project's rules if the policy has none.
	s.policy(`{rules: [], immutable: [{repositories: ["**"], tags: [fixed]}]}`)
	s.atoll("cluster settings set retention.notice 1s")
	s.await("the leader has deleted", func() bool { return len(s.tags("pay/app")) == 2 })
	s.wantTags("pay/app", "fixed", "new")
	s.wantTags("other", "1.0.0", "9.9.9", "fixed", "kept", "new", "old")
}

func TestProjectNamesAreCompleted(t *testing.T) {
	s := startSite(t, 1)
	for _, name := range []string{"pax", "pay", "payments"} {
		s.atoll("project add " + name)
	}
	for _, command := range []string{"project show DATA", "project rules DATA", "project member add DATA", "webhook list DATA --project"} {
		out, err := runCommand(t, strings.Fields("__complete "+strings.Replace(command, "DATA", "--data="+s.Members[0].Config.Home(), 1)+" pay")...)
		s.has(command, fmt.Sprint(out, err), "pay\npayments\n", "!pax")
	}
}
