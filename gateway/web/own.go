package web

import (
	"net/http"
	"strconv"
	"time"

	"github.com/atollregistry/atoll/gateway/login"
)

type session struct {
	ID      string    `json:"id"`
	Client  string    `json:"client"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires"`
	Current bool      `json:"current"`
}

type secret struct {
	MadeBy      string     `json:"made_by"`
	ID          string     `json:"id"`
	Created     time.Time  `json:"created"`
	Expires     *time.Time `json:"expires"`
	Expired     bool       `json:"expired"`
	Description string     `json:"description"`
}

// ownView is the page about oneself.
type ownView struct {
	Sessions []session
	Secrets  []secret
	// Made is a secret that was just made; empty for none.
	Made string
	May  ownPermissions
}

// changeOwn does what a form of the page asks for.
func (p *Pages) changeOwn(w http.ResponseWriter, r *http.Request) error {
	switch id := pathPart(r.PostFormValue("id")); r.PostFormValue("do") {
	case "password":
		var who me
		if err := p.ask(r, http.MethodGet, "/me", nil, &who); err != nil {
			return err
		}
		present := basic(who.Name, r.PostFormValue("present")) // The API wants the present password itself.
		err := ask(p.registry, r, http.MethodPut, "/me/password", present, map[string]string{"password": r.PostFormValue("password")}, nil)
		next := "login" // All sessions have ended with the old one.
		if login.IsWeakPassword(who.Name, r.PostFormValue("password")) {
			next += "?weak=1"
		}
		return backUnless(w, err, next, "password")
	case "create-secret":
		var made credential
		days, _ := strconv.Atoi(r.PostFormValue("days")) // the API refuses what is none
		err := p.ask(r, http.MethodPost, "/me/secrets", map[string]any{"description": r.PostFormValue("description"), "days": days}, &made)
		p.showOwnWith(w, r, made.Secret, err)
		return nil
	case "revoke-secret":
		return backUnless(w, p.ask(r, http.MethodDelete, "/me/secrets/"+id, nil, nil), "me", "secret")
	case "end-session":
		return backUnless(w, p.ask(r, http.MethodDelete, "/me/sessions/"+id, nil, nil), "me", "session")
	}
	return errForm
}

func (p *Pages) showOwn(w http.ResponseWriter, r *http.Request, fault error) {
	p.showOwnWith(w, r, "", fault)
}

func (p *Pages) showOwnWith(w http.ResponseWriter, r *http.Request, made string, fault error) {
	own := ownView{Made: made}
	for path, into := range map[string]any{"/me/sessions": &own.Sessions, "/me/secrets": &own.Secrets, "/me/permissions": &own.May.OwnPermissions} {
		if err := p.ask(r, http.MethodGet, path, nil, into); err != nil {
			p.fail(w, r, err)
			return
		}
	}
	if fault == nil {
		fault = p.checkOwn(r, &own.May)
	}
	p.showAfter(w, r, "me", view{Title: "Your account", Section: "me", Page: own}, fault)
}
