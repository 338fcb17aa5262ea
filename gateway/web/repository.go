package web

import (
	"errors"
	"net/http"
	"slices"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
)

// pageLength is how many entries of a list a page shows.
const pageLength = "50"

type repositoryView struct {
	Repository contents.RepositoryDetails
	Order      string
	Prefix     string
	Tags       api.List[contents.Tag]
	// Note says why the tags are in another order than was asked for.
	Note     string
	endpoint endpoint
}

// Orders of tags.
const (
	byTime    = "newest"
	byName    = "name"
	byVersion = "version"
)

// May says whether the reader has a right in the repository.
func (v repositoryView) May(right string) bool { return slices.Contains(v.Repository.Rights, right) }

// Commands are the lines by which programs get a tag's image.
func (v repositoryView) Commands(tag contents.Tag) []command {
	return v.endpoint.pullCommands(v.Repository.Name, tag)
}

func (p *Pages) addRepository() {
	p.mux.HandleFunc("GET "+Prefix+"repository", func(w http.ResponseWriter, r *http.Request) { p.showRepository(w, r, nil) })
	p.mux.HandleFunc("POST "+Prefix+"repository", p.changeRepository)
}

func (p *Pages) showRepository(w http.ResponseWriter, r *http.Request, fault error) {
	asked := r.URL.Query()
	name, after := asked.Get("name"), asked.Get("after")
	shown := repositoryView{Order: asked.Get("order"), Prefix: asked.Get("prefix"), endpoint: endpointOf(r)}
	switch {
	case shown.Prefix != "":
		shown.Order = byName
	case shown.Order != byName && shown.Order != byVersion:
		shown.Order = byTime
	}
	events := ""
	if shown.Order == byTime && after == "" {
		events = p.eventsOf(r, name)
	}
	err := p.ask(r, http.MethodGet, query("/repository", "repository", name), nil, &shown.Repository)
	tags := func() error {
		return p.ask(r, http.MethodGet, query("/tags", "repository", name, "order", shown.Order, "prefix", shown.Prefix, "limit", pageLength, "after", after), nil, &shown.Tags)
	}
	if err == nil {
		if err = tags(); isNotYet(err) {
			shown.Order, after, shown.Note = byName, "", err.Error()
			err = tags()
		}
	}
	if err != nil {
		p.fail(w, r, err)
		return
	}
	p.showAfter(w, r, "repository", view{Title: name, Section: "home", Events: events, Page: shown}, fault)
}

// isNotYet reports whether a cluster that was just upgraded can't do something before a while.
func isNotYet(err error) bool {
	var refused *api.Error
	return errors.As(err, &refused) && (refused.Code == "not_upgraded" || refused.Code == "tags_unsorted")
}

func (p *Pages) changeRepository(w http.ResponseWriter, r *http.Request) {
	name := r.URL.Query().Get("name")
	if tag := r.PostFormValue("tag"); tag != "" {
		if err := p.ask(r, http.MethodDelete, query("/tag", "repository", name, "tag", tag, "forever", r.PostFormValue("forever")), nil, nil); err != nil {
			p.showRepository(w, r, err)
			return
		}
		back(w, query("repository", "name", name), "tag")
		return
	}
	if r.PostFormValue("do") != "delete" {
		p.showRepository(w, r, errForm)
		return
	}
	if err := p.ask(r, http.MethodDelete, query("/repository", "repository", name, "forever", r.PostFormValue("forever")), nil, nil); err != nil {
		p.showRepository(w, r, err)
		return
	}
	back(w, "./", "repository")
}
