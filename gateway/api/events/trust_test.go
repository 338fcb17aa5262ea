package events

import (
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

func TestWhoSeesBansAndSigners(t *testing.T) {
	r := open(t)
	expect := func(who login.Identity, text string, sees bool) {
		t.Helper()
		named := []string{"action", "ban_added", "action", "ban_removed", "action", "signer_changed"}
		for path, parameters := range map[string][]string{"/log": nil, "/activity": nil, "/changes": named, "/events": named} {
			if answer := r.ask(who, path, parameters...); answer.Code != 200 || strings.Contains(answer.Body.String(), text) != sees {
				t.Errorf("%s should see %s in %s: %t, and gets %s", who.Name(), text, path, sees, answer.Body)
			}
		}
	}
	ban := func(id, repositories, project string) {
		r.must(r.store.PutRuling(t.Context(), &proto.Ruling{Id: id, Ban: true, Repositories: repositories, Project: project, Digest: "d", Reason: "leak " + id}))
	}
	setProject := func(next *proto.Project) {
		r.must(r.store.EditProject(t.Context(), "pay", func(*policy.Compiled, *proto.Project) (metadata.ProjectEdit, error) {
			return metadata.ProjectEdit{Next: next}, nil
		}))
	}
	ban("one", "team/app", "")
	ban("team", "team/**", "")
	ban("all", "**", "")
	r.must(r.store.PutSigner(t.Context(), &proto.Signer{Name: "release"}, 0))
	for text, bobSees := range map[string]bool{"leak one": true, "leak team": true, "leak all": false, "release": false} {
		expect(root, text, true)
		expect(user("bob"), text, bobSees)
		expect(nobody, text, false)
	}
	if unasked := r.ask(root, "/events").Body.String(); strings.Contains(unasked, "action") {
		t.Errorf("a reader that names no action gets %s", unasked)
	}
	if some := r.ask(root, "/events", "action", "ban_added", "repository", "team/**").Body.String(); strings.Count(some, "leak") != 2 {
		t.Errorf("a reader of team/** gets %s", some)
	}

	setProject(&proto.Project{Members: []*proto.Member{{Subject: "user:lea", Role: proto.Role_ROLE_OWNER}}})
	ban("pay", "pay/**", "pay")
	expect(user("lea"), "leak pay", true)
	setProject(nil)
	expect(root, "ban_removed", true)
	setProject(&proto.Project{Members: []*proto.Member{{Subject: "user:bob", Role: proto.Role_ROLE_OWNER}}})
	expect(user("bob"), "leak pay", false)
}
