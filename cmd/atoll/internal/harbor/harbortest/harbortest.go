// Package harbortest is a server that has the habits of a real Harbor 2.16, as far as an import meets them.
package harbortest

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
)

// Password is that of every login: admin, the user lea, who administers the project payments, and the robot robot$backup.
const Password = "Harbor-s3cret-4711"

// Object is one of the API.
type Object = map[string]any

//go:embed site.yaml
var site []byte

// Server listens on loopback, with TLS, until its test ends.
type Server struct {
	URL, CA string
	// Registry has the content below /v2/.
	Registry *registrytest.Registry
	// Storage is the folder of its registry.
	Storage string
	// Hashed counts the passwords that it has checked.
	Hashed atomic.Int64

	// secrets are by robot, sessions has names by session or token, and blocked has the paths of manifests.
	secrets, sessions, blocked sync.Map

	mu     sync.Mutex
	lastID int
	// answers are by route. Lists of robots and labels have the filter behind a space.
	answers map[string]any
	hook    func(http.ResponseWriter, *http.Request) (answered bool)
}

// New starts a Harbor that has what site.yaml says.
func New(t testing.TB) *Server {
	t.Helper()
	s := &Server{Registry: registrytest.New(t, registrytest.Options{}), Storage: t.TempDir()}
	if err := yaml.Unmarshal(site, &s.answers); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewTLSServer(s)
	t.Cleanup(server.Close)
	s.URL, s.CA = server.URL, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	return s
}

