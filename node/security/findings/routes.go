package findings

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/advisories"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/node/operator"
	"github.com/atollregistry/atoll/node/operator/task"
	"github.com/atollregistry/atoll/node/security/inventory"
	"github.com/atollregistry/atoll/proto"
)

// maxPlatforms bounds those of one answer.
const maxPlatforms = 32

type routes struct {
	*Finder
	operations *operator.Operations
}

// Register adds the routes to the API.
func (f *Finder) Register(a *api.API, operations *operator.Operations) {
	f.api = a
	r := routes{f, operations}
	g := api.Group{API: a, Trail: operations}
	vulnerabilities.GetAdvisories.HandlePointer(g, func(ctx context.Context, _ *struct{}) (*vulnerabilities.Status, error) { return f.status(ctx) })
	vulnerabilities.LoadAdvisories.HandlePointer(g, r.startLoad)
	vulnerabilities.UnloadAdvisories.Handle(g, r.unload)
	vulnerabilities.GetVulnerabilities.HandlePointer(g, r.image)
	vulnerabilities.FindVulnerability.HandlePointer(g, r.find)
	vulnerabilities.GetVulnerabilityTotals.HandlePointer(g, r.sum)
	vulnerabilities.RankVulnerabilities.HandlePointer(g, r.ranking)
}

func (r routes) image(ctx context.Context, in *vulnerabilities.GetVulnerabilitiesInput) (*vulnerabilities.Image, error) {
	platforms, err := r.Inventory.Platforms(ctx, in.Repository, in.Reference)
	if err != nil {
		return nil, err
	}
	platforms = slices.DeleteFunc(platforms, func(p packages.Platform) bool {
		return in.Platform != "" && p.Name != in.Platform && !strings.HasPrefix(p.Name, in.Platform+"/")
	})
	switch {
	case len(platforms) == 0:
		message := fmt.Sprintf("this registry has no image for %s under %s in %s: 'atoll image show' lists its platforms", cmp.Or(in.Platform, "any platform"), in.Reference, in.Repository)
		return nil, &api.Error{Status: http.StatusNotFound, Code: "platform_unknown", Message: message}
	case len(platforms) > maxPlatforms:
		return nil, api.Invalid("the image has more than %d platforms: ask for one of them, or for its digest", maxPlatforms)
	}
	image := &vulnerabilities.Image{Repository: in.Repository, Reference: in.Reference}
	for _, platform := range platforms {
		result, err := r.Of(ctx, in.Repository, platform.Digest)
		if err == nil {
			err = r.explainIgnored(ctx, result)
		}
		if err != nil {
			return nil, err
		}
		if err := r.advise(ctx, &result.Report); err != nil {
			return nil, err
		}
		if err := r.judgeAge(ctx, &result.Report); err != nil {
			return nil, err
		}
		result.Platform = platform.Name
		image.Platforms = append(image.Platforms, result.Report)
	}
	return image, nil
}

// inProject returns the query for what the caller may pull of a project, or of all repositories if the name is empty.
func (r routes) inProject(ctx context.Context, project string) inventory.Query {
	pulls := r.api.RepositoryFilter(ctx)
	return inventory.Query{Prefix: project, May: func(repository string) bool {
		return (project == "" || policy.ProjectName(repository) == project) && pulls(repository)
	}}
}

func (r routes) find(ctx context.Context, in *vulnerabilities.FindVulnerabilityInput) (*vulnerabilities.Search, error) {
	query := r.inProject(ctx, in.Project)
	query.Partial = in.Partial
	return r.search(ctx, query, strings.TrimSpace(in.ID), in.Page)
}

func (r routes) sum(ctx context.Context, in *vulnerabilities.GetVulnerabilityTotalsInput) (*vulnerabilities.Totals, error) {
	return r.totals(ctx, r.inProject(ctx, in.Project))
}

func (r routes) ranking(ctx context.Context, in *vulnerabilities.GetVulnerabilityTotalsInput) (*vulnerabilities.Ranking, error) {
	return r.rank(ctx, r.inProject(ctx, in.Project))
}

func (r routes) startLoad(ctx context.Context, in *struct{ Body vulnerabilities.Load }) (*tasks.Task, error) {
	if err := cmp.Or(r.Store.CatchUp(ctx), r.operations.CheckAudit()); err != nil {
		return nil, err
	}
	l, err := r.newLoad(ctx, in.Body)
	if err != nil {
		return nil, err
	}
	asker := context.WithoutCancel(ctx)
	return r.operations.StartTask(ctx, tasks.TaskAdvisories, "load advisories from "+l.shownSource(), func(
		ctx context.Context, t *task.Task,
	) error {
		var files, total uint64
		l.progress = func(bytes int64) {
			files, total = files+1, total+uint64(bytes)
			t.Progress(files, 0, total)
		}
		digest, err := l.run(metadata.WithAccount(ctx, metadata.AccountOf(asker)))
		if l.force {
			digest += " (forced)"
		}
		r.operations.RecordChange(asker, "advisories load", l.shownSource(), strings.TrimSpace(digest), err)
		if scheduled := r.Store.LocalSettings().GetAdvisoriesSource(); err == nil && scheduled == l.source.String() {
			return r.noteRefresh(ctx, scheduled, nil)
		}
		return err
	})
}

func (r routes) newLoad(ctx context.Context, asked vulnerabilities.Load) (l load, err error) {
	settings := r.Store.LocalSettings()
	l = load{Finder: r.Finder, force: asked.Force}
	text := strings.TrimSpace(asked.Source)
	if text == "" || text == seal.ShownSource(settings.GetAdvisoriesSource()) {
		text = settings.GetAdvisoriesSource()
	}
	if text == "" {
		return l, api.Invalid("the setting advisories.source is not set: say what to load")
	}
	if l.source, err = r.parseSource(ctx, text); err != nil {
		return l, err
	}
	for _, text := range asked.Ecosystems {
		name, err := advisories.ParseEcosystem(text)
		if err != nil {
			return l, api.Invalid("%v", err)
		}
		l.ecosystems = append(l.ecosystems, name)
	}
	switch repository := l.source.Repository; {
	case repository == "" && len(l.ecosystems) == 0:
		l.ecosystems = settings.GetAdvisoriesEcosystems()
	case repository != "" && len(l.ecosystems) > 0:
		return l, api.Invalid("an image is loaded whole: leave the ecosystems out")
	case repository != "" && repository != metadata.FeedRepository:
		return l, r.api.CheckRights(ctx, repository, policy.Pull)
	}
	return l, nil
}

func (r routes) unload(ctx context.Context, _ *struct{}) (struct{}, error) {
	state, err := r.advisories(ctx)
	if err != nil || state.GetActive() == nil {
		api.SettleAudit(ctx)
		return struct{}{}, err
	}
	if r.Store.LocalSettings().GetAdvisoriesSource() != "" {
		message := "the schedule would load the advisories again: unset advisories.source first"
		return struct{}{}, &api.Error{Status: http.StatusConflict, Code: "advisories_scheduled", Message: message}
	}
	err = r.Store.ActivateFeed(ctx, &proto.ActivateFeed{Previous: state.GetActive().GetDigest()})
	api.Record(ctx, state.GetActive().GetDigest(), "", err)
	return struct{}{}, err
}
