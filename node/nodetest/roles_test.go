package nodetest

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/requesttest"
	"github.com/atollregistry/atoll/gateway"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/web"
	"github.com/atollregistry/atoll/node/settings"
)

// Who there is, by what the policy gives them.
const rolesPolicy = `rules:
- {repositories: ["team/**"], subjects: ["user:puller"], rights: [pull]}
- {repositories: ["team/**"], subjects: ["user:pusher"], rights: [push]}
- {repositories: ["team/**"], subjects: ["user:lead"], rights: [admin]}
- {repositories: ["**"], subjects: ["user:operator"], rights: [operate]}
- {repositories: ["**"], subjects: ["user:root"], rights: [admin]}
`

// Sets of them.
const (
	everybody = "anonymous idle puller pusher lead operator root"
	users     = "idle puller pusher lead operator root"
	pullers   = "puller pusher lead root"
	pushers   = "pusher lead root"
	leads     = "lead root"
	managers  = "lead operator root"
	operators = "operator root"
)

// unseen is in the names of what only pullers may know. No request has it.
const unseen = "unseen"

// roleRequest is a request, and who gets an answer to it. All others are refused.
type roleRequest struct {
	// route is what the program calls it.
	route, path, body, may string
	// not are ways to log in that don't do, although the role does.
	not string
}

// method is that of HTTP in the route's name, which it begins or ends.
func (r roleRequest) method() string {
	first, second, _ := strings.Cut(r.route, " ")
	if strings.HasPrefix(second, "/") {
		return first
	}
	return second
}

// roleTest asks one node for what everybody may do there.
type roleTest struct {
	t       *testing.T
	node    *Member
	client  *http.Client
	values  *strings.Replacer
	asked   int
	covered map[string]bool // routes with a request
}

