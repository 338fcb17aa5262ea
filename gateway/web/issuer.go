package web

import (
	"errors"
	"net/http"
	"net/url"
	"time"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
)

// Callback is the page where issuers send people back.
const Callback = "callback"

// issuerOffer is a link of the login page.
type issuerOffer struct{ Name, Address string }

// LogInBy offers the login page's visitors to log in at issuers.
func (p *Pages) LogInBy(browsers *login.Browsers) { p.browsers = browsers }

// offers are the issuers where somebody can log in to see a page. If the registry has a public address, they begin there: issuers send
// people back to that one, where they need the cookie that the beginning has set.
func (p *Pages) offers(r *http.Request, back string) (offers []issuerOffer) {
	base := ""
	if client := api.ClientOf(r.Context()); client.Public != "" {
		base = client.Registry() + Prefix
	}
	for _, offer := range p.browsers.Offers() {
		offers = append(offers, issuerOffer{offer.Name, base + "sso?" + url.Values{"issuer": {offer.URL}, "back": {back}}.Encode()})
	}
	return offers
}

func (p *Pages) goToIssuer(w http.ResponseWriter, r *http.Request) {
	asked := r.URL.Query()
	address, cookies, err := p.browsers.Begin(r, asked.Get("issuer"), api.ClientOf(r.Context()).Registry()+Prefix+Callback, asked.Get("back"))
	if err != nil {
		p.refuseLogin(w, r, loginForm{Back: asked.Get("back")}, err)
		return
	}
	for _, cookie := range cookies {
		cookie.Secure = isSecure(r)
		http.SetCookie(w, cookie)
	}
	redirect(w, address)
}

// comeBack begins the session of somebody who comes back from an issuer.
func (p *Pages) comeBack(w http.ResponseWriter, r *http.Request) {
	who, back, cookie, err := p.browsers.Finish(r)
	if cookie != "" { // each login ends once
		ended := login.EndBrowserLogin(cookie)
		ended.Secure = isSecure(r)
		http.SetCookie(w, ended)
	}
	var begun access.NewSession
	if err == nil {
		as := r.WithContext(api.WithCaller(r.Context(), who, api.ClientOf(r.Context())))
		in := api.WithBody(access.BeginSessionRequest{Client: browser(r.UserAgent())})
		err = p.call(as, access.BeginSession, in, &begun)
	}
	if err != nil {
		p.refuseLogin(w, r, loginForm{Back: back}, err)
		return
	}
	http.SetCookie(w, sessionCookie(r, string(begun.Secret), begun.Expires))
	if note := p.browsers.LogoutNote(who); note != "" {
		http.SetCookie(w, logoutCookie(r, note, begun.Expires))
	}
	markLoggedOut(w, r, false)
	redirect(w, ownPage(back))
}

// refuseLogin shows the login page again, with what went wrong.
func (p *Pages) refuseLogin(w http.ResponseWriter, r *http.Request, form loginForm, err error) {
	status := api.StatusOf(err)
	if refused := (*login.BrowserError)(nil); errors.As(err, &refused) {
		status = refused.Status
	}
	p.showLogin(w, r, status, form, err.Error())
}

func markLoggedOut(w http.ResponseWriter, r *http.Request, marked bool) {
	cookie := login.LoggedOut(marked)
	cookie.Secure = isSecure(r)
	http.SetCookie(w, cookie)
}

// logoutCookie is sent along only with a logout, since it is large.
func logoutCookie(r *http.Request, note string, ends time.Time) *http.Cookie {
	cookie := sessionCookie(r, note, ends)
	cookie.Name = login.LogoutCookie
	cookie.Path = api.ClientOf(r.Context()).Prefix + Prefix + "logout"
	return cookie
}

// leave sends somebody who has logged out to the login page, by way of their issuer if they must log out there too.
func (p *Pages) leave(w http.ResponseWriter, r *http.Request) {
	note, err := r.Cookie(login.LogoutCookie)
	if err != nil {
		redirect(w, "login")
		return
	}
	http.SetCookie(w, logoutCookie(r, "", time.Unix(1, 0)))
	client := api.ClientOf(r.Context())
	r = r.WithContext(api.WithCaller(r.Context(), login.Identity{Method: login.MethodNone}, client))
	form := loginForm{}
	if form.Logout, err = p.browsers.LogoutAddress(r.Context(), note.Value, client.Registry()+Prefix+"login"); err != nil {
		form.Warning = err.Error()
	} else if form.Logout != "" { // The content policy keeps a form from being redirected to another site.
		w.Header().Set("Refresh", "0; url="+form.Logout)
	}
	p.showLogin(w, r, http.StatusOK, form, "")
}
