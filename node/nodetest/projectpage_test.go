package nodetest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/browsertest"
)

// projectPages is a cluster in which a team gets the project payments.
type projectPages struct {
	t *testing.T
	c *Cluster
	// root is an operator, lea the team's lead. dan becomes a member.
	root, lea, dan *visitor
}

// TestPagesOfProjects has an operator fill in one form for a new team, whose lead does the rest alone.
func TestPagesOfProjects(t *testing.T) {
	needtest.Slow(t, "takes a browser")
	t.Parallel()
	browser := browsertest.StartFor(t)
	c := loggedIn(t, 1)
	c.addUser("lea", "password of lea")
	c.addUser("dan", "password of dan")
	relay := startRelay(t, func() []string { return []string{c.Members[0].Config.Registry.Listen} }) // the browser reaches 127.0.0.1 alone
	visit := func(name string) *visitor {
		v := newVisitor(t, browser, fmt.Sprintf("http://127.0.0.1:%d", relay))
		v.logIn(name)
		return v
	}
	x := &projectPages{t, c, visit("root"), visit("lea"), visit("dan")}
	x.create()
	x.addMember()
	x.addRobot()
	x.addRules()
	x.editRules()
	x.addWebhook()
	x.changeSettings()
	x.leaveAndRemove()
	x.selfService()
}

const paymentsPage = "project?name=payments"

// submit opens the form that has an id, types into its fields, given as name and text in turn, and sends it.
func (v *visitor) submit(id string, pairs ...string) int64 {
	v.t.Helper()
	return v.sendIn("#"+id, "[name=do]", pairs...)
}

// inRow does the same with the form of a button in the row of a table.
func (v *visitor) inRow(name, button string, pairs ...string) int64 {
	v.t.Helper()
	return v.sendIn(rowWith("Actions for "+name)+" form:has([value="+button+"])", "[value="+button+"]", pairs...)
}

func (v *visitor) sendIn(form, button string, pairs ...string) int64 {
	v.t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		v.fill(fmt.Sprintf("%s [name=%s]", form, pairs[i]), pairs[i+1])
	}
	return v.press(form + " " + button)
}

// openTab goes to a tab of the open project.
func (v *visitor) openTab(name string) int64 {
	v.t.Helper()
	return v.press(".tabs [href$='tab=" + name + "']")
}

// push pushes an image with a name and a password, and fails unless it is refused with a text, or is taken if that is empty.
func (x *projectPages) push(name, password, repository, tag, content, refusal string) {
	x.t.Helper()
	m := x.c.Members[0]
	defer func(before *url.Userinfo) { m.User = before }(m.User)
	m.User = url.UserPassword(name, password)
	_, err := x.c.PushImage(repository, tag, [][]byte{[]byte(content)}, m)
	if (err == nil) != (refusal == "") || err != nil && !strings.Contains(err.Error(), refusal) {
		x.t.Fatalf("%s pushes %s:%s: %v, want %q", name, repository, tag, err, refusal)
	}
}

func (x *projectPages) create() {
	v := x.root
	v.want(200, v.press("header nav a[href=projects]"), "No projects yet")
	v.want(400, v.submit("new", "name", "payments", "who", "lea", "quota", "much", "description", "Cards and <b>invoices</b>"), "is not a size")
	v.want(200, v.submit("new", "quota", "200Gi"), "Project created", "Cards and <b>invoices</b>", "private", "0 B of 200.0 GiB", "by the cluster's policy", "group:admins")

	v = x.lea
	v.want(200, v.press("header nav a[href=projects]"), "payments", "owner")
	if strings.Contains(v.text(), "New project") {
		x.t.Error("a user is offered a new project without self-service")
	}
	v.want(200, v.press("main a[href='"+paymentsPage+"']"), "docker push "+strings.TrimPrefix(v.base, "http://")+"/payments/alpine")

	v = x.dan
	v.want(404, v.open("project?name=nothing"))
	missing := strings.ReplaceAll(v.text(), "nothing", "payments")
	if v.want(404, v.open(paymentsPage)); v.text() != missing {
		x.t.Errorf("a private project's page differs from that of none:\n%s\n%s", v.text(), missing)
	}
}

