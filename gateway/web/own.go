package web

import (
	"net/http"
	"strconv"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/permissions"
)

// ownView is the page about oneself.
type ownView struct {
	Sessions []access.Session
	Secrets  []access.AccountSecret
	// Made is a secret that was just made; empty for none.
	Made string
	May  ownPermissions
}

// changeOwn does what a form of the page asks for.
func (p *Pages) changeOwn(w http.ResponseWriter, r *http.Request) error {
	switch id := r.PostFormValue("id"); r.PostFormValue("do") {
	case "password":
		var who access.Me
		if err := p.call(r, access.GetMe, api.None{}, &who); err != nil {
			return err
		}
		in := api.WithBody(access.ChangePasswordRequest{Password: access.Secret(r.PostFormValue("password"))})
		// The API wants the present password itself.
		_, err := p.callAs(r, who.Name, r.PostFormValue("present"), access.ChangePassword, in)
		next := "login" // All sessions have ended with the old one.
		if login.IsWeakPassword(who.Name, r.PostFormValue("password")) {
			next += "?weak=1"
		}
		return backUnless(w, err, next, "password")
	case "create-secret":
		var made access.NewSecret
		days, _ := strconv.Atoi(r.PostFormValue("days")) // the API refuses what is none
		in := api.WithBody(access.CreateSecretRequest{Description: r.PostFormValue("description"), Days: days})
		err := p.call(r, access.CreateSecret, in, &made)
		p.showOwnWith(w, r, string(made.Secret), err)
		return nil
	case "revoke-secret":
		return backUnless(w, p.call(r, access.RevokeSecret, access.RevokeSecretInput{ID: id}, nil), "me", "secret")
	case "end-session":
		return backUnless(w, p.call(r, access.EndSession, access.EndSessionInput{ID: id}, nil), "me", "session")
	}
	return errForm
}

func (p *Pages) showOwn(w http.ResponseWriter, r *http.Request, fault error) {
	p.showOwnWith(w, r, "", fault)
}

func (p *Pages) showOwnWith(w http.ResponseWriter, r *http.Request, made string, fault error) {
	own := ownView{Made: made}
	err := p.call(r, access.ListSessions, api.None{}, &own.Sessions)
	if err == nil {
		err = p.call(r, access.ListSecrets, api.None{}, &own.Secrets)
	}
	if err == nil {
		err = p.call(r, permissions.GetOwnPermissions, api.None{}, &own.May.OwnPermissions)
	}
	if err != nil {
		p.fail(w, r, err)
		return
	}
	if fault == nil {
		fault = p.checkOwn(r, &own.May)
	}
	p.showAfter(w, r, "me", view{Title: "Your account", Section: "me", Page: own}, fault)
}
