package metadata

import (
	"cmp"
	"slices"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// Who may change a project is decided outside the log, since releases may compare names differently. The command names the revisions
// of the project and of the policy that this was decided by, and is refused if either has changed.

const (
	// ProjectsLevel is the level from which there are projects.
	ProjectsLevel = 3
	// MaxProjects bounds their number: every node has all of them in memory.
	MaxProjects = 20_000
	// MaxSelfServiceProjects bounds those that one user creates. Without it, a quota for each would limit nothing.
	MaxSelfServiceProjects = 10
)

// bucketProjects has the projects by name.
var bucketProjects = declareBucket("projects", ProjectsLevel, &proto.Project{},
	restored("id", "revision", "retention_changed_unix_ms"), "projects")

func init() {
	declareDefinitions(DefinesProject, (*Store).defineProjects)
	declareCommand((*commandTx).putProject, commandKind{
		level:            ProjectsLevel,
		invalidatesEdges: true,
		action:           proto.ChangeAction_CHANGE_ACTION_PROJECT_CHANGED,
		writes:           string(bucketProjects),
		subject:          func(c *proto.Command) string { return c.GetPutProject().GetProject().GetName() },
		details:          (*Store).projectDetails,
	})
	declareCommand((*commandTx).deleteProject, commandKind{
		level:   ProjectsLevel,
		action:  proto.ChangeAction_CHANGE_ACTION_PROJECT_DELETED,
		removes: string(bucketProjects),
		subject: func(c *proto.Command) string { return c.GetDeleteProject().GetName() },
	})
}

func (c *commandTx) putProject(command *proto.PutProject) error {
	next := pb.CloneOf(command.GetProject())
	if err := policy.CheckProject(next); err != nil {
		return invalid("%v", err)
	}
	old, err := c.unchangedProject(next.GetName(), next.GetRevision(), command.PolicyRevision)
	if err != nil {
		return err
	}
	settings, err := c.settings()
	if err != nil {
		return err
	}
	const public = proto.Visibility_VISIBILITY_PUBLIC
	restored := c.command.GetFromBackup()
	switch {
	case old.GetId() == 0 && c.policy.Projects().Len() >= MaxProjects:
		return invalid("the cluster has %d projects, its limit: remove one", MaxProjects)
	case restored:
	case next.GetVisibility() == public && old.GetVisibility() != public && settings.GetPublicProjectsForbidden():
		return invalid("an operator has forbidden public projects (projects.public): make %s internal instead", next.GetName())
	case old.GetId() == 0:
		next.CreatedBy, next.CreatedUnixMs = c.account, c.now
		if err := c.checkSelfService(next, settings); err != nil {
			return err
		}
	case next.GetSelfService() && !old.GetSelfService() && slices.Contains(c.policy.Upstreams(), next.GetName()):
		return invalid("%s is the name of an upstream, so its project must stay an operator's", next.GetName())
	default:
		next.CreatedBy, next.CreatedUnixMs = old.GetCreatedBy(), old.GetCreatedUnixMs()
	}
	if !restored {
		next.UpdatedUnixMs = c.now
	}
	next.Id, next.Revision = cmp.Or(old.GetId(), c.At.LogIndex), c.At.LogIndex
	next.RetentionChangedUnixMs = old.GetRetentionChangedUnixMs()
	if !policy.SameRetention(old.GetRules(), next.GetRules()) {
		next.RetentionChangedUnixMs = c.now
	}
	if err := c.put(bucketProjects, keyOf(next.GetName()), next); err != nil {
		return err
	}
	c.adoptProjects(c.policy.Projects().With(policy.CompileProject(next)))
	return nil
}

// checkSelfService refuses a new project of a user who may not have it. Only an operator puts a project over images that exist.
func (c *commandTx) checkSelfService(p *proto.Project, settings *proto.Settings) error {
	switch {
	case !p.GetSelfService():
		return nil
	case !settings.GetSelfService():
		return invalid("users can't create projects here (projects.self-service): ask an operator")
	case unfinishedRestore(settings) != nil: // Images of any name may still come.
		return invalid("users can't create projects while the restore of a backup is unfinished: try again later, or ask an operator")
	case p.GetName() == policy.ClusterProject: // Its owner would decide what the advisories say, or keep them out.
		return invalid("%s is where the cluster keeps its advisories: choose another name", p.GetName())
	case c.policy.Projects().SelfServiceBy(c.account) >= MaxSelfServiceProjects:
		return invalid("you have created %d projects, the limit: remove one, or ask an operator", MaxSelfServiceProjects)
	case c.level >= reservesLevel && c.policy.Projects().Len() >= MaxProjects-operatorsProjects:
		return invalid("the cluster has %d projects, and only operators can create more: ask one", c.policy.Projects().Len())
	}
	used, err := c.hasImagesIn(p.GetName())
	if err == nil && (used || slices.Contains(c.policy.Upstreams(), p.GetName())) {
		err = refuse(proto.Refusal_REFUSAL_CHANGED, "project %s", p.GetName())
	}
	return err
}

// hasImagesIn reports whether there are repositories with this first element, or deleted images of such in history.
func (v view) hasImagesIn(project string) (bool, error) {
	if found, err := v.Has(bucketRepositories, keyOf(project)); err != nil || found {
		return found, err
	}
	for _, in := range []struct {
		bucket bucket
		prefix []byte
	}{
		{bucketRepositories, []byte(project + "/")}, {bucketDeleted, []byte(project + "/")}, {bucketDeleted, keyOf(project, "")},
	} {
		if found, err := v.HasPrefix(in.bucket, in.prefix); err != nil || found {
			return found, err
		}
	}
	return false, nil
}

func (c *commandTx) deleteProject(command *proto.DeleteProject) error {
	name := command.GetName()
	if !isName(name) || command.GetRevision() == 0 {
		return invalid("project %q of revision %d", name, command.GetRevision())
	}
	if _, err := c.unchangedProject(name, command.GetRevision(), command.PolicyRevision); err != nil {
		return err
	}
	if used, err := c.hasImagesIn(name); err != nil || used && !command.GetLeavesImages() {
		return cmp.Or(err, refuse(proto.Refusal_REFUSAL_CHANGED, "project %s has repositories", name))
	}
	robots, err := c.deleteRobotsOf(name)
	if err != nil {
		return err
	}
	others, err := c.endRolesOf(name, robots)
	if err != nil {
		return err
	}
	if err := c.deleteWebhooksOf(name); err != nil {
		return err
	}
	if err := c.deleteRulingsOf(name); err != nil {
		return err
	}
	if err := c.Remove(bucketProjects, keyOf(name)); err != nil {
		return err
	}
	c.adoptProjects(others)
	return nil
}

// goneWithProjectLevel is the level from which the trail has the robots and webhooks that go with their project.
const goneWithProjectLevel = 6

// recordGoneWithProject lets restores and rescues know of the removal of a project's robot or webhook.
func (c *commandTx) recordGoneWithProject(action proto.ChangeAction, name string) error {
	if c.level < goneWithProjectLevel {
		return nil
	}
	return c.recordChange(&proto.Change{Action: action, Subject: name, Project: c.command.GetDeleteProject().GetName()})
}

// adoptProjects has the projects count from the next command on. Nothing after it may refuse the command.
func (c *commandTx) adoptProjects(all policy.Projects) {
	c.policy, c.republish = c.policy.WithProjects(all), true
}

// unchangedProject returns a project, empty if there is none, and refuses the command if its proposer saw other revisions.
func (c *commandTx) unchangedProject(name string, revision uint64, policyRevision *uint64) (*proto.Project, error) {
	c.about = name
	p := &proto.Project{}
	if _, err := c.Record(bucketProjects, keyOf(name), p); err != nil {
		return nil, err
	}
	if p.GetRevision() != revision {
		return nil, refuse(proto.Refusal_REFUSAL_CHANGED, "project %s", name)
	}
	return p, c.checkPolicy(policyRevision)
}

// checkProject refuses a command about what belongs to a project if that is gone, or has another revision. An empty name stands for
// no project, and the revision 0 for any. The trail lists the command for that project.
func (c *commandTx) checkProject(name string, revision uint64) error {
	c.about = name
	switch p := c.policy.Project(name); {
	case name == "":
		return nil
	case p == nil || p.Name != name:
		return invalid("there is no project %s: create it first", name)
	case revision != 0 && revision != p.Revision:
		return refuse(proto.Refusal_REFUSAL_CHANGED, "project %s", name)
	}
	return nil
}

// project returns a project, or nil.
func (v view) project(name string) (*proto.Project, error) {
	if level, err := v.Level(); err != nil || level < ProjectsLevel {
		return nil, err
	}
	return v.findRecord[*proto.Project](bucketProjects, keyOf(name))
}

// eachProject visits all projects by name.
func (v view) eachProject(visit func(*proto.Project)) error {
	if level, err := v.Level(); err != nil || level < ProjectsLevel {
		return err
	}
	return v.scanRecords(bucketProjects, span{}, func(_ []byte, p *proto.Project) error {
		visit(p)
		return nil
	})
}

func (s *Store) defineProjects(define defineFunc) error {
	return s.VisitLocalProjects(func(p *proto.Project) { define(p.GetName(), p) })
}
