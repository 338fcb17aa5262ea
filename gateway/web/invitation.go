package web

import (
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
)

// The code of an invitation is in its link's fragment, which no server gets. The script copies it into the form, and without scripts
// people paste the link there.

func (p *Pages) showInvitation(w http.ResponseWriter, r *http.Request, fault error) {
	p.showAfter(w, r, "invitation", view{Title: "Set your password"}, fault)
}

func (p *Pages) acceptInvitation(w http.ResponseWriter, r *http.Request) error {
	password := r.PostFormValue("password")
	if password != r.PostFormValue("again") {
		return &api.Error{Status: http.StatusBadRequest, Message: "The two passwords differ. Type them again."}
	}
	var accepted access.Accepted
	sent := access.Acceptance{
		Invitation: access.Secret(r.PostFormValue("invitation")), Password: access.Secret(password),
	}
	if err := p.call(r, access.AcceptInvitation, api.WithBody(sent), &accepted); err != nil {
		return err
	}
	form := loginForm{Name: accepted.Name, Warning: accepted.Warning}
	p.show(w, r, http.StatusOK, "login", view{Title: "Log in", Done: "Your password is set. Log in with it.", Page: form})
	return nil
}