func startRoles(t *testing.T, configure ...func(*settings.Config)) *roleTest {
	t.Helper()
	c := Start(t, 1, configure...)
	x := &roleTest{t: t, node: c.Members[0], covered: map[string]bool{}, client: &http.Client{
		Timeout: requestTimeout, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	t.Cleanup(x.client.CloseIdleConnections)
	if x.node.Config.Auth.Enabled {
		for name := range strings.FieldsSeq(users) {
			c.addUser(name, "password of "+name)
		}
		c.setPolicy(rolesPolicy)
		x.node.User = url.UserPassword("root", "password of root")
	}
	digest, err := c.PushImage("team/app", unseen, nil, x.node)
	if err == nil {
		_, err = c.PushImage("team/"+unseen, "v1", nil, x.node)
	}
	if err != nil {
		t.Fatal(err)
	}
	x.values = strings.NewReplacer("{digest}", digest, "{none}", Digest([]byte("none")))
	return x
}

// ask puts a request, and returns the answer's status and body.
func (x *roleTest) ask(method, path, body string, header http.Header) (int, string) {
	x.t.Helper()
	request := requesttest.New(x.t, method, x.node.URL()+x.values.Replace(path),
		strings.NewReader(x.values.Replace(body)))
	request.Header = header.Clone()
	switch {
	case strings.HasPrefix(path, "/api/") && body != "":
		request.Header.Set("Content-Type", "application/json")
	case strings.HasPrefix(path, "/ui/"):
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	answer := requesttest.Do(x.t, x.client, request)
	x.asked++
	return answer.StatusCode, answer.Text
}

// made has the API make a secret or a session, and returns it.
func (x *roleTest) made(path, body string, header http.Header) string {
	x.t.Helper()
	status, answer := x.ask(http.MethodPost, "/api/v1"+path, body, header)
	var made struct {
		Secret string `json:"secret"`
	}
	if err := json.Unmarshal([]byte(answer), &made); err != nil || made.Secret == "" {
		x.t.Fatalf("POST %s: %d %s", path, status, answer)
	}
	return made.Secret
}

// ways are the headers by which somebody can log in, by name.
func (x *roleTest) ways(role string) map[string]http.Header {
	x.t.Helper()
	if role == "anonymous" {
		return map[string]http.Header{"nothing": {}}
	}
	password := http.Header{"Authorization": {basicAuth(role, "password of "+role)}}
	session := x.made("/me/sessions", `{"client": "test"}`, password)
	return map[string]http.Header{
		"password": password,
		"secret":   {"Authorization": {basicAuth(role, x.made("/me/secrets", `{"description": "test", "days": 1}`, password))}},
		"session":  {"Authorization": {"Bearer " + session}},
		"cookie":   {"Cookie": {"atoll_session=" + session}},
		"token":    x.node.token(role, "repository:team/app:pull,push,delete registry:catalog:*"),
	}
}

// check asks for something in one way, and fails unless the answer is right for the role.
func (x *roleTest) check(request roleRequest, prefix, role, way string, header http.Header) {
	x.t.Helper()
	x.covered[request.route] = true
	has := func(set, word string) bool { return slices.Contains(strings.Fields(set), word) }
	may := has(request.may, role) && !has(request.not, way)
	status, answer := x.ask(request.method(), prefix+request.path, request.body, header)
	refused := status == http.StatusUnauthorized || status == http.StatusForbidden
	if refused == may || status >= 500 || refused && !has(request.not, way) && (status == http.StatusUnauthorized) != (role == "anonymous") {
		x.t.Errorf("%s %s, %s by %s: %d %.300s", request.route, request.path, role, way, status, answer)
	}
	if !has(pullers, role) && strings.Contains(answer, unseen) {
		x.t.Errorf("%s tells %s what they may not pull: %s", request.route, role, answer)
	}
}

// checkCovered fails if there are routes without a request, or the other way round.
func (x *roleTest) checkCovered(routes []string) {
	x.t.Helper()
	if len(routes) == 0 {
		x.t.Error("there are no routes")
	}
	for _, route := range routes {
		if !x.covered[route] {
			x.t.Errorf("nobody has said who may use %q: rolestable_test.go needs a line", route)
		}
		delete(x.covered, route)
	}
	for route := range x.covered {
		x.t.Errorf("there is no %q", route)
	}
	clear(x.covered)
}

// apiRoutes are those in the API's description.
func (x *roleTest) apiRoutes() (routes []string) {
	x.t.Helper()
	_, answer := x.ask(http.MethodGet, "/api/v1/openapi.json", "", http.Header{})
	var description struct {
		Paths map[string]map[string]any `json:"paths"`
	}
	if err := json.Unmarshal([]byte(answer), &description); err != nil {
		x.t.Fatal(err)
	}
	for path, methods := range description.Paths {
		for method := range methods {
			routes = append(routes, strings.ToUpper(method)+" "+strings.TrimPrefix(path, "/api/v1"))
		}
	}
	return routes
}

// TestRoles asks for everything that a node has, as everybody, by all ways to log in: nobody gets more than their role gives them.
func TestRoles(t *testing.T) {
	t.Parallel()
	x := startRoles(t, func(cfg *settings.Config) { cfg.Auth.Enabled = true })
	ways := map[string]map[string]http.Header{}
	for role := range strings.FieldsSeq(everybody) {
		ways[role] = x.ways(role)
	}
	each := func(requests []roleRequest, prefix string, by ...string) {
		for _, request := range requests {
			for role := range strings.FieldsSeq(everybody) {
				for way, header := range ways[role] {
					if way == "nothing" || slices.Contains(by, way) {
						x.check(request, prefix, role, way, header)
					}
				}
			}
		}
	}
	each(registryRoles, "", "password", "secret", "session", "token")
	store := x.node.running().Metadata()
	registry := gateway.New(gateway.Config{Logger: zerolog.Nop(), Auth: &login.AuthConfig{Accounts: store}}, store, nil)
	x.checkCovered(registry.(interface{ Routes() []string }).Routes())

	// Tokens are for images alone.
	for prefix, requests := range map[string][]roleRequest{"/api/v1": apiRoles, "": pageRoles} {
		for _, request := range requests {
			if status, answer := x.ask(request.method(), prefix+request.path, request.body, ways["root"]["token"]); status != http.StatusUnauthorized {
				t.Errorf("%s by a token for images: %d %.300s", request.route, status, answer)
			}
		}
	}
	each(apiRoles, "/api/v1", "password", "secret", "session")
	x.checkCovered(x.apiRoutes())
	each(pageRoles, "", "cookie")
	x.checkCovered(web.New(nil).Routes())
	t.Logf("%d requests", x.asked)
}

// TestRolesWithoutLogin does the same where nobody logs in: everybody may do everything with images, and nothing with the cluster.
func TestRolesWithoutLogin(t *testing.T) {
	t.Parallel()
	x := startRoles(t)
	for prefix, requests := range map[string][]roleRequest{"/api/v1": apiRoles, "": slices.Concat(registryRoles, pageRoles)} {
		for _, request := range requests {
			if strings.Contains(request.not, "open") {
				continue
			}
			isOperation := strings.Contains(request.may, "operator") && !strings.Contains(request.may, "idle")
			status, answer := x.ask(request.method(), prefix+request.path, request.body, http.Header{})
			if (status == http.StatusForbidden) != isOperation || status == http.StatusUnauthorized || status >= 500 {
				t.Errorf("%s %s: %d %.300s", request.route, request.path, status, answer)
			}
		}
	}
}
