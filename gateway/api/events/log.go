package events

import (
	"context"
	"net/http"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
)

// LogEntry is one change on the cluster's trail. Besides the actions of events there are history_dropped, blob_deleted, repository_described,
// collected, policy_changed, settings_changed, account_changed, account_deleted, node_changed, entry_refused, advisories_changed,
// cluster_frozen, cluster_unfrozen, and the same two for projects, webhooks, upstreams and mirrors as for accounts.
type LogEntry struct {
	Event
	LogIndex uint64 `json:"log_index" doc:"The change's place in the cluster's log."`
	Subject  string `json:"subject,omitempty" doc:"The account or node that was changed, or why history was dropped: age, quota or space."`
	Bytes    uint64 `json:"bytes,omitempty" doc:"What was collected."`
	Forever  bool   `json:"forever,omitempty" doc:"History does not keep what was deleted."`
	Project  string `json:"project,omitempty" doc:"The project that was changed, or whose robot or webhook was."`
	Details  string `json:"details,omitempty" doc:"What has changed in a policy, a project or an account, a line each, for people."`
}

// ListLogInput is the input of ListLog.
type ListLogInput struct {
	api.Page
	Repository string    `query:"repository" maxLength:"255" doc:"Only changes in this repository."`
	Project    string    `query:"project" maxLength:"255" doc:"Only changes of this project, and in its repositories."`
	Account    string    `query:"account" maxLength:"512" doc:"Only changes by this account, as in robot:ci, or by the name that it logs in with."`
	Since      time.Time `query:"since" doc:"Only changes from this time on."`
}

// Validate checks the names.
func (in *ListLogInput) Validate() error { return checkNames(in.Repository, "") }

func (e *Events) listLog(ctx context.Context, in *ListLogInput) (list api.List[LogEntry], err error) {
	e.resolveNames(ctx, &in.Account, &in.Repository, &in.Project)
	query := metadata.TrailQuery{Repository: in.Repository, Project: in.Project, Account: in.Account, Since: in.Since, Limit: in.Limit + 1}
	if query.Before, err = e.placeOfPage(in.After); err != nil {
		return list, err
	}
	list.Items = []LogEntry{}
	sees := e.api.ChangeFilter(ctx)
	for looked := 0; looked < maxLooks; looked += query.Limit {
		changes, err := e.store.Trail(ctx, query)
		for _, change := range changes {
			if len(list.Items) == in.Limit {
				list.Next = formatCursor(e.store.ClusterID(), query.Before)
				return list, nil
			}
			if query.Before = change.Place; sees(change) {
				list.Items = append(list.Items, LogEntry{
					Event: e.eventFor(ctx, change), LogIndex: change.Place.LogIndex, Subject: change.GetSubject(), Bytes: change.GetBytes(),
					Forever: change.GetForever(), Project: change.GetProject(), Details: detailsOf(change.Change),
				})
			}
		}
		if err != nil || len(changes) < query.Limit {
			return list, err
		}
	}
	list.Next = formatCursor(e.store.ClusterID(), query.Before)
	return list, nil
}

// knowsProject fails unless the caller knows of a project with this name. Operators can ask about one that is gone.
func knowsProject(ctx context.Context, g api.Group, name string) error {
	if err := policy.CheckProjectName(name); err != nil {
		return api.Invalid("%v", err)
	}
	if err := g.Store.CatchUpForNames(ctx); err != nil {
		return err
	}
	rules := g.Store.LocalPolicy()
	if p := rules.Project(name); g.API.Operates(ctx) || p != nil && (g.API.Open() || rules.Known(api.CallerOf(ctx).Subject)(p)) {
		return nil
	}
	return &api.Error{Status: http.StatusNotFound, Code: "project_unknown", Message: "there is no project " + name + " in which you have a permission: see the list of projects"}
}

// resolveNames spells a question's account as the trail does, and takes a repository for the project that has its name.
func (e *Events) resolveNames(ctx context.Context, account, repository, project *string) {
	*account = e.store.LocalSubjectName(*account)
	namesProject := *repository == policy.ProjectName(*repository) && e.api.WithProject(ctx, e.store, *repository) != *repository
	if namesProject && *project == "" {
		*repository, *project = "", *repository
	}
}
