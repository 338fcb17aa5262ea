package web

import (
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/tombstones"
)

func (p *Pages) showTombstones(w http.ResponseWriter, r *http.Request, fault error) {
	var page struct {
		api.List[tombstones.Tombstone]
		Name string
	}
	page.Name = r.URL.Query().Get("name")
	asked := tombstones.ListInput{Limit: pageLength, After: r.URL.Query().Get("after"), Name: page.Name}
	err := p.call(r, tombstones.List, asked, &page.List)
	p.showUnless(w, r, err, "tombstones", view{Title: "Tombstones", Section: "security", Page: page}, fault)
}

func (p *Pages) liftTombstones(w http.ResponseWriter, r *http.Request) error {
	err := p.call(r, tombstones.Lift, tombstones.Choice{Kind: r.PostFormValue("kind"), Name: r.PostFormValue("name")}, nil)
	return backUnless(w, err, "tombstones", "tombstone-lift")
}
