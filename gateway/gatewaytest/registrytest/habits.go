package registrytest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// habit changes how a new registry answers. Later habits see a request first.
type habit func(testing.TB, *Registry)

func on(pattern string, fault Fault) habit {
	return func(_ testing.TB, r *Registry) { r.On(pattern, fault) }
}

// refusal answers with an error of the protocol.
func refusal(status int, code, message string) Fault {
	return func(w http.ResponseWriter, _ *http.Request, _ http.HandlerFunc) { refuse(w, status, code, message) }
}

// otherHost starts another server of the registry's operator, and returns its URL. With TLS, it has the same certificate.
func (r *Registry) otherHost(t testing.TB, handler http.HandlerFunc) string {
	server := httptest.NewUnstartedServer(handler)
	if t.Cleanup(server.Close); r.options.TLS {
		server.StartTLS()
	} else {
		server.Start()
	}
	return server.URL
}

// storage redirects requests for blobs to a host that refuses a login, and methods that its URLs are not signed for.
func storage(methods string) habit {
	return func(t testing.TB, r *Registry) {
		address := r.otherHost(t, func(w http.ResponseWriter, q *http.Request) {
			switch {
			case q.Header.Get("Authorization") != "":
				http.Error(w, "<Error>Only one auth mechanism allowed</Error>", http.StatusBadRequest)
			case q.Method != http.MethodGet:
				w.WriteHeader(http.StatusForbidden)
			default:
				Header("Accept-Ranges", "")(w, q, r.serve)
			}
		})
		r.On("^("+methods+") .*/blobs/sha", func(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) {
			if _, found := r.find(q.URL.Path); found {
				http.Redirect(w, q, address+q.URL.Path+"?signature=secret", http.StatusTemporaryRedirect)
			} else {
				next(w, q)
			}
		})
	}
}

// pagedTags lists two tags at a time. link turns the path of the list into the address of the next page, which gets a query.
func pagedTags(link func(r *Registry, path string) string) habit {
	const page = 2
	return func(_ testing.TB, r *Registry) {
		r.On("^GET /v2/.*/tags/list", func(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) {
			var list struct {
				Tags []string `json:"tags"`
			}
			if found, ok := r.find(q.URL.Path); !ok || json.Unmarshal(found.Data, &list) != nil {
				next(w, q)
				return
			}
			list.Tags = slices.DeleteFunc(list.Tags, func(tag string) bool { return tag <= q.FormValue("next_page") })
			if len(list.Tags) > page {
				list.Tags = list.Tags[:page]
				w.Header().Set("Link", fmt.Sprintf(`<%s?next_page=%s&n=%d>; rel="next"`, link(r, q.URL.Path), list.Tags[page-1], page))
			}
			_, _ = w.Write(encode(list))
		})
	}
}

func refuseMounts(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) {
	if q.URL.Query().Has("mount") {
		refuse(w, http.StatusUnauthorized, "UNAUTHORIZED", "not authorized for the other repository")
	} else {
		next(w, q)
	}
}

func limitChunks(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) {
	if q.ContentLength > 4<<20 {
		refuse(w, http.StatusRequestedRangeNotSatisfiable, "REQUESTED_RANGE_NOT_SATISFIABLE", "the request body is too large")
	} else {
		next(w, q)
	}
}

var digestTag = regexp.MustCompile(`/sha256-([0-9a-f]{64})$`)

// digestTagsAreDigests answers for a tag sha256-HEX that does not exist with the manifest sha256:HEX.
func digestTagsAreDigests(_ testing.TB, r *Registry) {
	r.On("^(GET|HEAD) .*/manifests/sha256-", func(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) {
		if _, found := r.find(q.URL.Path); !found {
			q.URL.Path = digestTag.ReplaceAllString(q.URL.Path, "/sha256:$1")
		}
		next(w, q)
	})
}

var repositoryInPath = regexp.MustCompile(`^/v2/(.+?)/(?:manifests|blobs|tags|referrers)/`)

// repositoryOf is empty for a request that names none.
func repositoryOf(q *http.Request) string {
	if match := repositoryInPath.FindStringSubmatch(q.URL.Path); match != nil {
		return match[1]
	}
	return ""
}

func (r *Registry) hasRepository(name string) bool {
	return r.Has(name, "tags", "list")
}

// unknownRepositories has a fault answer for repositories that don't exist, to the requests that match.
func unknownRepositories(pattern string, fault Fault) habit {
	return func(_ testing.TB, r *Registry) {
		r.On(pattern, func(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) {
			if name := repositoryOf(q); name != "" && !r.hasRepository(name) {
				fault(w, q, next)
			} else {
				next(w, q)
			}
		})
	}
}

func withoutFirstElement(_ *Registry, path string) string {
	_, rest, _ := strings.Cut(strings.TrimPrefix(path, "/v2/"), "/")
	return "/v2/" + rest
}
