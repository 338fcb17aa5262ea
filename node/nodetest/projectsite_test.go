package nodetest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/settings"
)

// projectSite is a node with logins, for tests of projects. Its own pushes are those of a robot that may do everything.
type projectSite struct {
	*roleTest
	cluster *Cluster
	// logins are by the names of users and robots.
	logins map[string]http.Header
}

// adminRule begins each policy of a projectSite.
const adminRule = "rules:\n- {repositories: ['**'], subjects: ['group:admins'], rights: [admin]}\n"

// startProjectSite gives each user a session, since passwords take long to check.
func startProjectSite(t *testing.T, userNames ...string) *projectSite {
	t.Helper()
	c := Start(t, 1, func(cfg *settings.Config) { cfg.Auth.Enabled = true })
	client := &http.Client{Timeout: requestTimeout, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	t.Cleanup(client.CloseIdleConnections)
	s := &projectSite{
		roleTest: &roleTest{t: t, node: c.Members[0], client: client, values: strings.NewReplacer(), covered: map[string]bool{}},
		cluster:  c, logins: map[string]http.Header{"anonymous": {}},
	}
	s.node.User = url.UserPassword("root", s.addRobot("", "root", `"groups": ["admins"]`))
	for _, name := range userNames {
		c.addUser(name, "password of "+name)
		session := s.made("/me/sessions", `{"client": "test"}`, http.Header{"Authorization": {basicAuth(name, "password of "+name)}})
		s.logins[name] = http.Header{"Authorization": {"Bearer " + session}}
	}
	return s
}

// operate sends "METHOD PATH" to the API as the operator, and returns the answer.
func (s *projectSite) operate(request, body string) string {
	s.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	var sent any
	if body != "" {
		sent = json.RawMessage(body)
	}
	var answer json.RawMessage
	if err := remote.SendAPI(s.t.Context(), s.node.Config.Home(), method, path, sent, &answer); err != nil {
		s.t.Fatalf("%s: %v", request, err)
	}
	return string(answer)
}

// addRobot has a user add a robot, or the operator if by is empty. It returns the secret.
func (s *projectSite) addRobot(by, name, fields string) string {
	s.t.Helper()
	body := fmt.Sprintf(`{"kind": "robot", "name": %q, %s}`, name, fields)
	var made struct {
		Secret string `json:"secret"`
	}
	if by != "" {
		made.Secret = s.made("/accounts", body, s.logins[by])
	} else if err := json.Unmarshal([]byte(s.operate("POST /accounts", body)), &made); err != nil {
		s.t.Fatal(err)
	}
	s.logins[name] = http.Header{"Authorization": {basicAuth(name, made.Secret)}}
	return made.Secret
}

func (s *projectSite) push(repository, tag string, layers ...[]byte) string {
	s.t.Helper()
	digest, err := s.cluster.PushImage(repository, tag, layers, s.node)
	if err != nil {
		s.t.Fatal(err)
	}
	return digest
}

// as sends "METHOD PATH" with somebody's login. Paths of the API have no prefix.
func (s *projectSite) as(who, request, body string) (int, string) {
	s.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	header := s.logins[who]
	switch session, isSession := strings.CutPrefix(header.Get("Authorization"), "Bearer "); {
	case header == nil:
		s.t.Fatalf("%s has no login", who)
	case strings.HasPrefix(path, "/ui/") && isSession:
		header = http.Header{"Cookie": {"atoll_session=" + session}}
	case path != "/" && !strings.HasPrefix(path, "/ui/") && !strings.HasPrefix(path, "/v2/") && !strings.HasPrefix(path, "/token?") && path != "/token":
		path = "/api/v1" + path
	}
	return s.ask(method, path, body, header)
}

// want is as, and checks the answer: it must have the texts, but not those that begin with "!".
func (s *projectSite) want(status int, who, request, body string, texts ...string) string {
	s.t.Helper()
	got, answer := s.as(who, request, body)
	right := got == status
	for _, text := range texts {
		text, unwanted := strings.CutPrefix(text, "!")
		right = right && strings.Contains(answer, text) != unwanted
	}
	if !right {
		s.t.Errorf("%s %.200s by %s: %d %.700s\nwant %d with %q", request, body, who, got, answer, status, texts)
	}
	return answer
}

// addToken gets a token with a login that is a name and a password, and keeps it as the login of "NAME's token".
func (s *projectSite) addToken(name string, login http.Header, scope string) (granted string) {
	s.t.Helper()
	status, answer := s.ask(http.MethodGet, "/token?scope="+url.QueryEscape(scope), "", login)
	var reply struct{ Token, Scope string }
	if err := json.Unmarshal([]byte(answer), &reply); err != nil || status != http.StatusOK {
		s.t.Fatalf("token for %s: %d %s", name, status, answer)
	}
	s.logins[name+"'s token"] = http.Header{"Authorization": {"Bearer " + reply.Token}}
	return cmp.Or(reply.Scope, "nothing")
}
