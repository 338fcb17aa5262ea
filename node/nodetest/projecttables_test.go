package nodetest

// These are the rows of TestRoles for projects. TestProjectsAreIsolated asks them about projects that exist.
func init() {
	apiRoles = append(apiRoles, []roleRequest{
		{"GET /projects", "/projects", "", everybody, ""},
		{"POST /projects", "/projects?dry_run=true", `{"name": "none"}`, operators, ""},
		{"GET /projects/{name}", "/projects/none", "", everybody, ""},
		{"POST /projects/{name}/preview", "/projects/none/preview", `{"rules": ""}`, managers, ""},
		{"PATCH /projects/{name}", "/projects/none", `{"visibility": "public"}`, managers, ""},
		{"DELETE /projects/{name}", "/projects/none", "", managers, ""},
		{"GET /projects/{name}/members", "/projects/none/members", "", users, ""},
		{"POST /projects/{name}/members", "/projects/none/members", `{"subject": "user:idle", "role": "owner"}`, managers, ""},
		{"DELETE /projects/{name}/members", "/projects/none/members?subject=user:idle", "", users, ""},
	}...)
}
