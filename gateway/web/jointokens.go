package web

import (
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

type tokensView struct {
	Tokens []cluster.JoinTokenInfo
	// Made is a token that was just made; empty for none.
	Made string
}

func (p *Pages) changeTokens(w http.ResponseWriter, r *http.Request) error {
	if id := r.PostFormValue("revoke"); id != "" {
		err := p.call(r, cluster.RevokeJoinToken, cluster.RevokeJoinTokenInput{ID: id}, nil)
		return backUnless(w, err, "tokens", "token")
	}
	in := cluster.CreateJoinTokenInput{
		TTL: r.PostFormValue("ttl"), Uses: r.PostFormValue("uses"), Description: r.PostFormValue("description"),
	}
	var made cluster.JoinToken
	err := p.call(r, cluster.CreateJoinToken, in, &made)
	p.showTokensWith(w, r, made.Token, err)
	return nil
}

func (p *Pages) showTokens(w http.ResponseWriter, r *http.Request, fault error) {
	p.showTokensWith(w, r, "", fault)
}

func (p *Pages) showTokensWith(w http.ResponseWriter, r *http.Request, made string, fault error) {
	shown := tokensView{Made: made}
	err := p.call(r, cluster.ListJoinTokens, api.None{}, &shown.Tokens)
	p.showUnless(w, r, err, "tokens", view{Title: "Join tokens", Section: "cluster", Page: shown}, fault)
}
