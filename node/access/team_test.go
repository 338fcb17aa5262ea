package access

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	atoll "github.com/atollregistry/atoll/proto"
)

const leadsPolicy = `rules:
- {repositories: ["team/**"], subjects: ["group:leads"], rights: [admin]}
- {repositories: ["base/**"], subjects: [authenticated, "robot:*"], rights: [pull]}
- {repositories: ["live/**"], subjects: ["robot:deploy-*", "group:deployers"], rights: [push]}
- {repositories: ["**"], subjects: ["user:root"], rights: [admin]}
`

func person(name string, groups ...string) login.Identity {
	return login.Identity{Subject: policy.Subject{Kind: policy.User, Name: name, Groups: groups}, Method: login.MethodPassword, Presented: true}
}

// openTeam is a desk in a cluster where those in the group leads administer team/**.
func openTeam(t *testing.T) *desk {
	t.Helper()
	d := openDesk(t)
	d.setPolicy(leadsPolicy)
	return d
}

func (d *desk) setPolicy(text string) {
	d.t.Helper()
	parsed, err := policy.Parse([]byte(text))
	if err == nil {
		err = d.store.PutPolicy(d.t.Context(), d.store.LocalPolicy().Revision(), parsed)
	}
	if err != nil {
		d.t.Fatal(err)
	}
}

// refusal returns the answer to a request, which has to be refused.
func (d *desk) refusal(who login.Identity, method, path, body string) string {
	d.t.Helper()
	r := httptest.NewRequest(method, api.Prefix+path, bytes.NewReader([]byte(body)))
	r.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	d.api.ServeHTTP(w, r.WithContext(api.WithCaller(d.t.Context(), who, api.Client{})))
	if w.Code < 400 {
		d.t.Errorf("%s %s by %s: %d %s", method, path, who.Name(), w.Code, w.Body)
	}
	return w.Body.String()
}

// names are the robots that somebody is shown.
func (d *desk) names(who login.Identity) (names []string) {
	d.t.Helper()
	var robots []access.Account
	if status := d.ask(who, http.MethodGet, "/accounts?kind=robot", "", &robots); status != http.StatusOK {
		d.t.Errorf("list of robots: %d", status)
	}
	for _, robot := range robots {
		names = append(names, robot.Name)
	}
	return names
}

func (d *desk) robotRights(name, repository string) string {
	d.t.Helper()
	record, err := d.store.LocalAccount(name)
	if err != nil {
		d.t.Fatal(err)
	}
	return d.store.LocalPolicy().Rights(metadata.SubjectOf(record), repository).String()
}

// A team's robot from its first secret to its end, by different admins of the team.
func TestTeamManagesItsRobots(t *testing.T) {
	t.Parallel()
	d := openTeam(t)
	lead, other, root := person("lea", "leads"), person("leo", "leads"), person("root")
	var made, rotated access.AccountAnswer
	if status := d.ask(lead, http.MethodPost, "/accounts", `{"name": "CI", "kind": "robot", "rules": [{"repositories": ["team/app"], "rights": ["push"]}]}`, &made); status != http.StatusOK {
		t.Fatalf("created: %d", status)
	}
	logsIn := func(secret access.Secret) bool {
		record, err := d.store.LocalAccount("ci")
		_, ok := metadata.CheckLogin(record, string(secret), time.Now())
		return err == nil && ok
	}
	if !logsIn(made.Secret) || d.robotRights("ci", "team/app") != "pull, push" || d.robotRights("ci", "team/api") != "nothing" || d.robotRights("ci", "base/go") != "pull" {
		t.Errorf("the robot is %+v", made)
	}
	if status := d.ask(other, http.MethodPatch, "/accounts/ci", `{"kind": "robot", "rotate": {"keep": 0}}`, &rotated); status != http.StatusOK || !logsIn(rotated.Secret) || logsIn(made.Secret) {
		t.Errorf("rotated: %d", status)
	}
	if status := d.ask(other, http.MethodPatch, "/accounts/ci", `{"kind": "robot", "rules": [{"repositories": ["team/**"], "rights": ["pull"]}]}`, nil); status != http.StatusOK || d.robotRights("ci", "team/api") != "pull" {
		t.Errorf("rights changed: %d", status)
	}
	if status := d.ask(lead, http.MethodPatch, "/accounts/ci", `{"kind": "robot", "revoke": "`+rotated.Account.Secrets[0].ID+`", "disabled": true}`, nil); status != http.StatusOK || logsIn(rotated.Secret) {
		t.Errorf("revoked: %d", status)
	}

	// The robot is the team's: it stays when its maker goes, and when the team loses its repositories, operators have it.
	d.setPolicy(strings.Replace(leadsPolicy, "group:leads", "group:heads", 1))
	d.refusal(lead, http.MethodGet, "/accounts?kind=robot", "")
	head := person("hans", "heads")
	for _, who := range []login.Identity{head, root} {
		if names := d.names(who); !slices.Equal(names, []string{"ci"}) {
			t.Errorf("%s is shown %q", who.Name(), names)
		}
	}
	if status := d.ask(head, http.MethodDelete, "/accounts/ci?kind=robot", "", nil); status != http.StatusOK || len(d.names(root)) > 0 {
		t.Errorf("removed: %d", status)
	}
	for _, line := range []string{
		`"event":"robot add","object":"CI","change":"groups []; rights of its own: push in team/app","subject":"user:lea"`,
		`"event":"robot change","object":"ci","change":"new secret, old ones valid for 0s","subject":"user:leo"`,
		`"event":"robot remove","object":"ci","change":"","subject":"user:hans"`,
	} {
		if strings.Count(d.written.String(), line) != 1 {
			t.Errorf("the log does not have %s:\n%s", line, d.written)
		}
	}
}

