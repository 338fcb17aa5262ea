package web

import (
	"net/http"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/projects"
)

type projectsView struct {
	projects.ProjectList
	Search string
	Mine   bool
}

func (p *Pages) showProjects(w http.ResponseWriter, r *http.Request, fault error) {
	asked := r.URL.Query()
	shown := projectsView{Search: strings.TrimSpace(asked.Get("search")), Mine: asked.Get("mine") == "true"}
	in := projects.ListProjectsInput{Search: shown.Search, Mine: shown.Mine, Limit: pageLength, After: asked.Get("after")}
	err := p.call(r, projects.ListProjects, in, &shown.ProjectList)
	if api.StatusOf(fault) == http.StatusUnauthorized {
		err = fault
	}
	p.showUnless(w, r, err, "projects", view{Title: "Projects", Section: "projects", Page: shown}, fault)
}

func (p *Pages) createProject(w http.ResponseWriter, r *http.Request) error {
	wanted := projects.NewProject{Name: formText(r, "name")}
	var made projects.ProjectAnswer
	var err error
	if wanted.ProjectSettings, err = projectSettings(r); err == nil {
		if formText(r, "who") != "" {
			wanted.Members = &[]projects.Member{{Subject: subjectOf(r), Role: "owner"}}
		}
		err = p.call(r, projects.AddProject, projects.AddProjectInput{Body: wanted}, &made)
	}
	if err != nil {
		return err
	}
	p.finish(w, r, wanted.Name, outcome{done: "project-add", Warnings: made.Warnings})
	return nil
}

// subjectOf reads the fields kind and who. People may type the kind into the second as well.
func subjectOf(r *http.Request) string {
	who := formText(r, "who")
	if kind, _, found := strings.Cut(who, ":"); found && (kind == "user" || kind == "group" || kind == "robot") {
		return who
	}
	return formText(r, "kind") + ":" + who
}

// projectSettings reads those settings of a project that a form has fields for.
func projectSettings(r *http.Request) (s projects.ProjectSettings, err error) {
	s.Description = new(formText(r, "description"))
	// A public project shows as internal while public ones are forbidden. Saving its description must not make it so for good.
	if visibility := formText(r, "visibility"); visibility != formText(r, "shown") {
		s.Visibility = &visibility
	}
	if formText(r, "adopt") != "" {
		s.SelfService = new(false)
	}
	if r.PostForm.Has("quota") {
		s.QuotaBytes = new(uint64)
		*s.QuotaBytes, err = projects.ParseQuota(formText(r, "quota"))
	}
	if err == nil && r.PostForm.Has("quota-tags") {
		s.QuotaTags = new(uint64)
		*s.QuotaTags, err = number(r, "quota-tags", 64)
	}
	return s, err
}
