package nodetest

import (
	"bufio"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/requesttest"
	"github.com/atollregistry/atoll/metadata"
)

// TestProjectRights shows what roles, visibility and the settings for projects allow, and that each change counts at once.
func TestProjectRights(t *testing.T) {
	t.Parallel()
	s := startProjectSite(t, "ann", "lea")
	s.cluster.setPolicy(adminRule + "- {repositories: ['tools/**'], subjects: ['robot:ci', 'robot:*', 'robot:*ci'], rights: [push]}\n")
	s.operate("POST /projects", `{"name": "payments", "members": [{"subject": "user:lea", "role": "owner"}]}`)
	s.push("payments/app", "v1")
	s.push("tools/app", "v1")
	for _, test := range []func(*projectSite){triesRoles, triesVisibility, triesStream, triesRobots, triesSelfService} {
		test(s)
	}
}

// may fails unless somebody's requests are allowed or refused as wanted.
func (s *projectSite) may(allowed bool, who, request, body string) {
	s.t.Helper()
	if status, answer := s.as(who, request, body); (status < http.StatusBadRequest) != allowed || status >= http.StatusInternalServerError {
		s.t.Errorf("%s by %s: %d %.300s, want it allowed: %v", request, who, status, answer, allowed)
	}
}

func triesRoles(s *projectSite) {
	s.want(http.StatusOK, "lea", "POST /projects/payments/members", `{"subject": "user:ann", "role": "owner"}`)
	s.addToken("ann", http.Header{"Authorization": {basicAuth("ann", "password of ann")}}, "repository:payments/app:pull,push,delete")
	_, manifest := s.as("ann", "GET /v2/payments/app/manifests/v1", "")
	roles := []string{"", "reader", "developer", "maintainer", "owner"}
	for rank, role := range slices.Backward(roles) {
		if rank > 0 {
			s.want(http.StatusOK, "lea", "POST /projects/payments/members", `{"subject": "user:ann", "role": "`+role+`"}`)
		} else {
			s.want(http.StatusOK, "ann", "DELETE /projects/payments/members?subject=user:ann", "")
		}
		for _, who := range []string{"ann", "ann's token"} {
			s.want(http.StatusCreated, "root", "PUT /v2/payments/app/manifests/spare", manifest)
			s.may(rank >= 1, who, "GET /v2/payments/app/manifests/v1", "")
			s.may(rank >= 2, who, "PUT /v2/payments/app/manifests/new", manifest)
			s.may(rank >= 3, who, "DELETE /v2/payments/app/manifests/spare", "")
			s.may(false, who, "PUT /v2/tools/app/manifests/new", manifest)
		}
		s.may(rank >= 1, "ann", "GET /projects/payments/members", "")
		s.may(rank >= 4, "ann", "DELETE /history?repository=payments/app", "")
		s.may(rank >= 4, "ann", "PATCH /projects/payments", `{"description": "by `+role+`"}`)
		s.may(rank >= 4, "ann", "POST /projects/payments/members", `{"subject": "user:ann", "role": "owner"}`)
		s.may(rank >= 4, "ann", "POST /accounts", `{"kind": "robot", "name": "payments+`+role+`x"}`)
		s.may(false, "ann", "DELETE /projects/payments", "")
	}
	s.want(http.StatusConflict, "lea", "DELETE /projects/payments/members?subject=user:lea", "", "last_owner")
}

func (s *projectSite) setVisibility(visibility string) {
	s.t.Helper()
	s.want(http.StatusOK, "lea", "PATCH /projects/payments", `{"visibility": "`+visibility+`"}`)
}

func triesVisibility(s *projectSite) {
	s.operate("POST /projects", `{"name": "shop", "members": [{"subject": "user:ann", "role": "owner"}]}`)
	s.addRobot("ann", "shop+base", `"rules": [{"repositories": ["**"], "rights": ["pull"]}]`)
	s.addRobot("ann", "shop+own", `"rules": [{"repositories": ["shop/**"], "rights": ["admin"]}]`)
	s.setVisibility("public")
	for _, who := range []string{"anonymous", "shop+base"} {
		s.addToken(who, s.logins[who], "repository:payments/app:pull,push")
	}
	check := func(pullers string) {
		s.t.Helper()
		for _, who := range []string{"anonymous", "ann", "shop+base", "shop+own"} {
			pulls := strings.Contains(pullers, who)
			s.may(pulls, who, "GET /v2/payments/app/manifests/v1", "")
			s.may(pulls, who, "GET /projects/payments", "")
			s.want(http.StatusOK, who, "GET /repositories", "", map[bool]string{false: "!"}[pulls]+"payments/app")
			if who != "shop+own" {
				s.may(pulls, who+"'s token", "GET /v2/payments/app/manifests/v1", "")
			}
			s.may(false, who, "POST /v2/payments/app/blobs/uploads/", "")
			s.may(false, who, "GET /projects/payments/members", "")
		}
	}
	check("anonymous ann shop+base shop+own")
	s.operate("PUT /settings/projects.public?value=false", "")
	check("ann shop+base")
	s.want(http.StatusForbidden, "ann", "PATCH /projects/shop", `{"visibility": "public"}`, "projects.public")
	s.operate("DELETE /settings/projects.public", "")
	s.setVisibility("internal")
	check("ann shop+base")
	s.setVisibility("private")
	check("")
	s.may(false, "shop+base", "GET /v2/tools/app/manifests/v1", "")
}