// Set replaces the answer of a route by one in YAML.
func (s *Server) Set(route, text string) {
	var answer any
	if err := yaml.Unmarshal([]byte(text), &answer); err != nil {
		panic(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answers[route] = answer
}

// Hook has a function see each request first.
func (s *Server) Hook(hook func(http.ResponseWriter, *http.Request) (answered bool)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hook = hook
}

// Refuse writes an error as Harbor does.
func Refuse(w http.ResponseWriter, status int, message string) {
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.WriteHeader(status)
	code := strings.ReplaceAll(strings.ToUpper(http.StatusText(status)), " ", "_")
	_ = json.NewEncoder(w).Encode(Object{"errors": []Object{{"code": code, "message": message}}})
}

func (s *Server) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	s.mu.Lock()
	hook := s.hook
	s.mu.Unlock()
	switch route, isAPI := strings.CutPrefix(q.URL.Path, "/api/v2.0"); {
	case hook != nil && hook(w, q):
	case q.URL.Path == "/c/login":
		s.serveLogin(w, q)
	case q.URL.Path == "/service/token":
		send(w, Object{"token": s.begin(s.login(q))})
	case q.Method != http.MethodGet && q.Method != http.MethodHead:
		Refuse(w, http.StatusMethodNotAllowed, "an import only reads")
	case isAPI:
		s.mu.Lock()
		defer s.mu.Unlock()
		s.serveAPI(w, q, route)
	case !strings.HasPrefix(q.URL.Path, "/v2/"):
		_, _ = w.Write([]byte("<!doctype html><title>Harbor</title>"))
	default:
		s.serveRegistry(w, q, s.login(q))
	}
}

var (
	ofProject   = regexp.MustCompile(`^/projects/([^/]+)/(members|immutabletagrules|webhook/policies|preheat/policies|repositories|repositories/[^/]+/artifacts)$`)
	robotFilter = regexp.MustCompile(`^Level=project,ProjectID=([1-9][0-9]*)$`)
)

// find returns the key of a request's answer, and the ID of the project that it is about, if any.
func (s *Server) find(route string, query url.Values) (key, project string) {
	if parts := ofProject.FindStringSubmatch(route); parts != nil {
		_, err := strconv.Atoi(parts[1]) // Where a route takes a name or an ID, digits are an ID.
		byID := err == nil && !strings.HasPrefix(parts[2], "repositories") && parts[2] != "preheat/policies"
		for _, p := range s.list("/projects") {
			id := fmt.Sprint(p["project_id"])
			if byID && id == parts[1] || !byID && p["name"] == parts[1] {
				rest, _ := url.PathUnescape(parts[2]) // the second time
				return fmt.Sprintf("/projects/%s/%s", p["name"], rest), id
			}
		}
	}
	switch filter := robotFilter.FindStringSubmatch(query.Get("q")); {
	case route == "/robots" && filter != nil:
		return "/robots " + filter[1], filter[1]
	case route == "/labels" && query.Get("scope") == "p":
		return "/labels " + query.Get("project_id"), query.Get("project_id")
	case strings.HasPrefix(route, "/retentions/"):
		policy, _ := s.answers[route].(Object)
		scope, _ := policy["scope"].(Object)
		return route, fmt.Sprint(cmp.Or(scope["ref"], any("")))
	}
	return route, ""
}

func (s *Server) list(key string) (objects []Object) {
	entries, _ := s.answers[key].([]any)
	for _, entry := range entries {
		objects = append(objects, entry.(Object))
	}
	return objects
}

// payments is the ID of lea's project.
const payments = "2"

func (s *Server) serveAPI(w http.ResponseWriter, q *http.Request, route string) {
	who := s.login(q)
	key, project := s.find(route, q.URL.Query())
	answer, known := s.answers[key]
	_, isList := answer.([]any)
	content := strings.HasSuffix(key, "/repositories") || strings.HasSuffix(key, "/artifacts")
	switch {
	case route == "/projects":
		page(w, q, slices.DeleteFunc(s.list(key), func(p Object) bool {
			return p["metadata"].(Object)["public"] != "true" && (who == "" || who == "lea" && fmt.Sprint(p["project_id"]) != payments)
		}))
	case route == "/systeminfo":
		send(w, answer)
	case !known && project == "" && route != "/users/current":
		Refuse(w, http.StatusNotFound, "path "+q.URL.Path+" was not found")
	case who == "":
		Refuse(w, http.StatusUnauthorized, "unauthorized")
	case route == "/users/current" && who == "robot$backup":
		Refuse(w, http.StatusPreconditionFailed, "not for a robot")
	case route == "/users/current":
		send(w, Object{"username": who, "sysadmin_flag": who == "admin"})
	case who != "admin" && !content && (who != "lea" || project != payments):
		Refuse(w, http.StatusForbidden, "forbidden")
	case isList || !known:
		page(w, q, slices.DeleteFunc(s.list(key), func(o Object) bool { return o["is_part"] == true && q.URL.Query().Get("q") != "base=*" }))
	default:
		send(w, answer)
	}
}

func send(w http.ResponseWriter, answer any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(answer)
}

// page sends ten entries, unless the request says otherwise.
func page(w http.ResponseWriter, q *http.Request, all []Object) {
	query := q.URL.Query()
	number, _ := strconv.Atoi(cmp.Or(query.Get("page"), "1"))
	size, _ := strconv.Atoi(cmp.Or(query.Get("page_size"), "10"))
	if size > 100 || size < 1 || number < 1 {
		Refuse(w, http.StatusUnprocessableEntity, "page_size is at most 100")
		return
	}
	var links []string
	for rel, to := range map[string]int{"prev": number - 1, "next": number + 1} {
		if query.Set("page", strconv.Itoa(to)); to > 0 && (to-1)*size < len(all) {
			plain, _ := url.QueryUnescape(query.Encode())
			links = append(links, fmt.Sprintf(`<%s?%s>; rel=%q`, q.URL.EscapedPath(), plain, rel))
		}
	}
	w.Header().Set("Link", strings.Join(links, " , "))
	w.Header().Set("X-Total-Count", strconv.Itoa(len(all)))
	send(w, append([]Object{}, all[min((number-1)*size, len(all)):min(number*size, len(all))]...))
}