// Whoever administers a team gives no more than they have, and learns of no other accounts than their robots.
func TestTeamStaysWithinItsRights(t *testing.T) {
	t.Parallel()
	d := openTeam(t)
	lead, root := person("lea", "leads"), person("root")
	for _, robot := range []string{
		`{"name": "mirror", "kind": "robot", "groups": ["deployers"]}`,
		`{"name": "both", "kind": "robot", "rules": [{"repositories": ["team/app", "live/app"], "rights": ["pull"]}]}`,
		`{"name": "deploy-app", "kind": "robot", "rules": [{"repositories": ["team/app"], "rights": ["pull"]}]}`,
		`{"name": "promoted", "kind": "robot", "groups": ["deployers"], "rules": [{"repositories": ["team/app"], "rights": ["pull"]}]}`,
		`{"name": "grouped", "kind": "robot", "groups": ["testers"], "rules": [{"repositories": ["team/app"], "rights": ["pull"]}]}`,
	} {
		if status := d.ask(root, http.MethodPost, "/accounts", robot, nil); status != http.StatusOK {
			t.Fatalf("%s: %d", robot, status)
		}
	}
	if names := d.names(lead); !slices.Equal(names, []string{"grouped"}) {
		t.Errorf("the team's admin is shown %q", names)
	}

	const rules = `"rules": [{"repositories": ["team/app"], "rights": ["push"]}]`
	taken := d.refusal(lead, http.MethodPost, "/accounts", `{"name": "ann", "kind": "robot", `+rules+`}`)
	for _, name := range []string{"mirror", "deploy-app", "deploy-free"} { // the last one is only in the policy
		if got := d.refusal(lead, http.MethodPost, "/accounts", `{"name": "`+name+`", "kind": "robot", `+rules+`}`); got != strings.ReplaceAll(taken, "ann", name) {
			t.Errorf("%s is refused in other words than a user's name: %s", name, got)
		}
	}
	for _, request := range []struct{ method, query, body string }{
		{http.MethodGet, "?kind=robot", ""}, {http.MethodDelete, "?kind=robot", ""}, {http.MethodPatch, "", `{"kind": "robot", "rotate": {"keep": 0}}`},
	} {
		unknown := d.refusal(lead, request.method, "/accounts/nothing"+request.query, request.body)
		for _, name := range []string{"ann", "mirror", "both", "deploy-app", "promoted"} {
			if got := d.refusal(lead, request.method, "/accounts/"+name+request.query, request.body); got != strings.ReplaceAll(unknown, "nothing", name) {
				t.Errorf("%s of %s is refused in other words than of nothing: %s", request.method, name, got)
			}
		}
	}
	for what, body := range map[string]string{
		"more repositories": `{"name": "new", "kind": "robot", "rules": [{"repositories": ["team/app", "**"], "rights": ["pull"]}]}`,
		"to operate":        `{"name": "new", "kind": "robot", "rules": [{"repositories": ["team/**"], "rights": ["operate"]}]}`,
		"a group":           `{"name": "new", "kind": "robot", "groups": ["leads"], ` + rules + `}`,
		"no rights":         `{"name": "new", "kind": "robot"}`,
		"a user":            `{"name": "new", "kind": "user"}`,
		"nothing known":     `{"name": "new", "kind": "machine", ` + rules + `}`,
	} {
		d.refusal(lead, http.MethodPost, "/accounts", body)
		if _, err := d.store.LocalAccount("new"); err == nil {
			t.Fatalf("%s: created", what)
		}
	}
	for _, change := range []string{
		`{"kind": "robot", "add_groups": ["leads"]}`, `{"kind": "robot", "remove_groups": ["testers"]}`, `{"kind": "robot", "rules": []}`,
		`{"kind": "robot", "rules": [{"repositories": ["live/**"], "rights": ["pull"]}]}`, `{"kind": "robot", "password": "a password"}`, `{"kind": "user", "disabled": true}`,
	} {
		before, err := d.store.LocalAccount("grouped")
		if err != nil {
			t.Fatal(err)
		}
		d.refusal(lead, http.MethodPatch, "/accounts/grouped", change)
		if after, err := d.store.LocalAccount("grouped"); err != nil || after.String() != before.String() {
			t.Errorf("%s: the robot is now %v", change, after)
		}
	}
	d.refusal(lead, http.MethodGet, "/accounts?kind=user", "")
	if status := d.ask(lead, http.MethodPatch, "/accounts/grouped", `{"kind": "robot", "rotate": {"keep": 0}}`, nil); status != http.StatusOK {
		t.Errorf("a robot in a group without rights: %d", status)
	}
}