// triesStream changes who may pull while a reader follows the events.
func triesStream(s *projectSite) {
	request := requesttest.New(s.t, http.MethodGet,
		s.node.URL()+"/api/v1/events?after=now&follow=true&action=tag_moved", nil)
	request.Header = s.logins["ann"].Clone()
	response, err := (&http.Client{Timeout: 5 * requestTimeout, Transport: &http.Transport{DisableKeepAlives: true}}).Do(request)
	if err != nil {
		s.t.Fatal(err)
	}
	defer response.Body.Close()
	lines := bufio.NewScanner(response.Body)
	for i, step := range []struct {
		request, body string
		sees          bool
	}{
		{"POST /projects/payments/members", `{"subject": "user:ann", "role": "reader"}`, true},
		{"DELETE /projects/payments/members?subject=user:ann", "", false},
		{"PATCH /projects/payments", `{"visibility": "internal"}`, true},
		{"PATCH /projects/payments", `{"visibility": "private"}`, false},
	} {
		s.want(http.StatusOK, "lea", step.request, step.body)
		s.push("payments/app", fmt.Sprint("step", i))
		s.push("shop/app", fmt.Sprint("step", i))
		saw := false
		for lines.Scan() && !strings.Contains(lines.Text(), "shop/app") {
			saw = saw || strings.Contains(lines.Text(), "payments/app")
		}
		if saw != step.sees || !strings.Contains(lines.Text(), "shop/app") {
			s.t.Errorf("after %s %s, the stream has the project's events: %v, and ends with %q, %v", step.request, step.body, saw, lines.Text(), lines.Err())
		}
	}
}

func triesRobots(s *projectSite) {
	s.addRobot("", "ci", `"description": "the operator's"`)
	s.addRobot("lea", "payments+ci", `"rules": [{"repositories": ["payments/**"], "rights": ["push"]}]`)
	s.may(true, "ci", "POST /v2/tools/app/blobs/uploads/", "")
	s.may(false, "ci", "GET /v2/payments/app/manifests/v1", "")
	s.may(true, "payments+ci", "POST /v2/payments/app/blobs/uploads/", "")
	s.may(false, "payments+ci", "GET /v2/tools/app/manifests/v1", "")
	s.may(false, "lea", "PATCH /accounts/payments+ci", `{"kind": "robot", "add_groups": ["admins"]}`)
	s.may(false, "lea", "PATCH /accounts/payments+ci", `{"kind": "robot", "rules": [{"repositories": ["**"], "rights": ["admin"]}]}`)
	s.may(false, "lea", "POST /accounts", `{"kind": "robot", "name": "payments+x", "groups": ["admins"]}`)
	s.may(false, "lea", "POST /accounts", `{"kind": "robot", "name": "lea-ci", "rules": [{"repositories": ["payments/**"], "rights": ["pull"]}]}`)
}

func triesSelfService(s *projectSite) {
	add := func(status int, who, name string, texts ...string) string {
		s.t.Helper()
		return s.want(status, who, "POST /projects", `{"name": "`+name+`"}`, texts...)
	}
	add(http.StatusForbidden, "ann", "mine", "projects.self-service")
	s.operate("PUT /settings/projects.self-service?value=true", "")
	s.operate("PUT /settings/projects.default-quota?value=1KiB", "")
	add(http.StatusUnauthorized, "anonymous", "mine")
	add(http.StatusForbidden, "shop+own", "mine")
	s.want(http.StatusForbidden, "ann", "POST /projects", `{"name": "mine", "quota_bytes": 0}`)
	s.want(http.StatusForbidden, "ann", "POST /projects", `{"name": "mine", "self_service": false}`)

	// One answer does for a private project, for images, for deleted images, and for a name in the policy.
	s.push("used/app", "v1")
	s.push("gone/app", "v1")
	s.operate("DELETE /repository?repository=gone/app", "")
	for _, name := range []string{"payments", "used", "gone", "tools", "library"} {
		add(http.StatusConflict, "ann", name, "the name "+name+" is taken or reserved: choose another one, or ask an operator")
	}

	add(http.StatusOK, "ann", "mine", `"quota_bytes":1024`, `"role":"owner"`, `"visibility":"private"`)
	large := string(Bytes(1, 2000))
	s.want(http.StatusForbidden, "ann", "POST /v2/mine/app/blobs/uploads/?digest="+Digest([]byte(large)), large, "quota")
	s.want(http.StatusForbidden, "ann", "PATCH /projects/mine", `{"self_service": false}`)
	for i := 1; i < metadata.MaxSelfServiceProjects; i++ {
		add(http.StatusOK, "ann", fmt.Sprint("mine", i))
	}
	add(http.StatusBadRequest, "ann", "more", "the limit")
	add(http.StatusOK, "lea", "hers")
	s.want(http.StatusOK, "ann", "DELETE /projects/mine1", "")
	add(http.StatusOK, "ann", "more")
}
