package apply

import (
	"fmt"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	operatorsPart = `
settings: {projects.self-service: true}
policy: {rules: [{repositories: ["**"], subjects: ["group:admins"], rights: [admin]}]}
users: {lea: {}, root: {groups: [admins]}}
`
	withoutOwnersPart = operatorsPart + "projects: {pay: {members: {user:lea: owner}}}\nrobots: {}\nwebhooks: {}"
)

// createAs has an account create a robot and a webhook in the project pay.
func (f *fixture) createAs(account, name string) {
	f.t.Helper()
	ctx := metadata.WithAccount(f.t.Context(), account)
	f.must(f.Store.PutAccount(ctx, &proto.Account{Name: name, Kind: proto.AccountKind_ACCOUNT_KIND_ROBOT, Project: "pay"}, nil))
	hook := &proto.Webhook{Name: name, Project: "pay", Url: "https://cd.test/", Repositories: []string{"pay/**"}}
	hook.Actions = []string{"push"}
	hook.Format = "docker"
	f.must(f.Store.PutWebhook(ctx, &proto.PutWebhook{Webhook: hook}))
}

// withOwnersObjects returns a cluster in which lea has created the project lab, and the robot and the webhook pay+ci.
func withOwnersObjects(t *testing.T) *fixture {
	f := newFixture(t)
	f.applied(pruning, withoutOwnersPart)
	f.createAs("user:lea", "pay+ci")
	lab := &proto.Project{Name: "lab", SelfService: true, Visibility: private}
	ctx := metadata.WithAccount(t.Context(), "user:lea")
	f.must(f.Store.EditProject(ctx, "lab", func(*policy.Compiled, *proto.Project) (metadata.ProjectEdit, error) {
		return metadata.ProjectEdit{Next: lab}, nil
	}))
	return f
}

func TestPruningSparesWhatOwnersHaveCreated(t *testing.T) {
	f := withOwnersObjects(t)
	f.createAs("user:root", "pay+roots")
	f.createAs("operator", "pay+sockets")
	f.createAs("user:ldap:kim", "pay+kims")
	f.wantChanges(pruning, withoutOwnersPart,
		"remove robot pay+roots", "remove robot pay+sockets", "remove webhook pay+roots", "remove webhook pay+sockets")
	const spared = "they stay: robot pay+ci, robot pay+kims, project lab, webhook pay+ci, webhook pay+kims;"
	if warnings := fmt.Sprint(f.applied(pruning, withoutOwnersPart).Warnings); !strings.Contains(warnings, spared) {
		t.Errorf("the warnings are %s", warnings)
	}
	f.wantChanges(pruning, operatorsPart+"projects: {}") // The project would take them along.
	f.applied(watching, withoutOwnersPart)
	if dump := f.dumped(); !strings.Contains(dump, "lab:") || strings.Count(dump, "pay+ci:") != 2 {
		t.Errorf("the first unattended run has left %s", dump)
	}
}

func TestPruningRemovesWhatAFileHasNamed(t *testing.T) {
	f := withOwnersObjects(t)
	dump := f.dumped()
	if !f.applied(configfile.ApplyRequest{DryRun: true}, dump).Unrecorded {
		t.Error("a dry run does not say that the names are to be recorded")
	}
	f.wantChanges(pruning, withoutOwnersPart)
	f.wantChanges(keeping, dump)
	if f.applied(configfile.ApplyRequest{DryRun: true}, dump).Unrecorded {
		t.Error("the names are to be recorded again")
	}
	hook := f.Store.LocalWebhooks()[0]
	f.must(f.Store.DeleteWebhook(t.Context(), hook))
	again := &proto.Webhook{Name: hook.GetName(), Project: "pay", Url: hook.GetUrl(), Repositories: hook.GetRepositories()}
	f.must(f.Store.PutWebhook(metadata.WithAccount(t.Context(), "user:lea"), &proto.PutWebhook{Webhook: again})) // No file has named this one.
	f.wantChanges(pruning, withoutOwnersPart, "remove project lab", "remove robot pay+ci")
}
