package events

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
)

// list asks for all changes, in pages, and returns them in words.
func (r *registry) list(who login.Identity, limit string, parameters ...string) (found []string) {
	r.Helper()
	for after := ""; ; {
		w := r.ask(who, "/changes", append(parameters, "limit", limit, "after", after)...)
		var page api.List[Event]
		if err := json.Unmarshal(w.Body.Bytes(), &page); err != nil || w.Code != 200 {
			r.Fatalf("changes after %q: %d %s", after, w.Code, w.Body)
		}
		for _, e := range page.Items {
			if e.Time.IsZero() || e.Account != "user:ann" || e.Cursor == "" || e.OldDigest == "" && e.NewDigest == "" && e.Action != "repository_created" {
				r.Errorf("%+v", e)
			}
			found = append(found, strings.TrimSuffix(e.Action+" "+e.Repository+":"+e.Tag, ":"))
		}
		if after = page.Next; after == "" {
			return found
		}
	}
}

func TestChanges(t *testing.T) {
	r := open(t)
	var all []string // newest first
	for i := range 30 {
		repository, tag := []string{"public/app", "team/app", "team/app-2", "other"}[i%4], fmt.Sprint("v", i%3)
		r.push(repository, tag, fmt.Sprint(i))
		if i < 4 {
			all = append([]string{"repository_created " + repository}, all...)
		}
		all = append([]string{"tag_moved " + repository + ":" + tag, "manifest_pushed " + repository}, all...)
	}
	of := func(names ...string) (some []string) {
		for _, change := range all {
			_, name, _ := strings.Cut(change, " ")
			repository, _, _ := strings.Cut(name, ":")
			if slices.Contains(names, repository) || slices.Contains(names, name) {
				some = append(some, change)
			}
		}
		return some
	}
	for _, limit := range []string{"1", "7", "1000"} {
		for _, test := range []struct {
			who        login.Identity
			parameters []string
			want       []string
		}{
			{root, nil, all},
			{user("bob"), nil, of("team/app", "team/app-2", "public/app")},
			{nobody, nil, of("public/app")},
			{user("eve"), nil, of("public/app")},
			{root, []string{"repository", "team/app"}, of("team/app")},
			{user("bob"), []string{"repository", "team/app", "tag", "v1"}, of("team/app:v1")},
			{root, []string{"repository", "team/app", "tag", "v"}, nil},
			{root, []string{"repository", "team"}, nil},
			{nobody, []string{"action", "tag_moved", "action", "tag_deleted"}, slices.DeleteFunc(of("public/app"), func(change string) bool { return !strings.HasPrefix(change, "tag_moved") })},
		} {
			if got := r.list(test.who, limit, test.parameters...); !slices.Equal(got, test.want) {
				t.Errorf("%s, %q, pages of %s:\n%q\nwant\n%q", test.who.Name(), test.parameters, limit, got, test.want)
			}
		}
	}
	for _, test := range []struct {
		who        login.Identity
		parameters []string
		status     int
	}{
		{user("eve"), []string{"repository", "team/app"}, 403}, {nobody, []string{"repository", "team/none"}, 401}, {root, []string{"repository", "A"}, 400},
		{root, []string{"tag", "v1"}, 400}, {root, []string{"after", "x"}, 400}, {root, []string{"after", formatCursor("another", metadata.ChangePlace{LogIndex: 7})}, 400},
	} {
		if w := r.ask(test.who, "/changes", test.parameters...); w.Code != test.status {
			t.Errorf("%s, %q: %d, want %d", test.who.Name(), test.parameters, w.Code, test.status)
		}
	}
}

// TestChangesLookAtFew: an answer for who may read little of what has changed takes no longer, and says how to go on.
func TestChangesLookAtFew(t *testing.T) {
	r := open(t)
	r.push("public/app", "v1", "first")
	tags := make([]string, 500)
	for i := range tags {
		tags[i] = fmt.Sprint("v", i)
	}
	for i := range 2 * maxLooks / len(tags) {
		r.push("other", "latest", fmt.Sprint(i), tags...)
	}
	var page api.List[Event]
	r.must(json.Unmarshal(r.ask(nobody, "/changes").Body.Bytes(), &page))
	if len(page.Items) != 0 || page.Next == "" {
		t.Errorf("the first page is %+v", page)
	}
	if got := r.list(nobody, "100"); len(got) != 3 {
		t.Errorf("all pages have %q", got)
	}
}
