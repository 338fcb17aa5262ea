package web

import (
	"net/http"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/standbys"
)

type standbysView struct {
	standbys.SiteStatus
	// Made is a token that was just made; empty for none.
	Made string
	// Rescue is the report of a rescue that has just ended; nil for none.
	Rescue *standbys.RescueReport
	// Risks are those of a forced promotion that was just checked.
	Risks []string
}

// Lag returns a standby's lag in whole seconds, as a duration.
func (standbysView) Lag(s standbys.Standby) string {
	return (time.Duration(s.LagSeconds) * time.Second).String()
}

func (p *Pages) showStandbys(w http.ResponseWriter, r *http.Request, fault error) {
	p.showStandbysWith(w, r, standbysView{}, fault)
}

func (p *Pages) showStandbysWith(w http.ResponseWriter, r *http.Request, shown standbysView, fault error) {
	err := p.call(r, standbys.GetStatus, api.None{}, &shown.SiteStatus)
	p.showUnless(w, r, err, "standbys", view{Title: "Standbys", Section: "cluster", Page: shown}, fault)
}

func (p *Pages) changeStandbys(w http.ResponseWriter, r *http.Request) error {
	name := formText(r, "name")
	switch do := r.PostFormValue("do"); do {
	case "token":
		var made standbys.StandbyToken
		err := p.call(r, standbys.AddToken, api.WithBody(standbys.NewStandbyToken{Name: name}), &made)
		p.showStandbysWith(w, r, standbysView{Made: made.Token}, err)
		return nil
	case "rescue":
		var report standbys.RescueReport
		err := p.call(r, standbys.Rescue, api.WithBody(standbys.RescueOptions{}), &report)
		p.showStandbysWith(w, r, standbysView{Rescue: &report}, err)
		return nil
	case "check":
		var preview standbys.SiteStatus
		err := p.call(r, standbys.Promote, api.WithBody(standbys.Promotion{Force: true, DryRun: true}), &preview)
		p.showStandbysWith(w, r, standbysView{Risks: preview.Warnings}, err)
		return nil
	case "remove":
		err := p.call(r, standbys.Remove, standbys.NamedStandby{Name: name}, nil)
		return backUnless(w, err, "standbys", "standby-remove")
	case "promote", "force":
		err := p.call(r, standbys.Promote, api.WithBody(standbys.Promotion{Force: do == "force"}), nil)
		return backUnless(w, err, "standbys", "standby-"+do)
	}
	return errForm
}