func (x *projectPages) addMember() {
	v := x.lea
	x.push("dan", "password of dan", "payments/api", "v1", "first", "DENIED")
	v.openTab("members")
	v.want(200, v.submit("member-add", "who", "dna"), "There is no user dna")
	if v.want(200, v.openTab("members"), "dna no such account"); strings.Contains(v.text(), "lea no such account") {
		x.t.Error("a member with an account is marked")
	}
	v.inspect("project-members")
	v.want(200, v.inRow("user:dna", "member-remove"), "Member removed")
	v.want(200, v.submit("member-add", "who", "dan", "role", "developer"), "Member added")
	x.push("dan", "password of dan", "payments/api", "v1", "first", "")
	v.want(200, v.inRow("user:dan", "member-role", "role", "reader"), "Role changed")
	x.push("dan", "password of dan", "payments/api", "v2", "second", "DENIED")
}

func (x *projectPages) addRobot() {
	v := x.lea
	x.root.open("projects")
	x.root.want(200, x.root.submit("new", "name", "payments-base", "visibility", "internal"), "has no owner", "--role owner")
	x.push("root", "password of root", "payments-base/go", "1", "base", "")
	x.c.Members[0].wantStatus(http.StatusOK, http.MethodPost, "/api/v1/projects", []byte(`{"name": "elsewhere"}`), http.Header{"Content-Type": {"application/json"}})
	x.push("root", "password of root", "elsewhere/app", "1", "other", "")

	v.openTab("robots")
	v.do(v.click("[name=shared]"))
	v.want(200, v.submit("robot-add", "name", "ci", "role", "developer"),
		"Secret of payments+ci", "shown only once", "push in payments/**", "in 90 days", "by lea", "never")
	secret := func() string { return v.evaluate[string](`document.getElementById("made").textContent`) }
	first := secret()
	pull := func(status int, secret, image string) {
		x.t.Helper()
		x.c.Members[0].wantStatus(status, http.MethodGet, "/v2/"+image, nil, http.Header{"Authorization": {basicAuth("payments+ci", secret)}})
	}
	x.push("payments+ci", first, "payments/api", "build-1", "build 1", "")
	x.push("payments+ci", first, "payments-base/go", "2", "mine", "DENIED")
	pull(200, first, "payments-base/go/manifests/1")
	pull(403, first, "elsewhere/app/manifests/1")

	v.want(200, v.inRow("payments+ci", "robot-secret", "keep", "0"), "Secret of payments+ci")
	second := secret()
	pull(401, first, "payments/api/manifests/v1")
	pull(200, second, "payments/api/manifests/v1")
	v.want(200, v.inRow("payments+ci", "robot-disable"), "Robot disabled")
	pull(401, second, "payments/api/manifests/v1")
	if text := v.text(); strings.Contains(text, second) || strings.Contains(text, "payments-base/go") {
		x.t.Errorf("the page has the secret again, or another project's repository:\n%s", text)
	}
	v.want(200, v.press("header nav a[href=robots]"), "payments+ci")
}

func (x *projectPages) addRules() {
	v := x.lea
	v.open(paymentsPage + "&tab=rules")
	v.want(400, v.submit("immutable-add", "tags", "v*", "repositories", "api"), "write payments/api")
	v.want(200, v.submit("immutable-add", "repositories", "payments/api"), "Rule saved", "Tags that match v* can't be moved")
	x.push("lea", "password of lea", "payments/api", "v1", "changed", "immutable")

	x.push("lea", "password of lea", "payments/api", "build-2", "build 2", "")
	v.want(400, v.submit("retention-add"), "Say which tags the rule keeps")
	v.want(200, v.sendIn("#retention-add", "[name=preview]", "newest", "1", "untagged", "7"), "not saved", "1 tag: build-1")
	v.want(200, v.submit("retention-add"), "Rule saved", "the newest 1", "after 7 days", "atoll retention plan")
	v.want(200, v.press("#rules a"), "tag build-1", "no rule keeps it")
	if text := v.text(); strings.Contains(text, "tag v1") || strings.Contains(text, "tag build-2") {
		x.t.Errorf("the plan has the immutable tag, or the newest:\n%s", text)
	}
	v.want(200, v.press("h2 a"), "immutable")
	v.want(200, v.press("main a[href='"+paymentsPage+"']"), "Members")
	v.openTab("rules")

	// For the tabs of owners, a reader gets the first one.
	for tab, text := range map[string]string{"members": "lea", "rules": "Tags that match v*", "usage": "200.0 GiB", "robots": "reader", "settings": "reader"} {
		x.dan.want(200, x.dan.open(paymentsPage+"&tab="+tab), text)
		if forms := x.dan.evaluate[int](`document.querySelectorAll("main form[method=post]:not(#leave form)").length`); forms != 0 {
			x.t.Errorf("a reader is shown %d forms for %s", forms, tab)
		}
	}
}

