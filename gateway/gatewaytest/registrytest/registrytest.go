// Package registrytest is a small registry for tests. It counts requests and fails on demand: it limits, stalls, cuts connections,
// lies about sizes and digests, and changes tags in the middle. With a profile, it has the habits of a registry that can't run in a test.
package registrytest

import (
	"bytes"
	"encoding/json"
	"encoding/pem"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"
)

// Options say what kind of registry it is.
type Options struct {
	TLS bool
	// User and Password, if set, are needed to get a token, and the token for all else.
	User, Password string
	// Profile is one of Profiles, or empty. Only a registry with a profile accepts pushes.
	Profile string
}

// Registry listens on loopback until it is closed or its test ends. It is safe for concurrent use.
type Registry struct {
	URL string
	// CA is its certificate in PEM, with TLS.
	CA string

	options Options
	server  *httptest.Server

	mu           sync.Mutex
	repositories map[string]*repository
	requests     []*http.Request
	rules        []*rule
	uploads      [][]byte
	password     string
}

const token = "Bearer registrytest"

var route = regexp.MustCompile(`^/v2/(.+)/(manifests|blobs|tags|referrers)/([^/]+)$`)

// New starts an empty registry.
func New(t testing.TB, options Options) *Registry {
	t.Helper()
	r := &Registry{options: options, password: options.Password, repositories: map[string]*repository{}}
	if options.TLS {
		r.server = httptest.NewTLSServer(r)
		r.CA = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: r.server.Certificate().Raw}))
	} else {
		r.server = httptest.NewServer(r)
	}
	r.URL = r.server.URL
	t.Cleanup(r.Close)
	if options.Profile != "" && profiles[options.Profile] == nil {
		t.Fatalf("there is no profile %q, only %q", options.Profile, Profiles())
	}
	for _, habit := range profiles[options.Profile] {
		habit(t, r)
	}
	return r
}

// Close ends all connections and takes no more.
func (r *Registry) Close() {
	_ = r.server.Listener.Close()
	r.server.CloseClientConnections()
	r.server.Close()
}

// Requests returns those so far whose "METHOD /path" matches a regular expression, but for those that were told to get a token.
func (r *Registry) Requests(pattern string) []*http.Request {
	r.mu.Lock()
	defer r.mu.Unlock()
	wanted := regexp.MustCompile(pattern)
	return slices.DeleteFunc(slices.Clone(r.requests), func(q *http.Request) bool { return !wanted.MatchString(line(q)) })
}

// Count returns how many Requests there are.
func (r *Registry) Count(pattern string) int { return len(r.Requests(pattern)) }

func line(q *http.Request) string { return q.Method + " " + q.URL.Path }

func (r *Registry) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	if r.options.Profile == "" && r.options.User != "" && q.URL.Path != "/token" && q.Header.Get("Authorization") != token {
		scheme := map[bool]string{false: "http", true: "https"}[r.options.TLS]
		w.Header().Set("Www-Authenticate", `Bearer realm="`+scheme+"://"+q.Host+`/token",service="registrytest"`)
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	serve := r.serve
	r.mu.Lock()
	r.requests = append(r.requests, q.Clone(q.Context()))
	for _, rule := range r.rules {
		if next := serve; rule.pattern.MatchString(line(q)) {
			serve = func(w http.ResponseWriter, q *http.Request) { rule.fault(w, q, next) }
		}
	}
	r.mu.Unlock()
	serve(w, q)
}

func (r *Registry) serve(w http.ResponseWriter, q *http.Request) {
	user, password, _ := q.BasicAuth()
	found, ok := r.find(q.URL.Path)
	switch {
	case q.Method != http.MethodGet && q.Method != http.MethodHead:
		r.servePush(w, q)
	case q.URL.Path == "/token" && (user != r.options.User || password != r.options.Password):
		w.WriteHeader(http.StatusUnauthorized)
	case !ok:
		w.WriteHeader(http.StatusNotFound)
	default:
		w.Header().Set("Content-Type", found.MediaType)
		w.Header().Set("Docker-Content-Digest", found.Digest.String())
		http.ServeContent(w, q, "", time.Time{}, bytes.NewReader(found.Data))
	}
}

// find returns the answer for a path, with its bytes in Data.
func (r *Registry) find(path string) (found v1.Descriptor, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch path {
	case "/v2/":
		return document("application/json", struct{}{}), true
	case "/token":
		return document("application/json", map[string]any{"token": strings.TrimPrefix(token, "Bearer ")}), true
	case "/v2/_catalog":
		return document("application/json", map[string]any{"repositories": slices.Sorted(maps.Keys(r.repositories))}), true
	}
	parts := route.FindStringSubmatch(path)
	if parts == nil || r.repositories[parts[1]] == nil {
		return found, false
	}
	repository, name := r.repositories[parts[1]], digest.Digest(parts[3])
	switch parts[2] {
	case "tags":
		return document("application/json", map[string]any{"name": parts[1], "tags": slices.Sorted(maps.Keys(repository.tags))}), true
	case "referrers":
		return document(v1.MediaTypeImageIndex, index(repository.referrers[name])), true
	case "blobs":
		found, ok = repository.blobs[name]
	default:
		if tagged, isTag := repository.tags[parts[3]]; isTag {
			name = tagged
		}
		found, ok = repository.manifests[name]
	}
	return found, ok
}

func document(mediaType string, value any) v1.Descriptor { return describe(mediaType, encode(value)) }

func encode(value any) []byte {
	data, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return data
}
