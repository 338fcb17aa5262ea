package web

import (
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/signers"
)

// signerForm is a dialog that adds or changes a signer, with its fields as they are saved, or as they were typed if that has failed.
type signerForm struct {
	signers.NewSigner
	// ID names the dialog, and Do is add or save.
	ID, Do, Kind string
	Failed       bool
}

func (p *Pages) showSigners(w http.ResponseWriter, r *http.Request, fault error) {
	p.showSignersAfter(w, r, outcome{}, fault)
}

func (p *Pages) showSignersAfter(w http.ResponseWriter, r *http.Request, result outcome, fault error) {
	var page struct {
		api.List[signers.Signer]
		Forms    []signerForm
		Warnings []string
	}
	page.Warnings = result.Warnings
	err := p.call(r, signers.ListSigners, api.Page{}, &page.List) // A page has as many as a cluster can.
	for _, kind := range []string{signers.KindKey, signers.KindKeyless, signers.KindNotation} {
		page.Forms = append(page.Forms, signerForm{ID: "add-" + kind, Do: "add", Kind: kind})
	}
	for _, s := range page.Items {
		saved := signers.NewSigner{Name: s.Name, Issuer: s.Issuer, Identity: s.Identity, Repositories: s.Repositories}
		page.Forms = append(page.Forms, signerForm{NewSigner: saved, ID: "change-" + s.Name, Do: "save", Kind: s.Kind})
	}
	for i := range page.Forms {
		if form := &page.Forms[i]; fault != nil && form.ID == r.PostFormValue("form") {
			form.NewSigner, form.Failed = typedSigner(r), true
		}
	}
	p.showUnless(w, r, err, "signers", view{Title: "Signers", Section: "security", Done: done[result.done], Page: page}, fault)
}

func typedSigner(r *http.Request) signers.NewSigner {
	text := func(field string) string { return formText(r, field) }
	typed := signers.NewSigner{
		Name: text("name"),
		Key:  text("key"), Root: text("root"), CA: text("ca"), Issuer: text("issuer"), Identity: text("identity"), Repositories: formWords(r, "repositories"),
	}
	if len(typed.Repositories) == 0 {
		typed.Repositories = []string{"**"}
	}
	return typed
}

func (p *Pages) changeSigners(w http.ResponseWriter, r *http.Request) error {
	var answer signers.Signer
	var err error
	what := "signer-save"
	switch typed := typedSigner(r); r.PostFormValue("do") {
	case "add":
		err = p.call(r, signers.AddSigner, api.WithBody(typed), &answer)
	case "save":
		err = p.call(r, signers.ChangeSigner, signers.ChangeSignerInput{Name: typed.Name, Body: typed.SignerSettings}, &answer)
	case "remove":
		what = "signer-remove"
		err = p.call(r, signers.RemoveSigner, signers.NamedSigner{Name: typed.Name}, &answer)
	default:
		err = errForm
	}
	if len(answer.Warnings) > 0 {
		p.showSignersAfter(w, r, outcome{done: what, Warnings: answer.Warnings}, nil)
		return nil
	}
	return backUnless(w, err, "signers", what)
}
