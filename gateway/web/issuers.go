package web

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/issuers"
)

// issuerForm is a dialog that adds or changes an issuer, with its fields as they are saved, or as they were typed if that has failed.
type issuerForm struct {
	issuers.NewIssuer
	// ID names the dialog, and Do is add or save.
	ID, Do string
	Failed bool
}

func (p *Pages) showIssuers(w http.ResponseWriter, r *http.Request, fault error) {
	var page struct {
		api.List[issuers.Issuer]
		Forms []issuerForm
	}
	err := p.call(r, issuers.ListIssuers, api.Page{Limit: 1000}, &page.List) // That is more than a cluster can have.
	for _, kind := range []string{login.Kubernetes, login.GitHub, login.GitLab} {
		form := issuerForm{ID: "add-" + kind, Do: "add", Kind: kind}
		page.Forms = append(page.Forms, form)
	}
	for _, i := range page.Items {
		saved := issuers.IssuerSettings{Kind: i.Kind, Audience: i.Audience, Require: i.Require, LoginLife: i.LoginLife, URL: i.URL}
		page.Forms = append(page.Forms, issuerForm{Name: i.Name, IssuerSettings: saved, ID: "change-" + i.Name, Do: "save"})
	}
	for i := range page.Forms {
		if form := &page.Forms[i]; fault != nil && form.ID == r.PostFormValue("form") {
			form.NewIssuer, form.Failed = typedIssuer(r), true
		}
	}
	p.showUnless(w, r, err, "issuers", view{Title: "Issuers", Section: "access", Page: page}, fault)
}

func typedIssuer(r *http.Request) issuers.NewIssuer {
	text := func(field string) string { return formText(r, field) }
	settings := issuers.IssuerSettings{
		Kind: text("kind"), Audience: text("audience"), Require: []string{}, LoginLife: cmp.Or(text("login-life"), "0"),
		Keys: text("keys"), URL: text("url"), CA: text("ca"), Token: text("token"),
	}
	for line := range strings.Lines(text("require")) {
		if required := strings.TrimSpace(line); required != "" {
			settings.Require = append(settings.Require, required)
		}
	}
	return issuers.NewIssuer{Name: text("name"), IssuerSettings: settings}
}

func (p *Pages) changeIssuers(w http.ResponseWriter, r *http.Request) (err error) {
	var answer issuers.Issuer
	typed, do := typedIssuer(r), r.PostFormValue("do")
	switch do {
	case "add":
		err = p.call(r, issuers.AddIssuer, api.WithBody(typed), &answer)
	case "save":
		err = p.call(r, issuers.ChangeIssuer, issuers.ChangeIssuerInput{Name: typed.Name, Body: typed.IssuerSettings}, &answer)
	case "remove":
		err = p.call(r, issuers.RemoveIssuer, issuers.NamedIssuer{Name: typed.Name}, &answer)
	default:
		err = errForm
	}
	return backUnless(w, err, "issuers", "issuer-"+do)
}
