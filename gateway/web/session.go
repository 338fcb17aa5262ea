package web

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
)

// LoginPage is what an operator sets for the login page.
type LoginPage struct {
	// Banner stands before all ways to log in.
	Banner string
	// NoPasswords leaves out the form for passwords.
	NoPasswords bool
}

// loginForm is a login that is asked for.
type loginForm struct {
	// Back is the page to go on to, below Prefix.
	Back string
	Name string
	// Warning is about the password that was just set, or the logout.
	Warning string
	// Logout is the address at which the issuer ends its session.
	Logout string
	LoginPage
	// Offers are other ways to log in.
	Offers []issuerOffer
}

// showLogin shows the login page, after a fault unless that is empty.
func (p *Pages) showLogin(w http.ResponseWriter, r *http.Request, status int, form loginForm, fault string) {
	form.LoginPage = p.Login
	form.Offers = p.offers(r, form.Back)
	p.show(w, r, status, "login", view{Title: "Log in", Fault: fault, Page: form})
}

func (p *Pages) offerLogin(w http.ResponseWriter, r *http.Request) {
	form := loginForm{Back: r.URL.Query().Get("back")}
	if r.URL.Query().Has("weak") {
		form.Warning = login.WeakPasswordWarning
	}
	p.showLogin(w, r, http.StatusOK, form, "")
}

// logIn begins a session for who knows the password.
func (p *Pages) logIn(w http.ResponseWriter, r *http.Request) {
	form := loginForm{Back: r.PostFormValue("back"), Name: r.PostFormValue("name")}
	in := api.WithBody(access.BeginSessionRequest{Client: browser(r.UserAgent())})
	begun, err := p.callAs(r, form.Name, r.PostFormValue("password"), access.BeginSession, in)
	if err != nil {
		p.showLogin(w, r, api.StatusOf(err), form, err.Error())
		return
	}
	http.SetCookie(w, sessionCookie(r, string(begun.Secret), begun.Expires))
	redirect(w, ownPage(form.Back))
}

// ServeNoQuorum answers a form, such as that of the login, whose sender can't be looked up without a quorum.
func (p *Pages) ServeNoQuorum(w http.ResponseWriter, r *http.Request) {
	const fault = "This node can't reach a quorum of its cluster, or is behind it. Until that ends, nobody can log in here, and nothing can be changed. " +
		"On a node's machine, 'atoll status' works and says what to do (docs/operations.md#during-an-outage)."
	protect(w.Header())
	w.Header().Set("Cache-Control", "no-store")
	switch {
	case r.URL.Path == Prefix+"help":
		p.showHelpTo(w, r, nobody)
	case strings.HasPrefix(r.URL.Path, Prefix+"static/"):
		serveStatic(w, r)
	default:
		p.show(w, r, http.StatusServiceUnavailable, "fault", view{Title: "No quorum", Fault: fault, Me: nobody})
	}
}

func (p *Pages) logOut(w http.ResponseWriter, r *http.Request) {
	err := p.call(r, access.EndSession, access.EndSessionInput{ID: "current"}, nil)
	if status := api.StatusOf(err); err != nil && status != http.StatusUnauthorized && status != http.StatusNotFound { // it may have ended
		p.fail(w, r, err)
		return
	}
	http.SetCookie(w, sessionCookie(r, "", time.Unix(1, 0)))
	if len(p.browsers.Offers()) > 0 {
		markLoggedOut(w, r, true)
	}
	p.leave(w, r)
}

func sessionCookie(r *http.Request, secret string, ends time.Time) *http.Cookie {
	return &http.Cookie{
		Name: login.SessionCookie, Value: secret, Path: "/", Expires: ends, HttpOnly: true, SameSite: http.SameSiteLaxMode,
		Secure: isSecure(r),
	}
}

// isSecure reports whether a browser uses TLS.
func isSecure(r *http.Request) bool { return r.TLS != nil || api.ClientOf(r.Context()).Secure }

// ownPage returns where to go after a login: one of our pages, whatever the address asks for.
func ownPage(back string) string {
	u, err := url.Parse(back)
	if err != nil || u.Scheme != "" || u.Host != "" || u.Path == "" || u.Path == "login" || u.Path == "logout" ||
		strings.Trim(u.Path, "abcdefghijklmnopqrstuvwxyz") != "" { // not even a colon: a browser takes https:host for another host
		return "./"
	}
	if u.RawQuery == "" {
		return u.Path
	}
	return u.Path + "?" + u.RawQuery
}

// browser is a browser's name for people, of all that it says of itself.
func browser(agent string) string {
	name, system := "a browser", ""
	for _, known := range []string{"Edg", "OPR", "Firefox", "Chrome", "Safari"} { // each of these names those after it, too
		if strings.Contains(agent, known+"/") {
			name = map[string]string{"Edg": "Edge", "OPR": "Opera"}[known]
			name = cmp.Or(name, known)
			break
		}
	}
	for _, known := range []string{"Android", "iPhone", "iPad", "Windows", "Mac OS X", "Linux"} {
		if strings.Contains(agent, known) {
			system = " on " + known
			break
		}
	}
	return name + system
}
