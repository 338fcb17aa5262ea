package metadata

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// openWithProjects returns a store at a level that has private projects of these names, which lea owns.
func openWithProjects(t *testing.T, names ...string) (*Store, *localLog) {
	t.Helper()
	s, log := openEmptyStore(t, StoreConfig{})
	err := errors.Join(s.RaiseLevel(t.Context(), 2, nil), s.RaiseLevel(t.Context(), ProjectsLevel, nil))
	for _, name := range names {
		err = errors.Join(err, s.RestoreProject(t.Context(), &proto.Project{Name: name, Members: []*proto.Member{{Subject: "user:lea", Role: proto.Role_ROLE_OWNER}}}))
	}
	if err != nil {
		t.Fatal(err)
	}
	return s, log
}

func addWebhook(t *testing.T, s *Store, name string) error {
	return s.PutWebhook(t.Context(), &proto.PutWebhook{Webhook: &proto.Webhook{Name: name, Project: ProjectOfWebhook(name)}})
}

// Commands change the projects and webhooks in memory one by one. A snapshot and a restart must replace them all.
func TestProjectsAreLoadedAgain(t *testing.T) {
	leader, leaderLog := openWithProjects(t, "pay")
	lagging, laggingLog := openWithProjects(t, "gone")
	if err := errors.Join(addWebhook(t, leader, "pay+ci"), addWebhook(t, leader, "all"), addWebhook(t, lagging, "gone+ci")); err != nil {
		t.Fatal(err)
	}
	check := func(when string, s *Store) {
		t.Helper()
		rules, lea := s.LocalPolicy(), policy.Subject{Kind: policy.User, Name: "lea"}
		if !rules.Owns(lea, "pay") || rules.Project("gone") != nil || len(s.LocalWebhooks()) != 2 || len(s.LocalWebhooksOf("pay")) != 1 {
			t.Errorf("%s, the projects are %v, and the webhooks %v", when, rules.Projects().Sorted(), s.LocalWebhooks())
		}
	}
	check("after commands", leader)
	if err := laggingLog.machine.Restore(bytes.NewReader(snapshotOf(t, leaderLog.machine))); err != nil {
		t.Fatal(err)
	}
	check("after a snapshot", lagging)
	if err := leaderLog.machine.Close(); err != nil {
		t.Fatal(err)
	}
	restarted := &localLog{machine: openMachine(t, leaderLog.machine.cfg.Dir)}
	check("after a restart", NewStore(restarted.machine, restarted, StoreConfig{}))
}

// Projects take no room from the other webhooks, and need none of theirs.
func TestLimitsOfWebhooks(t *testing.T) {
	s, _ := openWithProjects(t, "pay", "pay-2")
	fill := func(prefix string, limit int, refusal string) {
		t.Helper()
		for i := range limit {
			if err := addWebhook(t, s, fmt.Sprint(prefix, i)); err != nil {
				t.Fatal(err)
			}
		}
		if err := addWebhook(t, s, prefix+"more"); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), refusal) {
			t.Errorf("one more than %d with the prefix %s: %v", limit, prefix, err)
		}
	}
	fill("pay+", MaxWebhooksPerProject, "project pay has 20")
	fill("pay", MaxWebhooks, "the cluster has 200")
	fill("pay-2+", MaxWebhooksPerProject, "project pay-2 has 20")
	if n := len(s.LocalWebhooksOf("pay")); n != MaxWebhooksPerProject {
		t.Errorf("pay has %d webhooks", n)
	}
}

// The command that removes a project also takes its robots out of other projects, and says so on their trail.
func TestRolesGoWithProject(t *testing.T) {
	s, _ := openWithProjects(t, "pay")
	ci, other := &proto.Member{Subject: "robot:pay+ci", Role: proto.Role_ROLE_OWNER}, &proto.Member{Subject: "robot:pay+other", Role: proto.Role_ROLE_READER}
	err := errors.Join(
		s.PutAccount(t.Context(), &proto.Account{Name: "pay+ci", Kind: proto.AccountKind_ACCOUNT_KIND_ROBOT, Project: "pay"}, nil),
		s.PutAccount(t.Context(), &proto.Account{Name: "pay+other", Kind: proto.AccountKind_ACCOUNT_KIND_ROBOT}, nil),
		s.RestoreProject(t.Context(), &proto.Project{Name: "shop", Members: []*proto.Member{ci, other}}))
	before := s.LocalPolicy().Project("shop").Revision
	err = errors.Join(err, s.EditProject(t.Context(), "pay", func(*policy.Compiled, *proto.Project) (ProjectEdit, error) { return ProjectEdit{}, nil }))
	shop, readErr := s.LocalProject("shop")
	trail, trailErr := s.Trail(t.Context(), TrailQuery{Project: "shop", Limit: 9})
	if err := errors.Join(err, readErr, trailErr); err != nil {
		t.Fatal(err)
	}
	rules := s.LocalPolicy()
	if len(shop.GetMembers()) != 1 || shop.GetRevision() == before || rules.Project("shop").Revision != shop.GetRevision() ||
		rules.Owns(policy.Subject{Kind: policy.Robot, Name: "pay+ci"}, "shop") {
		t.Errorf("the other project is %v", shop)
	}
	if len(trail) != 1 || fmt.Sprint(trail[0].GetDetails()) != "[- robot:pay+ci, along with project pay]" {
		t.Errorf("its trail is %v", trail)
	}
}
