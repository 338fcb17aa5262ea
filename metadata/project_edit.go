package metadata

import (
	"context"
	"errors"
	"fmt"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// LocalProject returns a project from this node's state, or nil. Errors: ErrCorrupt, ErrClosed.
func (s *Store) LocalProject(name string) (*proto.Project, error) {
	return s.readLocal(func(v view) (*proto.Project, error) { return v.project(name) })
}

// VisitLocalProjects calls visit for each project in this node's state, sorted by name. visit runs in a transaction, and must not wait.
// Errors: ErrCorrupt, ErrClosed.
func (s *Store) VisitLocalProjects(visit func(*proto.Project)) error {
	return s.machine.view(func(v view) error { return v.eachProject(visit) })
}

// LocalHasImagesIn reports whether this node's state has repositories with this first element, or history of such.
func (s *Store) LocalHasImagesIn(project string) (found bool, err error) {
	err = s.machine.view(func(v view) error {
		found, err = v.hasImagesIn(project)
		return err
	})
	return found, err
}

// ProjectEdit is what is to become of a project.
type ProjectEdit struct {
	// Next is the project as it is to be; nil to delete it. If it equals the current one, nothing is proposed.
	Next *proto.Project
	// LeavesImages lets a project be deleted that has repositories or history.
	LeavesImages bool
}

// projectRounds bounds how often EditProject tries again. Scripts add many members to one project at once.
const projectRounds = 50

// EditProject creates, changes or deletes a project. decide gets the policy with all projects, and a copy of this one, nil if there is
// none. It is asked again if either has changed before its decision is in force. Errors: those of decide, ErrChanged, ErrInvalid,
// ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) EditProject(ctx context.Context, name string, decide func(rules *policy.Compiled, current *proto.Project) (ProjectEdit, error)) error {
	return retryOn(ErrChanged, projectRounds, func() error { return s.editProject(ctx, name, decide) })
}

func (s *Store) editProject(ctx context.Context, name string, decide func(*policy.Compiled, *proto.Project) (ProjectEdit, error)) error {
	if err := s.CatchUp(ctx); err != nil {
		return err
	}
	rules := s.LocalPolicy()
	current, err := s.LocalProject(name)
	if err != nil {
		return err
	}
	if current != nil && current.GetRevision() != projectRevision(rules, name) { // The record is read after the policy, and can be newer.
		return ErrChanged
	}
	edit, err := decide(rules, pb.CloneOf(current))
	if err != nil || pb.Equal(edit.Next, current) {
		return err
	}
	command := &proto.Command{}
	if edit.Next == nil {
		command.Body = &proto.Command_DeleteProject{DeleteProject: &proto.DeleteProject{
			Name: name, Revision: current.GetRevision(), PolicyRevision: new(rules.Revision()), LeavesImages: edit.LeavesImages,
		}}
	} else {
		edit.Next.Name, edit.Next.Revision = name, current.GetRevision()
		command.Body = &proto.Command_PutProject{PutProject: &proto.PutProject{Project: edit.Next, PolicyRevision: new(rules.Revision())}}
	}
	_, err = s.propose(ctx, command)
	return err
}

// RestoreProject adds a project from another state, with its creator and times. Errors: ErrChanged if there is one of that name, or
// ErrInvalid if a user has created that one; ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) RestoreProject(ctx context.Context, p *proto.Project) error {
	p = pb.CloneOf(p)
	p.Revision = 0
	err := s.AsRestore().submit(ctx, &proto.PutProject{Project: p})
	if here := s.LocalPolicy().Project(p.GetName()); errors.Is(err, ErrChanged) && here != nil && here.SelfService && here.CreatedUnixMs != p.GetCreatedUnixMs() {
		return fmt.Errorf("%w: a user has created a project %s, and would get the images of the restored one: remove it", ErrInvalid, p.GetName())
	}
	return err
}

// projectRevision returns the revision of a repository's project; 0 if it has none.
func projectRevision(rules *policy.Compiled, repository string) uint64 {
	if p := rules.Project(repository); p != nil {
		return p.Revision
	}
	return 0
}
