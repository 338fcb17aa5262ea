package nodetest

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// Robots and webhooks that belong to no project must not get into one unnoticed.
func TestOutsidersOfProjects(t *testing.T) {
	t.Parallel()
	c, m := startWithTwoProjects(t, 1)
	c.setPolicy(`rules: [{repositories: ["**"], subjects: ["user:ops"], rights: [admin]}, {repositories: ["team/**"], subjects: [authenticated], rights: [admin]}]`)
	endpoint := httptest.NewServer(http.NotFoundHandler())
	defer endpoint.Close()
	robot := func(name string) string {
		return `{"kind": "robot", "name": "` + name + `", "rules": [{"repositories": ["team/**"], "rights": ["pull"]}]}`
	}
	m.takeSteps(t,
		// A role waits for a robot. Only somebody who has its permissions can take the name.
		apiStep{"bob", "POST", "/projects/shop/members", `{"subject": "robot:deploy", "role": "developer"}`, 200, ""},
		apiStep{"lea", "POST", "/accounts", robot("deploy"), 409, "is taken"},
		apiStep{"bob", "POST", "/accounts", robot("deploy"), 200, ""},

		// What bob has made stays when he loses his permissions. An owner learns of it, and only an operator of its names.
		apiStep{"bob", "POST", "/webhooks", `{"name": "chat", "url": "` + endpoint.URL + `", "repositories": ["team/**"]}`, 200, ""},
		apiStep{"ops", "POST", "/projects?dry_run=true", `{"name": "team"}`, 200, "webhooks outside the project still get its events (chat)"},
		apiStep{"ops", "POST", "/projects?dry_run=true", `{"name": "team"}`, 200, "robots outside the project keep their own permissions in it (deploy)"},
		apiStep{"ops", "POST", "/projects", `{"name": "team", "visibility": "internal", "members": [{"subject": "user:lea", "role": "owner"}]}`, 200, ""},
		apiStep{"lea", "PATCH", "/projects/team", `{"visibility": "private"}`, 200, "still get its events (1 in all)"},

		// So do the edges that open the project by its name.
		apiStep{"lea", "PATCH", "/projects/team", `{"visibility": "internal"}`, 200, ""},
		apiStep{"ops", "PATCH", "/edge-groups/site", `{"open": ["team/**"]}`, 200, ""},
		apiStep{"lea", "PATCH", "/projects/team?dry_run=true", `{"visibility": "private"}`, 200, "an edge of the group site may pull, without a login"})
}
