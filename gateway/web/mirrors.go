package web

import (
	"net/http"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/mirrors"
)

func (p *Pages) showMirrors(w http.ResponseWriter, r *http.Request, fault error) {
	var list api.List[mirrors.Mirror]
	err := p.call(r, mirrors.ListMirrors, api.Page{}, &list) // A page has more than a cluster can.
	p.showUnless(w, r, err, "mirrors", view{Title: "Mirrors", Section: "registries", Page: list.Items}, fault)
}

func formText(r *http.Request, field string) string { return strings.TrimSpace(r.PostFormValue(field)) }

// formWords reads a list, with commas or spaces.
func formWords(r *http.Request, field string) []string {
	return strings.Fields(strings.ReplaceAll(r.PostFormValue(field), ",", " "))
}

// mirrorSettings reads the fields that a new mirror and a change have in common.
func mirrorSettings(r *http.Request) mirrors.MirrorSettings {
	return mirrors.MirrorSettings{
		User: new(formText(r, "user")), Password: r.PostFormValue("password"), CA: formText(r, "ca"), NoCA: formText(r, "no-ca") != "",
		NodePasswordFile: formText(r, "node-password-file"), Platforms: formWords(r, "platforms"),
		Repositories: formWords(r, "repositories"), Tags: formWords(r, "tags"), Every: formText(r, "every"), BandwidthLimit: formText(r, "limit"),
		Delete: new(formText(r, "delete") != ""), OnChange: new(formText(r, "on-change") != ""), AgeSettings: typedAge(r),
		PublishPrivate: new(formText(r, "publish-private") != ""),
	}
}

func (p *Pages) createMirror(w http.ResponseWriter, r *http.Request) error {
	m := mirrors.NewMirror{Name: formText(r, "name"), MirrorSettings: mirrorSettings(r)}
	m.From, m.Prefix = formText(r, "url"), new(formText(r, "prefix"))
	m.Strip = new(formText(r, "strip"))
	if formText(r, "direction") == "to" {
		m.From, m.To = "", m.From
	}
	err := p.call(r, mirrors.AddMirror, api.WithBody(m), nil)
	return backUnless(w, err, query("mirror", "name", m.Name), "mirror-save")
}

func (p *Pages) showMirror(w http.ResponseWriter, r *http.Request, fault error) {
	var m mirrors.Mirror
	err := p.call(r, mirrors.GetMirror, mirrors.Named{Name: r.URL.Query().Get("name")}, &m)
	p.showUnless(w, r, err, "mirror", view{Title: "Mirror " + m.Name, Section: "registries", Live: true, Page: m}, fault)
}

func (p *Pages) controlMirror(w http.ResponseWriter, r *http.Request) error {
	name, do := r.URL.Query().Get("name"), r.PostFormValue("do")
	named := mirrors.Named{Name: name}
	next := query("mirror", "name", name)
	var err error = errForm
	switch do {
	case "pause":
		err = p.call(r, mirrors.PauseMirror, named, nil)
	case "resume":
		err = p.call(r, mirrors.ResumeMirror, named, nil)
	case "run":
		err = p.call(r, mirrors.RunMirror, mirrors.RunMirrorInput{Name: name, Confirm: r.PostFormValue("confirm")}, nil)
	case "check":
		return p.showDiagnosis(w, r, "mirror "+name, mirrors.CheckMirror.Request(named), next)
	case "save":
		err = p.call(r, mirrors.ChangeMirror, mirrors.ChangeMirrorInput{Named: named, Body: mirrorSettings(r)}, nil)
	case "remove":
		next = "mirrors"
		err = p.call(r, mirrors.RemoveMirror, named, nil)
	}
	return backUnless(w, err, next, "mirror-"+do)
}
