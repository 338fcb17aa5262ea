package web

import (
	"net/http"
	"time"
)

type joinToken struct {
	ID          string    `json:"id"`
	Description string    `json:"description"`
	Expires     time.Time `json:"expires"`
	Uses        uint32    `json:"uses"`
	Nodes       []string  `json:"nodes"`
	State       string    `json:"state"`
}

type tokensView struct {
	Tokens []joinToken
	// Made is a token that was just made; empty for none.
	Made string
}

func (p *Pages) changeTokens(w http.ResponseWriter, r *http.Request) error {
	if id := r.PostFormValue("revoke"); id != "" {
		err := p.ask(r, http.MethodDelete, "/tokens/"+pathPart(id), nil, nil)
		return backUnless(w, err, "tokens", "token")
	}
	var made struct {
		Token string `json:"token"`
	}
	err := p.ask(r, http.MethodPost, query("/tokens", "ttl", r.PostFormValue("ttl"), "uses", r.PostFormValue("uses"), "description", r.PostFormValue("description")), nil, &made)
	p.showTokensWith(w, r, made.Token, err)
	return nil
}

func (p *Pages) showTokens(w http.ResponseWriter, r *http.Request, fault error) {
	p.showTokensWith(w, r, "", fault)
}

func (p *Pages) showTokensWith(w http.ResponseWriter, r *http.Request, made string, fault error) {
	shown := tokensView{Made: made}
	err := p.ask(r, http.MethodGet, "/tokens", nil, &shown.Tokens)
	p.showUnless(w, r, err, "tokens", view{Title: "Join tokens", Section: "cluster", Page: shown}, fault)
}
