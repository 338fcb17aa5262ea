package findings

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/advisory"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/gateway/reference"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/internal/inventory"
	"github.com/atollregistry/atoll/node/operator"
	"github.com/atollregistry/atoll/node/task"
	"github.com/atollregistry/atoll/proto"
)

// maxPlatforms bounds those of one answer.
const maxPlatforms = 32

type routes struct {
	*Finder
	api        *api.API
	operations *operator.Operations
}

// Register adds the routes to the API.
func (f *Finder) Register(a *api.API, operations *operator.Operations) {
	r := routes{f, a, operations}
	route := func(id, method, path string, needs api.Need, summary string) api.Route {
		return api.Route{ID: id, Method: method, Path: path, Summary: summary, Needs: needs}
	}
	api.AddAnswer(a, route("getAdvisories", http.MethodGet, "/advisories", api.NeedsOperate, "The active feed of advisories, its age and its schedule."),
		func(ctx context.Context, _ *struct{}) (*vulnerabilities.Status, error) { return f.status(ctx) })
	api.AddAnswer(a, route("loadAdvisories", http.MethodPost, "/advisories", api.NeedsOperate,
		"Start to load a feed of advisories, and to activate it. This is a task of the node that answers."), r.startLoad)
	api.AddAnswer(a, route("unloadAdvisories", http.MethodDelete, "/advisories", api.NeedsOperate,
		"Do without advisories. Images then have no findings, and the feed can be deleted."), r.unload)
	api.AddAnswer(a, route("getVulnerabilities", http.MethodGet, "/image/vulnerabilities", api.NeedsRights,
		"The findings of an image that you may pull, for each of its platforms."), r.image)
	api.AddAnswer(a, route("findVulnerability", http.MethodGet, "/find/vulnerability", api.NeedsRights,
		"The images that have a vulnerability, among those that you may pull. Those that were pulled last come first."), r.find)
	api.AddAnswer(a, route("getVulnerabilityTotals", http.MethodGet, "/vulnerabilities/totals", api.NeedsRights,
		"The numbers of vulnerabilities in the images of a project that you may pull."), r.sum)
}

func (r routes) image(ctx context.Context, in *struct {
	Repository string `query:"repository" required:"true" maxLength:"255"`
	Reference  string `query:"reference" required:"true" maxLength:"255" doc:"A tag or a digest."`
	Platform   string `query:"platform" maxLength:"64" doc:"Only this platform, like linux/amd64."`
}) (*vulnerabilities.Image, error) {
	if !reference.ValidRepository(in.Repository) || !reference.ValidTag(in.Reference) && reference.CheckDigest(in.Reference) != nil {
		return nil, invalid("this needs the name of a repository, and a tag or a digest")
	}
	if err := r.api.CheckRights(ctx, in.Repository, policy.Pull); err != nil {
		return nil, err
	}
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
		return nil, invalid(fmt.Sprintf("the image has more than %d platforms: ask for one of them, or for its digest", maxPlatforms))
	}
	image := &vulnerabilities.Image{Repository: in.Repository, Reference: in.Reference}
	for _, platform := range platforms {
		result, err := r.Of(ctx, in.Repository, platform.Digest)
		if err != nil {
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

func (r routes) find(ctx context.Context, in *struct {
	api.Page
	ID      string `query:"id" required:"true" minLength:"1" maxLength:"512" doc:"A CVE, or the id of an advisory." example:"CVE-2024-3094"`
	Project string `query:"project" maxLength:"255" doc:"Only images of this project."`
}) (*vulnerabilities.Search, error) {
	return r.search(ctx, r.inProject(ctx, in.Project), strings.TrimSpace(in.ID), in.Page)
}

func (r routes) sum(ctx context.Context, in *struct {
	Project string `query:"project" maxLength:"255" doc:"By default all repositories."`
}) (*vulnerabilities.Totals, error) {
	return r.totals(ctx, r.inProject(ctx, in.Project))
}

func (r routes) startLoad(ctx context.Context, in *struct{ Body vulnerabilities.Load }) (*operator.Task, error) {
	if err := cmp.Or(r.Store.CatchUp(ctx), r.requireLevel(), r.operations.CheckAudit()); err != nil {
		return nil, err
	}
	l, err := r.newLoad(ctx, in.Body)
	if err != nil {
		return nil, err
	}
	asker := context.WithoutCancel(ctx)
	return r.operations.StartTask(ctx, operator.TaskAdvisories, "load advisories from "+l.source.String(), func(ctx context.Context, t *task.Task) error {
		var files, total uint64
		l.progress = func(bytes int64) {
			files, total = files+1, total+uint64(bytes)
			t.Progress(files, 0, total)
		}
		digest, err := l.run(metadata.WithAccount(ctx, metadata.AccountOf(asker)))
		if l.force {
			digest += " (forced)"
		}
		r.operations.RecordChange(asker, "advisories load", l.source.String(), strings.TrimSpace(digest), err)
		if scheduled := r.Store.LocalSettings().GetAdvisoriesSource(); err == nil && scheduled == l.source.String() {
			return r.noteRefresh(ctx, scheduled, nil)
		}
		return err
	})
}

func (r routes) newLoad(ctx context.Context, asked vulnerabilities.Load) (l load, err error) {
	settings := r.Store.LocalSettings()
	l = load{Finder: r.Finder, force: asked.Force}
	text := cmp.Or(strings.TrimSpace(asked.Source), settings.GetAdvisoriesSource())
	if text == "" {
		return l, invalid("the setting advisories.source is not set: say what to load")
	}
	if l.source, err = advisory.ParseSource(text); err != nil {
		return l, invalid(err.Error())
	}
	for _, text := range asked.Ecosystems {
		name, err := advisory.ParseEcosystem(text)
		if err != nil {
			return l, invalid(err.Error())
		}
		l.ecosystems = append(l.ecosystems, name)
	}
	switch repository := l.source.Repository; {
	case repository == "" && len(l.ecosystems) == 0:
		l.ecosystems = settings.GetAdvisoriesEcosystems()
	case repository != "" && len(l.ecosystems) > 0:
		return l, invalid("an image is loaded whole: leave the ecosystems out")
	case repository != "" && repository != metadata.FeedRepository:
		return l, r.api.CheckRights(ctx, repository, policy.Pull)
	}
	return l, nil
}

func (r routes) unload(ctx context.Context, _ *struct{}) (struct{}, error) {
	state, err := r.advisories(ctx)
	if err := cmp.Or(err, r.requireLevel(), r.operations.CheckAudit()); err != nil || state.GetActive() == nil {
		return struct{}{}, err
	}
	if r.Store.LocalSettings().GetAdvisoriesSource() != "" {
		message := "the schedule would load the advisories again: unset advisories.source first"
		return struct{}{}, &api.Error{Status: http.StatusConflict, Code: "advisories_scheduled", Message: message}
	}
	err = r.Store.ActivateFeed(ctx, &proto.ActivateFeed{Previous: state.GetActive().GetDigest()})
	r.operations.RecordChange(ctx, "advisories unload", state.GetActive().GetDigest(), "", err)
	return struct{}{}, err
}

func (f *Finder) requireLevel() error {
	if f.Store.Level() < metadata.AdvisoriesLevel {
		return fmt.Errorf("%w: advisories need level %d", metadata.ErrLevel, metadata.AdvisoriesLevel)
	}
	return nil
}

func invalid(message string) error {
	return &api.Error{Status: http.StatusBadRequest, Code: "invalid", Message: message}
}
