package metadata

import (
	"slices"
	"testing"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

func TestRobotsGoWithProjectAtEachStepOfAnUpgrade(t *testing.T) {
	s, _ := openWithProjects(t, "before", "during", "after", "stays")
	add := func(name, project string) {
		noError(t, s.PutAccount(t.Context(), &proto.Account{Name: name, Kind: proto.AccountKind_ACCOUNT_KIND_ROBOT, Project: project}, nil))
	}
	remove := func(project string) {
		noError(t, s.EditProject(t.Context(), project, func(*policy.Compiled, *proto.Project) (ProjectEdit, error) { return ProjectEdit{}, nil }))
	}
	for _, project := range []string{"before", "during", "after", "stays"} {
		add("robot$"+project+"+ci", project)
	}
	remove("before")
	noError(t, s.RaiseLevel(t.Context(), projectRobotsLevel, nil))
	remove("during")
	_, err := s.ExpireAll(t.Context())
	noError(t, err)
	add("after+new", "after")
	add("after+left", "after")
	left, err := s.LocalAccount("after+left")
	noError(t, err)
	noError(t, s.PutAccount(t.Context(), &proto.Account{Name: left.GetName(), Kind: left.GetKind()}, left))
	remove("after")

	var names []string
	noError(t, s.VisitLocalAccounts(func(account *proto.Account) { names = append(names, account.GetName()) }))
	if !slices.Equal(names, []string{"after+left", "robot$stays+ci"}) {
		t.Errorf("the accounts are %q", names)
	}
	checkInvariants(t, s.machine)
}
