package events

import (
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// What has happened in a private project stays private when the project is gone, also to the members and robots of a later one.
func TestChangesOfRemovedProject(t *testing.T) {
	r := open(t)
	parsed, err := policy.Parse([]byte(`rules: [{repositories: ["**"], subjects: [authenticated, "user:root"], rights: [pull]}]`))
	r.must(err)
	r.must(r.store.PutPolicy(t.Context(), r.store.LocalPolicy().Revision(), parsed))
	put := func(next *proto.Project) {
		r.must(r.store.EditProject(t.Context(), "pay", func(*policy.Compiled, *proto.Project) (metadata.ProjectEdit, error) {
			return metadata.ProjectEdit{Next: next, LeavesImages: true}, nil
		}))
	}
	ownedBy := func(subject string) *proto.Project {
		return &proto.Project{Members: []*proto.Member{{Subject: subject, Role: proto.Role_ROLE_OWNER}}}
	}
	expect := func(who login.Identity, tag string, sees bool) {
		t.Helper()
		for _, path := range []string{"/log", "/changes", "/events"} {
			if answer := r.ask(who, path); answer.Code != 200 || strings.Contains(answer.Body.String(), tag) != sees {
				t.Errorf("%s should see %s in %s: %t, and gets %s", who.Name(), tag, path, sees, answer.Body)
			}
		}
	}
	put(ownedBy("user:lea"))
	r.push("pay/app", "merger-1", "one")
	expect(user("lea"), "merger-1", true)

	put(nil)
	expect(user("bob"), "merger-1", false)
	expect(root, "merger-1", true) // A rule has named root all along, as it would a mirror that has yet to catch up.

	put(ownedBy("user:bob"))
	r.push("pay/app", "later-1", "two")
	own := policy.CompileOwn([]*proto.PolicyRule{{Repositories: []string{"pay/**"}, Rights: []string{"pull"}}})
	robot := login.Identity{Subject: policy.Subject{Kind: policy.Robot, Name: "pay+ci", Project: "pay", Own: own}, Method: login.MethodRobot, Presented: true}
	for _, who := range []login.Identity{user("bob"), robot} {
		expect(who, "merger-1", false)
		expect(who, "later-1", true)
	}
}
