package web

import (
	"net/http"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
)

// codeView is the page that gives who has logged in a code for a terminal.
type codeView struct {
	// Made is the code, which ends at a time; empty before it is asked for.
	Made string
	Ends time.Time
}

func (p *Pages) offerCode(w http.ResponseWriter, r *http.Request) {
	err := p.call(r, access.ListSessions, api.None{}, nil) // for who has logged in
	p.showCode(w, r, err, codeView{})
}

func (p *Pages) makeCode(w http.ResponseWriter, r *http.Request) {
	var begun access.NewSession
	in := api.WithBody(access.BeginSessionRequest{Client: "a terminal, from " + browser(r.UserAgent())})
	err := p.call(r, access.BeginSession, in, &begun)
	p.showCode(w, r, err, codeView{string(begun.Secret), begun.Expires})
}

func (p *Pages) showCode(w http.ResponseWriter, r *http.Request, unread error, shown codeView) {
	p.showUnless(w, r, unread, "code", view{Title: "Code for a terminal", Section: "me", Page: shown}, nil)
}
