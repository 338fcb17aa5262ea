package access

import (
	"context"
	"fmt"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

// maxTeamRobots bounds the robots that somebody manages in one project, or outside all, without the right to operate the cluster.
const maxTeamRobots = 1000

// accountRecords are the accounts that somebody may manage. *metadata.Store has all of them.
type accountRecords interface {
	Account(ctx context.Context, name string) (*atoll.Account, error)
	PutAccount(ctx context.Context, account, previous *atoll.Account) error
	ChangeAccount(ctx context.Context, name string, edit func(*atoll.Account) error) (*atoll.Account, error)
	DeleteAccount(ctx context.Context, name string) error
}

// accounts returns those that are managed here.
func (o *Access) accounts() accountRecords {
	if o.team != nil {
		return o.team
	}
	return o.Store
}

// accountsFor returns an Access that reaches only the accounts which the caller manages.
func (o *Access) accountsFor(ctx context.Context, a *api.API) *Access {
	if a.Operates(ctx) {
		return o
	}
	limited := *o
	limited.team = &team{o, api.CallerOf(ctx).Subject}
	return &limited
}

// team is somebody who administers repositories, but does not operate the cluster. Of all accounts they have the robots that they manage by
// the policy, and do not learn of others, except that their names are taken.
type team struct {
	o   *Access
	who policy.Subject
}

// manages returns a function that says which accounts the caller manages at this moment.
func (t *team) manages() func(*atoll.Account) bool {
	manager := t.o.Store.LocalPolicy().Manager(t.who)
	return func(record *atoll.Account) bool { return manager.Manages(metadata.SubjectOf(record)) }
}

// Account returns a robot that the caller manages. Errors: ErrAccountUnknown, ErrUnavailable.
func (t *team) Account(ctx context.Context, name string) (*atoll.Account, error) {
	record, err := t.o.Store.Account(ctx, name)
	if err == nil && !t.manages()(record) {
		return nil, metadata.ErrAccountUnknown
	}
	return record, err
}

// PutAccount creates a robot. It fails with ErrChanged if the name is taken: by an account, or by rules of the policy or roles
// that would give the robot more than they may do themselves. A role for a project's robot is meant for whoever owns that project.
func (t *team) PutAccount(ctx context.Context, account, _ *atoll.Account) error {
	if err := t.checkRoom(ctx, account.Project); err != nil {
		return err
	}
	_, err := t.o.Store.EditAccount(ctx, account.Name, func(rules *policy.Compiled, current *atoll.Account) (*atoll.Account, error) {
		manager := rules.Manager(t.who)
		err := checkTeamRobot(manager, nil, account)
		if err == nil {
			err = t.checkProject(rules, account)
		} else if named := policy.ProjectOfRobot(account.Name); named != "" && !rules.Owns(t.who, named) && rules.OwnsAny(t.who) {
			err = errNotOwned(named) // An owner gets one answer, whether or not that project exists.
		}
		robot := metadata.SubjectOf(account)
		if err == nil && (current != nil || !manager.Manages(robot) || robot.Project == "" && !manager.HasRolesOf(robot)) {
			err = metadata.ErrChanged
		}
		return account, err
	})
	return err
}

// checkProject refuses a new robot of a project that the caller does not own, or whose name could be mistaken for another project's.
func (t *team) checkProject(rules *policy.Compiled, robot *atoll.Account) error {
	name, _ := policy.FoldName(robot.Name)
	switch {
	case robot.Project == "":
		return nil
	case !rules.Owns(t.who, robot.Project):
		return errNotOwned(robot.Project)
	case policy.ProjectOfRobot(name) != robot.Project:
		return api.Denied("a robot of project %s needs a name like %[1]s+ci", robot.Project)
	}
	return nil
}

func errNotOwned(project string) error {
	return api.Denied("you own no project %.80q: name the robot PROJECT+NAME, with one of yours", project)
}

// ChangeAccount changes a robot that the caller manages, so that they still do.
func (t *team) ChangeAccount(ctx context.Context, name string, edit func(*atoll.Account) error) (*atoll.Account, error) {
	return t.o.Store.EditAccount(ctx, name, func(rules *policy.Compiled, current *atoll.Account) (*atoll.Account, error) {
		manager := rules.Manager(t.who)
		if current == nil || !manager.Manages(metadata.SubjectOf(current)) {
			return nil, metadata.ErrAccountUnknown
		}
		next := pb.Clone(current).(*atoll.Account)
		if err := edit(next); err != nil {
			return nil, err
		}
		return next, checkTeamRobot(manager, current, next)
	})
}

// DeleteAccount deletes a robot that the caller manages.
func (t *team) DeleteAccount(ctx context.Context, name string) error {
	_, err := t.o.Store.EditAccount(ctx, name, func(rules *policy.Compiled, current *atoll.Account) (*atoll.Account, error) {
		if current == nil || !rules.Manager(t.who).Manages(metadata.SubjectOf(current)) {
			return nil, metadata.ErrAccountUnknown
		}
		return nil, nil
	})
	return err
}

// checkTeamRobot refuses to make of a robot, or of none, what its manager may not decide.
func checkTeamRobot(manager *policy.Manager, before, after *atoll.Account) error {
	switch beyond := manager.Beyond(policy.CompileOwn(after.Rules)); {
	case !slices.Equal(before.GetGroups(), after.Groups):
		return api.Denied("only operators change the groups of robots: say what it may do in which repositories")
	case after.Project != "": // policy.CheckProjectOwn limits its rules.
	case len(after.Rules) == 0:
		return api.Denied("say what the robot may do in which repositories: only operators manage robots without permissions of their own")
	case beyond != "":
		return api.Denied("you can't grant permissions in %s: that requires the admin permission for all repositories that it matches, "+
			"or a robot of a project that you own, with a name like PROJECT+ci", beyond)
	}
	return nil
}

// checkRoom fails if the caller manages as many robots as are allowed in a project, or outside all. Other projects don't count,
// since any owner can make the caller an owner of a full one.
func (t *team) checkRoom(ctx context.Context, project string) error {
	count, manages := 0, t.manages()
	err := t.o.everyAccount(ctx, func(record *atoll.Account) bool {
		if record.Project == project && manages(record) {
			count++
		}
		return count < maxTeamRobots
	})
	if err == nil && count == maxTeamRobots {
		err = socket.Refusal(fmt.Sprintf("your repositories have %d robots, the maximum: remove those that nobody uses", count))
	}
	return err
}
