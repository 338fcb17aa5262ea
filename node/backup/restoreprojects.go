package backup

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/projects"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	atoll "github.com/atollregistry/atoll/proto"
)

// A project that the cluster has stays, as its accounts and its policy do. But the backup's images then fall under it, so it must let in
// nobody whom the backup's project kept out.

// maxProjectsNamed bounds the projects that a restore warns of.
const maxProjectsNamed = 20

// ownProject is a project of the cluster, as the API shows it.
type ownProject struct {
	Name, Visibility, Rules string
	SelfService             bool   `json:"self_service"`
	QuotaBytes              uint64 `json:"quota_bytes"`
	QuotaTags               uint64 `json:"quota_tags"`
	Created                 time.Time
	Members                 []struct{ Subject, Role string }
}

// checkProjects refuses a cluster whose own projects would open the backup's images to others.
func (r *restore) checkProjects(ctx context.Context) error {
	var warnings []string
	for after, more := "", true; more; {
		var page projects.ProjectList
		in := projects.ListProjectsInput{Limit: 1000, After: after}
		if err := r.get(ctx, projects.ListProjects.Request(in).Target(), &page); err != nil {
			return err
		}
		for _, listed := range page.Items {
			warning, err := r.checkProject(ctx, listed.Name)
			if err != nil {
				return err
			}
			if warning != "" {
				warnings = append(warnings, warning)
			}
		}
		after, more = page.Next, page.Next != ""
	}
	warnings = brief.List(warnings, maxProjectsNamed, "%d more of the cluster's own projects stay, and differ from the backup")
	r.summary.ProjectWarnings = warnings
	return nil
}

// checkProject compares one of the cluster's projects with what the backup has under its name.
func (r *restore) checkProject(ctx context.Context, name string) (warning string, err error) {
	theirs, err := r.archive.LocalProject(name)
	if err != nil {
		return "", err
	}
	if theirs == nil {
		if used, err := r.hasImagesIn(ctx, name); err != nil || !used {
			return "", err
		}
	}
	var own ownProject
	if err := r.get(ctx, projects.GetProject.Request(projects.Named{Name: name}).Target(), &own); err != nil {
		return "", err
	}
	warning, objection := own.compare(theirs)
	if objection != "" {
		return "", fmt.Errorf("the cluster's own project %s would get the backup's images, and %s: change that, or remove it first, with 'atoll project remove %[1]s'", name, objection)
	}
	return warning, nil
}

// hasImagesIn reports whether the backup has images with this first element.
func (r *restore) hasImagesIn(ctx context.Context, project string) (bool, error) {
	if r.archive.Level() > metadata.OldestLevel {
		return r.archive.LocalHasImagesIn(project)
	}
	names, err := r.archive.RepositoryNames(ctx) // There was no history then.
	return slices.ContainsFunc(names, func(name string) bool { return policy.InProject(name, project) }), err
}

// compare returns how the project differs from the backup's, which is nil if only its images are there. An objection stops the restore.
func (own ownProject) compare(theirs *atoll.Project) (warning, objection string) {
	switch visibility, _ := policy.ParseVisibility(own.Visibility); {
	case theirs != nil && own.Created.UnixMilli() == theirs.GetCreatedUnixMs():
		return "", "" // An interrupted restore has brought it, and its owners may have changed it since.
	case own.SelfService:
		return "", "a user has created it"
	case theirs == nil:
		return fmt.Sprintf("the backup's images in %s belong to no project, and will belong to the cluster's own, which is %s", own.Name, own.Visibility), ""
	case visibility > theirs.GetVisibility():
		return "", fmt.Sprintf("it is %s, while the backup's is %s", own.Visibility, policy.VisibilityName(theirs.GetVisibility()))
	}
	roles := map[string]atoll.Role{}
	for _, member := range theirs.GetMembers() {
		roles[member.GetSubject()] = member.GetRole()
	}
	same := len(own.Members) == len(roles)
	for _, member := range own.Members {
		role, _ := policy.ParseRole(member.Role)
		if role > roles[member.Subject] {
			return "", fmt.Sprintf("it has %s as %s, which the backup's has not", member.Subject, member.Role)
		}
		same = same && role == roles[member.Subject]
	}
	rules := policy.StoredText(theirs.GetRules().GetText())
	if same && own.Visibility == policy.VisibilityName(theirs.GetVisibility()) && own.Rules == string(rules) &&
		own.QuotaBytes == theirs.GetQuotaBytes() && own.QuotaTags == theirs.GetQuotaTags() {
		return "", ""
	}
	return fmt.Sprintf("the cluster's own project %s stays, and its members, visibility, quota or rules differ from the backup's: check it with 'atoll project show %[1]s'", own.Name), ""
}

// get asks the API.
func (r *restore) get(ctx context.Context, path string, answer any) error {
	response, body, err := r.do(ctx, http.MethodGet, api.Prefix+path, nil, nil)
	if err == nil && (response.StatusCode != http.StatusOK || json.Unmarshal(body, answer) != nil) {
		err = fmt.Errorf("get %s: the node answered %s: %.200s", path, response.Status, body)
	}
	return err
}
