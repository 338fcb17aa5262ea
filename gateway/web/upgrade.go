package web

import (
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

func (p *Pages) controlUpgrade(w http.ResponseWriter, r *http.Request) error {
	what := r.PostFormValue("do")
	op, known := map[string]api.Op[api.None, cluster.Upgrade]{
		"hold": cluster.HoldUpgrade, "resume": cluster.ResumeUpgrade, "finish": cluster.FinishUpgrade,
	}[what]
	if !known {
		return errForm
	}
	err := p.call(r, op, api.None{}, nil)
	return backUnless(w, err, "upgrade", what)
}

func (p *Pages) showUpgrade(w http.ResponseWriter, r *http.Request, fault error) {
	var shown cluster.Upgrade
	err := p.call(r, cluster.GetUpgrade, api.None{}, &shown)
	p.showUnless(w, r, err, "upgrade", view{Title: "Upgrade", Section: "cluster", Live: true, Page: shown}, fault)
}
