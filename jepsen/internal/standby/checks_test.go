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

func TestEachCheckCanFail(t *testing.T) {
	const tag = "/v2/open/app/manifests/a"
	var primary, standby *fakeSite
	var old, current, other, secret *image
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
			if found := c.verdict(); len(found) == 0 || !strings.HasPrefix(found[0], test.want) {
				t.Errorf("the anomalies are %q, want %q first", found, test.want)
			}
		})
	}
}
