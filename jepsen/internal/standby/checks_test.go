package standby

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/jepsen/registry"
)

// fakeSite has the content of each path.
type fakeSite struct {
	paths map[string][]byte
	// leaks are the kinds of private paths that outsiders get.
	leaks  []string
	broken bool
}

func (f *fakeSite) node() node {
	return func(_ context.Context, login, method, path, _ string, body []byte) *registry.Reply {
		parts := strings.Split(path, "/")
		switch {
		case f.broken:
			return &registry.Reply{Status: http.StatusServiceUnavailable}
		case method != http.MethodGet:
			f.paths[path] = body
			f.paths[strings.Join(parts[:5], "/")+"/"+registry.Digest(body)] = body
			return &registry.Reply{Status: http.StatusCreated}
		case login != "admin" && parts[2] != openProject && !slices.Contains(f.leaks, parts[4]):
			return &registry.Reply{Status: http.StatusForbidden}
		case f.paths[path] == nil:
			return &registry.Reply{Status: http.StatusNotFound}
		}
		return &registry.Reply{Status: http.StatusOK, Body: f.paths[path]}
	}
}

func TestOldPrimaryMustRefusePushes(t *testing.T) {
	c := newClients()
	old := &fakeSite{paths: map[string][]byte{}}
	c.checkRefusesPushes(t.Context(), old.node())
	if found := c.verdict(); !strings.HasPrefix(found[0], "two writers") {
		t.Errorf("the anomalies are %q", found)
	}
}

func TestRunMustPromoteDuringFaults(t *testing.T) {
	for _, what := range []string{switched, forced} {
		if found := newClients().verdict(); !slices.Contains(found, "too little was done: 0 "+what) {
			t.Errorf("the anomalies are %q", found)
		}
	}
	before := damage{down: 1, cuts: 2, dropped: 5}
	for after, want := range map[damage]bool{{down: 1}: true, {cuts: 2, dropped: 6}: true, {cuts: 2, dropped: 5}: false, {dropped: 6}: false} {
		if got := after.hasLastedSince(before); got != want {
			t.Errorf("%+v counts as a lasting fault: %t", after, got)
		}
	}
}

func TestEachCheckCanFail(t *testing.T) {
	const tag = "/v2/open/app/manifests/a"
	var primary, standby *fakeSite
	var old, current, other, secret *image
	dropEverywhere := func(path string) {
		delete(primary.paths, path)
		delete(standby.paths, path)
	}
	for _, test := range []struct {
		name, want string
		damage     func()
	}{
		{"nothing is wrong but the short run", "too little", func() {}},
		{"the value of another tag", "invented", func() { standby.paths[tag] = other.manifest }},
		{"a value that the primary has not stored", "invented", func() {
			delete(primary.paths, current.path("manifests/"+current.digest))
			standby.paths = primary.paths
		}},
		{"an older value", "stale", func() { standby.paths[tag] = old.manifest }},
		{"a tag that is gone", "stale", func() { delete(standby.paths, tag) }},
		{"a missing layer", "dangling", func() { delete(standby.paths, current.path("blobs/"+current.blobs[1])) }},
		{"a damaged layer", "wrong bytes", func() { standby.paths[current.path("blobs/"+current.blobs[1])] = []byte("x") }},
		{"a private manifest", "forbidden", func() { standby.leaks = []string{"manifests"} }},
		{"a private blob", "forbidden", func() { standby.leaks = []string{"blobs"} }},
		{"a project that opens before the deletion", "forbidden", func() {
			secret.opened.Store(true)
			standby.leaks = []string{"manifests", "blobs"}
		}},
		{"an untagged image that never arrives", "sites differ", func() { delete(standby.paths, old.path("manifests/"+old.digest)) }},
		{"a tag that stays behind", "sites differ", func() { primary.paths[tag] = other.manifest }},
		{"an image that both sites lack", "lost", func() { dropEverywhere(old.path("manifests/" + old.digest)) }},
		{"a layer that both sites lack", "lost", func() { dropEverywhere(old.path("blobs/" + old.blobs[1])) }},
		{"a tag that both sites lack", "lost", func() { dropEverywhere(other.path("manifests/b")) }},
		{"a deletion is no loss", "too little", func() {
			secret.doomed.Store(true)
			dropEverywhere(secret.path("manifests/" + secret.digest))
		}},
		{"a standby that stays down", "not recovered", func() { standby.broken = true }},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newClients()
			c.admin = "admin"
			old = c.newImage(openProject, "a")
			current = c.newImage(openProject, "a")
			other = c.newImage(openProject, "b")
			secret = c.newImage("private", "secret")
			primary = &fakeSite{paths: map[string][]byte{}}
			for _, i := range c.images {
				c.push(t.Context(), primary.node(), i)
			}
			standby = &fakeSite{paths: maps.Clone(primary.paths)}
			c.pullTag(t.Context(), standby.node(), "a")

			test.damage()
			c.pullTag(t.Context(), standby.node(), "a")
			c.pry(t.Context(), standby.node())
			c.compare(t.Context(), primary.node, standby.node)
			if err := c.checkKept(t.Context(), primary.node()); err != nil {
				t.Fatal(err)
			}
			if found := c.verdict(); len(found) == 0 || !strings.HasPrefix(found[0], test.want) {
				t.Errorf("the anomalies are %q, want %q first", found, test.want)
			}
		})
	}
}
