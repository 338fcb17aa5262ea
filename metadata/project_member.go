package metadata

import (
	"context"
	"fmt"
	"slices"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// EndMemberships removes an account from all projects that name it, even as their last owner, so that a later account of its name gets no
// role. It goes by this node's state, and returns the projects that it has changed, also with an error. Errors: those of EditProject.
func (s *Store) EndMemberships(ctx context.Context, who policy.Subject) (projects []string, _ error) {
	who.Groups = nil
	for _, membership := range s.LocalPolicy().Memberships(who) {
		err := s.EditProject(ctx, membership.Project.Name, func(_ *policy.Compiled, p *proto.Project) (ProjectEdit, error) {
			if p != nil {
				p.Members = slices.DeleteFunc(p.Members, func(m *proto.Member) bool { return who.IsNamedBy(m.GetSubject()) })
			}
			return ProjectEdit{Next: p}, nil
		})
		if err != nil {
			return projects, fmt.Errorf("remove %s from its projects: %w", who, err)
		}
		projects = append(projects, membership.Project.Name)
	}
	return projects, nil
}

// endRolesOf takes the robots of a project that goes out of all others, where later robots of their names would get their roles. It
// returns those others as they are then.
func (c *commandTx) endRolesOf(project string, robots []string) (policy.Projects, error) {
	subjects := map[string]bool{}
	for _, name := range robots {
		subjects["robot:"+name] = true
	}
	others := c.policy.Projects().Without(project).Sorted()
	for i, other := range others {
		if !other.HasRobotOf(project) {
			continue
		}
		record := &proto.Project{}
		if err := c.MustRecord(bucketProjects, keyOf(other.Name), record); err != nil {
			return policy.Projects{}, err
		}
		change := &proto.Change{Action: proto.ChangeAction_CHANGE_ACTION_PROJECT_CHANGED, Subject: other.Name, Project: other.Name}
		record.Members = slices.DeleteFunc(record.Members, func(m *proto.Member) bool {
			if subjects[m.GetSubject()] { // These words are part of the state, so they may change only with the level.
				change.Details = append(change.Details, "- "+m.GetSubject()+", along with project "+project)
			}
			return subjects[m.GetSubject()]
		})
		if len(change.Details) == 0 {
			continue
		}
		record.Revision, record.UpdatedUnixMs = c.At.LogIndex, c.now
		if err := c.put(bucketProjects, keyOf(other.Name), record); err != nil {
			return policy.Projects{}, err
		}
		if err := c.recordChange(change); err != nil {
			return policy.Projects{}, err
		}
		others[i] = policy.CompileProject(record)
	}
	return policy.NewProjects(others), nil
}
