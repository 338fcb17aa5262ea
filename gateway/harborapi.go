package gateway

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/errcode"
)

// harborAPI is where scripts that were written for Harbor go on calling after a move.
const harborAPI = "/api/v2.0"

// harborSuccessors says what has replaced Harbor's routes, by an element of their paths.
var harborSuccessors = []struct{ elements, route, command string }{
	{"projects", "/projects", "project"},
	{"members", "/projects/{name}/members", "project member"},
	{"immutabletagrules retentions", "/projects/{name}", "project rules"},
	{"repositories", "/repositories", "repository"},
	{"artifacts", "/image", "image"},
	{"tags", "/tags", "tag"},
	{"scan scanners scanAll vulnerabilities security", "/image/vulnerabilities", "image vulnerabilities"},
	{"CVEAllowlist", "/gates/exceptions", "gate except"},
	{"robots", "/accounts", "robot"},
	{"users", "/accounts", "user"},
	{"usergroups", "/groups", "policy group list"},
	{"webhook", "/webhooks", "webhook"},
	{"replication", "/mirrors", "mirror"},
	{"registries", "/upstreams", "upstream"},
	{"quotas statistics", "/usage", "repository usage"},
	{"search", "/search", "search"},
	{"logs audit-logs auditlog-exts", "/changes", "log"},
	{"gc", "/collect", "cluster gc"},
	{"configurations", "/settings", "cluster settings"},
	{"health ping systeminfo", "/status", "status"},
}

// harborPath returns the elements of a path below Harbor's API, and whether it is one.
func harborPath(escaped string) (elements []string, ok bool) {
	elements = strings.FieldsFunc(escaped, func(c rune) bool { return c == '/' })
	if len(elements) < 2 || "/"+elements[0]+"/"+elements[1] != harborAPI {
		return nil, false
	}
	return elements[2:], true
}

// refuseHarborCall answers in Harbor's form, whoever asks. With 404, clients that probe for Harbor fall back to the registry protocol.
func (x *exchange) refuseHarborCall(elements []string) error {
	x.pattern = x.r.Method + " " + harborAPI
	message := "this registry is atoll, which does not have Harbor's API (" + harborAPI + "): " + harborAdvice(elements)
	return x.replyJSON(http.StatusNotFound, "application/json", errcode.Body{Errors: []errcode.Entry{{Code: "NOT_FOUND", Message: message}}})
}

// harborAdvice goes by the last element that it knows, apart from the names that users have chosen.
func harborAdvice(elements []string) string {
	advice := "use the API at " + api.Prefix + " or the atoll command; see 'atoll manual harbor'"
	for i := 0; i < len(elements); i++ {
		for _, successor := range harborSuccessors {
			if slices.Contains(strings.Fields(successor.elements), elements[i]) {
				advice = fmt.Sprintf("use %s%s or 'atoll %s'", api.Prefix, successor.route, successor.command)
			}
		}
		switch elements[i] {
		case "projects", "repositories", "artifacts", "tags", "users", "usergroups":
			i++ // A name follows.
		}
	}
	return advice
}
