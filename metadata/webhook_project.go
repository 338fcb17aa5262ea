package metadata

import (
	"math"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// A project's webhooks are named PROJECT+NAME, so they are neighbours in their bucket. They have limits of their own, and take no room
// from the others.

const (
	// MaxWebhooksPerProject bounds the webhooks of one project.
	MaxWebhooksPerProject = 20
	// MaxProjectWebhooks bounds those of all projects together.
	MaxProjectWebhooks = 5000
)

// ProjectOfWebhook returns the project that a webhook of this name belongs to; empty for none.
func ProjectOfWebhook(name string) string {
	if project, _, found := strings.Cut(name, "+"); found {
		return project
	}
	return ""
}

// checkWebhookProject refuses a webhook that reaches out of its project, or whose project is not the one that had the revision seen.
func (c *commandTx) checkWebhookProject(hook *proto.Webhook, seen uint64) error {
	name := hook.GetProject()
	switch {
	case c.level < ProjectsLevel:
		return nil
	case name != ProjectOfWebhook(hook.GetName()):
		return invalid("webhook %s can't belong to project %q: the name of a project's webhook is PROJECT+NAME", hook.GetName(), name)
	case name == "":
		return nil
	case slices.ContainsFunc(hook.GetRepositories(), func(pattern string) bool { return !policy.InProject(pattern, name) }):
		return invalid("webhook %s names repositories outside project %s", hook.GetName(), name)
	}
	if err := c.checkProject(name, 0); err != nil {
		return err
	}
	if seen != 0 && seen < c.policy.Project(name).ID {
		return refuse(proto.Refusal_REFUSAL_CHANGED, "project %s", name)
	}
	return nil
}

// checkRoomForWebhook refuses a new webhook beyond the limits.
func (c *commandTx) checkRoomForWebhook(name string) error {
	projectOf := func(name string) string {
		if c.level < ProjectsLevel {
			return ""
		}
		return ProjectOfWebhook(name)
	}
	names, _, err := c.Suffixes(webhookTable.bucket, span{}, math.MaxInt)
	if err != nil {
		return err
	}
	counts := map[string]int{}
	for _, other := range names {
		counts[projectOf(other)]++
	}
	switch project := projectOf(name); {
	case project == "" && counts[""] >= MaxWebhooks:
		return invalid("the cluster has %d webhooks, its limit: remove one", MaxWebhooks)
	case project == "":
	case counts[project] >= MaxWebhooksPerProject:
		return invalid("project %s has %d webhooks, its limit: remove one", project, MaxWebhooksPerProject)
	case len(names)-counts[""] >= MaxProjectWebhooks && counts[project] >= c.reserve(MaxWebhooksPerProject):
		return invalid("the cluster's projects have %d webhooks together, their limit: remove one, or ask an operator", MaxProjectWebhooks)
	}
	return nil
}

// deleteWebhooksOf deletes a project's webhooks, so that none hears of a later project of that name.
func (c *commandTx) deleteWebhooksOf(project string) error {
	hooks, err := c.view.recordsIn[*proto.Webhook](webhookTable.bucket, span{Prefix: []byte(project + "+")})
	if err != nil {
		return err
	}
	for _, hook := range hooks {
		if err := c.deleteWebhook(&proto.DeleteWebhook{Name: hook.GetName(), Revision: hook.GetRevision()}); err != nil {
			return err
		}
		if err := c.recordGoneWithProject(proto.ChangeAction_CHANGE_ACTION_WEBHOOK_DELETED, hook.GetName()); err != nil {
			return err
		}
	}
	return nil
}

// LocalWebhooksOf returns those of LocalWebhooks that belong to a project.
func (s *Store) LocalWebhooksOf(project string) []*proto.Webhook {
	hooks := s.LocalWebhooks()
	first, _ := findByName(hooks, project+"+")
	end, _ := findByName(hooks, project+",") // The comma follows the plus in ASCII.
	return hooks[first:end:end]
}
