package web

import (
	"net/http"

	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// collection is what a collection would delete.
type collection struct{ cluster.Collection }

// Examples are the first few names of a kind of garbage.
func (collection) Examples(g cluster.Garbage) []string { return g.Names[:min(len(g.Names), 5)] }

func (p *Pages) collectGarbage(w http.ResponseWriter, r *http.Request) error {
	if r.PostFormValue("do") == "now" {
		return backUnless(w, p.call(r, cluster.CollectNow, cluster.CollectNowInput{}, nil), "garbage", "collect")
	}
	return backUnless(w, p.call(r, cluster.Collect, cluster.CollectInput{}, nil), "garbage", "collect")
}

func (p *Pages) showGarbage(w http.ResponseWriter, r *http.Request, fault error) {
	var found collection
	err := p.call(r, cluster.Collect, cluster.CollectInput{DryRun: true, Quick: true}, &found.Collection)
	p.showUnless(w, r, err, "garbage", view{Title: "Garbage", Section: "cluster", Page: found}, fault)
}
