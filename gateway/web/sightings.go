package web

import (
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/upstreams"
)

type sightedView struct {
	api.List[upstreams.SightedImage]
	Withdrawn bool
}

// showSighted lists the images that wait, or those that were withdrawn.
func (p *Pages) showSighted(w http.ResponseWriter, r *http.Request) {
	shown := sightedView{Withdrawn: r.URL.Query().Has("withdrawn")}
	op, title := upstreams.ListWaiting, "Waiting images"
	if shown.Withdrawn {
		op, title = upstreams.ListWithdrawn, "Withdrawn images"
	}
	err := p.call(r, op, upstreams.ListSightedInput{Limit: pageLength, After: r.URL.Query().Get("after")}, &shown.List)
	p.showUnless(w, r, err, "waiting", view{Title: title, Section: "registries", Page: shown}, nil)
}

// typedAge reads the fields of a minimum age. A form without them changes nothing.
func typedAge(r *http.Request) upstreams.AgeSettings {
	typed := upstreams.AgeSettings{MinAge: formText(r, "min-age"), MinAgeMode: formText(r, "min-age-mode"), MinAgeExempt: formWords(r, "min-age-exempt")}
	if r.PostForm.Has("min-age-exempt") && len(typed.MinAgeExempt) == 0 {
		typed.MinAgeExempt = []string{"none"}
	}
	return typed
}

// TypedAge returns the minimum age for a mirror's form: as it was typed if saving has failed, or else the stored one, if there is one.
func (v view) TypedAge(stored ...upstreams.AgeSettings) upstreams.AgeSettings {
	if !v.Failed("save") && len(stored) > 0 {
		return stored[0]
	}
	return upstreams.AgeSettings{
		MinAge: v.Typed("save", "min-age"), MinAgeMode: v.Typed("save", "min-age-mode"), MinAgeExempt: []string{v.Typed("save", "min-age-exempt")},
	}
}