// Once the policy has rules for a name that is free, no team gets a robot of that name, however close it was.
func TestPolicyTakesNamesAtOnce(t *testing.T) {
	t.Parallel()
	d := openTeam(t)
	lead := person("lea", "leads")
	for round := range 50 {
		name := fmt.Sprint("robot-", round)
		var status int
		var asked sync.WaitGroup
		asked.Go(func() {
			status = d.ask(lead, http.MethodPost, "/accounts", `{"name": "`+name+`", "kind": "robot", "rules": [{"repositories": ["team/app"], "rights": ["push"]}]}`, nil)
		})
		d.setPolicy(leadsPolicy + `- {repositories: ["live/**"], subjects: ["robot:` + name + `"], rights: [push]}`)
		_, err := d.store.LocalAccount(name)
		asked.Wait()
		if (err == nil) != (status == http.StatusOK) {
			t.Errorf("%s: there was one (%v) when the policy had changed, and the team was told %d", name, err, status)
		}
	}
}

func TestTeamHasRoom(t *testing.T) {
	t.Parallel()
	d := openTeam(t)
	robot := &atoll.Account{Kind: atoll.AccountKind_ACCOUNT_KIND_ROBOT, Rules: []*atoll.PolicyRule{{Repositories: []string{"team/app"}, Rights: []string{"pull"}}}}
	for i := range maxTeamRobots {
		robot.Name = fmt.Sprint("robot-", i)
		if err := d.store.PutAccount(t.Context(), robot, nil); err != nil {
			t.Fatal(err)
		}
	}
	begun := time.Now()
	if names := d.names(person("lea", "leads")); len(names) != maxTeamRobots {
		t.Errorf("%d robots are listed", len(names))
	}
	t.Logf("%d robots are listed in %v", maxTeamRobots, time.Since(begun))
	if got := d.refusal(person("lea", "leads"), http.MethodPost, "/accounts", `{"name": "one", "kind": "robot", "rules": [{"repositories": ["team/app"], "rights": ["push"]}]}`); !strings.Contains(got, "robots, the maximum") {
		t.Errorf("one too many: %s", got)
	}
	if status := d.ask(person("root"), http.MethodPost, "/accounts", `{"name": "one", "kind": "robot"}`, nil); status != http.StatusOK {
		t.Errorf("an operator makes one more: %d", status)
	}
	if err := d.store.RestoreProject(t.Context(), &atoll.Project{Name: "team"}); err != nil {
		t.Fatal(err)
	}
	if status := d.ask(person("lea", "leads"), http.MethodPost, "/accounts", `{"name": "team+ci", "kind": "robot"}`, nil); status != http.StatusOK {
		t.Errorf("a project has no room of its own: %d", status)
	}
}
