package web

import (
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/upstreams"
)

// upstreamForm has the fields of an upstream's form: as they are saved, or as they were typed if that has failed.
type upstreamForm struct {
	upstreams.Upstream
	CA     string
	Failed bool
}

func (p *Pages) showUpstreams(w http.ResponseWriter, r *http.Request, fault error) {
	p.showUpstreamsWith(w, r, fault)
}

func (p *Pages) showUpstreamsWith(w http.ResponseWriter, r *http.Request, fault error, warnings ...string) {
	var page struct {
		api.List[upstreams.Upstream]
		Forms    []upstreamForm
		New      upstreamForm
		Warnings []string
		// TypedDefault is the choice in the form for a new upstream: on, off, or empty to go by its name.
		TypedDefault string
	}
	page.Warnings = warnings
	err := p.call(r, upstreams.ListUpstreams, api.Page{}, &page.List) // A page has more than a cluster can.
	s, do := typedUpstream(r), r.PostFormValue("do")
	typed := upstreamForm{upstreams.Upstream{
		Name: s.Name, URL: s.URL, User: s.User, NodePasswordFile: s.NodePasswordFile, TTL: s.TTL, Repositories: s.Repositories, Default: *s.Default,
		KeepRunning: *s.KeepRunning, AgeSettings: s.AgeSettings, NoWatch: *s.NoWatch, PublicOnly: !servesPrivate(r), BandwidthLimit: s.BandwidthLimit,
	}, s.CA, true}
	if do == "add" && fault != nil {
		page.New = typed
		page.TypedDefault = formText(r, "default")
	}
	for _, u := range page.Items {
		form := upstreamForm{Upstream: u}
		if do == "save" && fault != nil && u.Name == typed.Name {
			form, form.OwnCA = typed, u.OwnCA
		}
		page.Forms = append(page.Forms, form)
	}
	p.showUnless(w, r, err, "upstreams", view{Title: "Upstreams", Section: "registries", Page: page}, fault)
}

func servesPrivate(r *http.Request) bool { return formText(r, "private") != "" }

func typedUpstream(r *http.Request) upstreams.NewUpstream {
	text := func(field string) string { return formText(r, field) }
	return upstreams.NewUpstream{
		Name: text("name"),
		URL:  text("url"), User: text("user"), Password: text("password"), NoLogin: text("user") == "", CA: text("ca"), NoCA: text("no-ca") != "", TTL: text("ttl"),
		Repositories: formWords(r, "repositories"), Default: new(text("default") == "on"), NodePasswordFile: text("node-password-file"),
		PublicOnly:  new(!servesPrivate(r)),
		KeepRunning: new(text("keep-running") != ""), AgeSettings: typedAge(r), NoWatch: new(text("no-watch") != ""), BandwidthLimit: text("limit"),
	}
}

func (p *Pages) changeUpstreams(w http.ResponseWriter, r *http.Request) error {
	typed, done := typedUpstream(r), "upstream-save"
	var saved upstreams.Upstream
	var err error = errForm
	switch r.PostFormValue("do") {
	case "add":
		if formText(r, "default") == "" {
			typed.Default = nil // The API then decides as it does for the command and for files.
		}
		err = p.call(r, upstreams.AddUpstream, api.WithBody(typed), &saved)
	case "check":
		check := upstreams.CheckUpstream.Request(upstreams.CheckUpstreamInput{Name: typed.Name, Image: formText(r, "image")})
		return p.showDiagnosis(w, r, "upstream "+typed.Name, check, "upstreams")
	case "save":
		if servesPrivate(r) && formText(r, "was-private") != "" {
			typed.PublicOnly = nil // Saving other fields decides nothing about that.
		}
		in := upstreams.ChangeUpstreamInput{Name: typed.Name, Body: typed.UpstreamSettings}
		err = p.call(r, upstreams.ChangeUpstream, in, &saved)
	case "remove":
		done, err = "upstream-remove", p.call(r, upstreams.RemoveUpstream, upstreams.Named{Name: typed.Name}, nil)
	}
	if len(saved.Warnings) > 0 {
		p.showUpstreamsWith(w, r, err, saved.Warnings...)
		return nil
	}
	return backUnless(w, err, "upstreams", done)
}
