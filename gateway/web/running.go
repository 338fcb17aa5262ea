package web

import (
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/running"
)

type runningView struct {
	running.ListInput
	Images    api.List[running.RunningImage]
	Reporters api.List[running.Reporter]
}

func (p *Pages) showRunning(w http.ResponseWriter, r *http.Request, fault error) {
	asked := r.URL.Query()
	shown := runningView{
		Limit: pageLength, After: asked.Get("after"), Show: asked.Get("show"), Repository: asked.Get("repository"), Reference: asked.Get("reference"),
	}
	var err error
	if shown.Show == "reporters" {
		err = p.call(r, running.ListReporters, shown.Page, &shown.Reporters)
	} else {
		err = p.call(r, running.List, shown.ListInput, &shown.Images)
	}
	p.showUnless(w, r, err, "running", view{Title: "Running images", Section: "storage", Page: shown}, fault)
}

func (p *Pages) removeReporter(w http.ResponseWriter, r *http.Request) error {
	err := p.call(r, running.RemoveReporter, running.OfReporter{Name: r.PostFormValue("name")}, nil)
	return backUnless(w, err, query("running", "show", "reporters"), "reporter-remove")
}

// runningOf returns the first places of an image or, without a reference, of a repository. A page does without them after an error.
func (p *Pages) runningOf(r *http.Request, repository, reference string) runningView {
	const places = 10
	shown := runningView{Limit: places, Repository: repository, Reference: reference}
	_ = p.call(r, running.List, shown.ListInput, &shown.Images)
	return shown
}