// editRules has the operator and the lead edit the rules at the same time.
func (x *projectPages) editRules() {
	v, text := x.lea, func() string { return x.lea.evaluate[string](`document.querySelector("[name=text]").value`) }
	const mine = "# Ask lea.\nimmutable:\n  - tags: [v*]\n"
	x.root.open(paymentsPage + "&tab=rules")
	x.root.want(200, x.root.submit("immutable-add", "tags", "audit-*"), "Rule saved")
	v.want(409, v.submit("rules-save", "text", mine), "Somebody has changed", "These are the rules now", "audit-*")
	if text() != mine {
		x.t.Errorf("what was typed is lost: %q", text())
	}
	v.want(200, v.submit("rules-save"), "Rules saved")
	x.root.want(409, x.root.submit("immutable-0"), "Somebody has changed")
	v.want(200, v.submit("retention-add", "pushed", "30", "tags", "latest, semver:stable"), "pushed within 30 days")
	v.want(200, v.submit("immutable-0"), "Rule removed")
	if !strings.HasPrefix(text(), "# Ask lea.\n") {
		x.t.Errorf("the comment is lost: %q", text())
	}
	x.push("lea", "password of lea", "payments/api", "v1", "changed", "")
}

func (x *projectPages) addWebhook() {
	v := x.lea
	var events atomic.Int32
	endpoint := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { events.Add(1) }))
	x.t.Cleanup(endpoint.Close)
	v.openTab("webhooks")
	v.want(200, v.submit("webhook-add", "name", "deploy", "url", endpoint.URL), "Webhook saved", "payments+deploy")
	v.want(200, v.press("tbody th a"), "in payments/**")
	if v.want(200, v.press("[value=test]"), "took the test event"); events.Load() == 0 {
		x.t.Error("the endpoint got nothing")
	}
	v.open(paymentsPage + "&tab=members")
	v.want(200, v.press("main a[href^=access-to]"), "user:dan", "payments+ci")
}

func (x *projectPages) changeSettings() {
	v := x.dan
	v.open(paymentsPage + "&tab=members")
	v.want(200, v.submit("leave"), "You have left the project", "payments-base")
	v.want(404, v.open(paymentsPage))
	x.lea.open(paymentsPage + "&tab=settings")
	x.lea.want(200, x.lea.submit("settings", "visibility", "internal"), "Settings saved")
	x.lea.want(200, x.lea.openTab("usage"), "of 200.0 GiB")
	v.want(200, v.open(paymentsPage), "internal", "payments/api")
	if text := v.text(); strings.Contains(text, "Members") || strings.Contains(text, "Created") || strings.Contains(text, "Rules") {
		x.t.Errorf("an outsider sees more than the summary:\n%s", text)
	}
	v.want(200, v.open("projects?search=BASE"), "payments-base")
	if rows := v.evaluate[int](`document.querySelectorAll("tbody tr").length`); rows != 1 {
		x.t.Errorf("the search finds %d projects", rows)
	}
}

func (x *projectPages) leaveAndRemove() {
	v := x.lea
	v.openTab("members")
	v.want(409, v.submit("leave"), "no owner left", "confirm that below")
	v.want(200, v.submit("confirm"), "You have left the project", "has no owner")

	v = x.root
	v.open(paymentsPage + "&tab=robots")
	v.want(200, v.inRow("payments+ci", "robot-remove"), "Robot removed", "No robots")
	v.openTab("settings")
	v.want(200, v.submit("settings", "quota", "1KiB"), "Settings saved", "have an operator raise the project's quota")
	v.want(200, v.press("[value=project-ask]"), "Remove payments?", "payments+deploy", "still has repositories", "group:developers")
	v.inspect("project-removal")
	v.want(200, v.submit("confirm"), "Project removed")
	v.inspect("projects")
	v.want(404, v.open(paymentsPage))
}

func (x *projectPages) selfService() {
	x.c.Members[0].wantStatus(http.StatusOK, http.MethodPut, "/api/v1/settings/projects.self-service?value=true", nil, nil)
	v := x.dan
	v.open("projects")
	v.want(409, v.submit("new", "name", "payments"), "taken or reserved")
	v.want(200, v.submit("new", "name", "lab"), "Project created", "owner")
	v.openTab("settings")
	v.want(200, v.press("[value=project-ask]"), "Remove lab?")
	v.want(200, v.submit("confirm"), "Project removed")
}
