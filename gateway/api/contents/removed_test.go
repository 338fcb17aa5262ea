package contents

import (
	"net/http"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api/events"
	"github.com/atollregistry/atoll/gateway/api/trends"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// openShared returns a registry in which all users may push and pull outside private projects.
func openShared(t *testing.T) *registry {
	r := open(t, nil)
	r.must(r.store.ChangeSettings(t.Context(), func(s *proto.Settings) { s.HistoryMs = new(metadata.DefaultHistoryAge.Milliseconds()) }))
	parsed, err := policy.Parse([]byte(`rules: [{repositories: ["**"], subjects: [authenticated, "user:root"], rights: [pull, push]}]`))
	r.must(err)
	r.must(r.store.PutPolicy(t.Context(), r.store.LocalPolicy().Revision(), parsed))
	return r
}

// setProject stores the project pay, or removes it if next is nil.
func (r *registry) setProject(next *proto.Project) {
	r.must(r.store.EditProject(r.Context(), "pay", func(*policy.Compiled, *proto.Project) (metadata.ProjectEdit, error) {
		return metadata.ProjectEdit{Next: next, LeavesImages: true}, nil
	}))
}

func ownedBy(subject string) *proto.Project {
	return &proto.Project{Members: []*proto.Member{{Subject: subject, Role: proto.Role_ROLE_OWNER}}}
}

// A tag's history in a private project stays private when the project is gone, also to the members of a later one.
func TestTagHistoryOfRemovedProject(t *testing.T) {
	r := openShared(t)
	expect := func(who login.Identity, changes int, more bool) {
		t.Helper()
		answer := r.ask(who, http.MethodGet, "/tag/history", "repository", "pay/app", "tag", "v1", "limit", "1")
		body := answer.Body.String()
		if answer.Code != http.StatusOK || strings.Count(body, `"action"`) != changes || strings.Contains(body, `"next"`) != more {
			t.Errorf("%s should see %d changes (next page: %t), and gets %s", who.Name(), changes, more, body)
		}
	}
	r.setProject(ownedBy("user:lea"))
	r.pushImage("pay/app", []byte("{}"), []int64{100}, "v1")
	r.pushImage("pay/app", []byte("{}"), []int64{200}, "v1")
	expect(user("lea"), 1, true)

	r.setProject(nil)
	expect(user("bob"), 0, false)
	expect(root, 1, true)

	r.setProject(ownedBy("user:bob"))
	r.pushImage("pay/app", []byte("{}"), []int64{300}, "v1")
	expect(user("bob"), 1, false)
}

// Outsiders get the same answers about a private project that was emptied and removed as before it existed.
func TestEmptiedProjectLeavesNoTrace(t *testing.T) {
	r := openShared(t)
	events.Register(r.api, r.store)
	trends.Register(r.api, r.store, nil)
	answers := func() map[string]string {
		all := map[string]string{}
		for _, route := range []string{
			"GET /tag/history", "GET /images/deleted", "GET /images/untagged", "GET /repository", "GET /repository/readme", "GET /search",
			"GET /usage", "GET /usage/below", "GET /usage/days", "GET /usage/largest", "GET /log", "GET /activity",
			"POST /tag/restore", "POST /repository/restore",
		} {
			method, path, _ := strings.Cut(route, " ")
			all[route] = r.ask(user("bob"), method, path, "repository", "pay/app", "tag", "v1", "name", "pay/**", "text", "pay").Body.String()
		}
		for _, at := range []string{"2000-01-01T00:00:00Z", "2099-01-01T00:00:00Z"} {
			answer := r.ask(user("bob"), http.MethodPost, "/tag/restore", "repository", "pay/app", "tag", "v1", "at", at).Body.String()
			all["a restore as of "+at], _, _ = strings.Cut(answer, "goes back to") // That time follows the clock.
		}
		return all
	}
	before := answers()
	r.setProject(ownedBy("user:lea"))
	r.pushImage("pay/app", []byte("{}"), []int64{100}, "v1")
	r.pushImage("pay/app", []byte("{}"), []int64{200}, "v1")
	r.must(r.store.DeleteForever(t.Context(), "pay/app", "", nil))
	r.setProject(nil)
	for route, after := range answers() {
		if after != before[route] {
			t.Errorf("%s answers %.400s instead of %.400s", route, after, before[route])
		}
	}
}
