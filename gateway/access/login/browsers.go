package login

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/rs/zerolog"
	"golang.org/x/oauth2"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/metadata/policy"
)

// Browsers lets people log in at issuers with a browser, by the authorization code flow of OpenID Connect, with PKCE (RFC 7636). What has
// to be known when they come back is in a cookie that the cluster has signed, so that any node can go on. A nil one offers nothing.
type Browsers struct {
	// Log is told why somebody could not log in.
	Log zerolog.Logger
	// LogOutAtIssuer has a logout end the session at the issuer too.
	LogOutAtIssuer bool
	// AlwaysPrompt has the issuer ask for credentials at each login, so that its own session does not undo an idle time. The ID token
	// must show that it has asked.
	AlwaysPrompt bool
	logins       *Logins // set by New
}

// Offer is an issuer where people can log in.
type Offer struct{ URL, Name string }

// BrowserLogin is what has to be known when somebody comes back from an issuer.
type BrowserLogin struct {
	Issuer string `json:"issuer"`
	// Nonce has to be in the ID token, and Verifier proves that the one who has begun gets it.
	Nonce    string `json:"nonce"`
	Verifier string `json:"verifier"`
	// Callback is where the issuer sends the browser.
	Callback string `json:"callback"`
	// Back is the page to go on to.
	Back string `json:"back,omitempty"`
}

const (
	// browserLoginTime is how long somebody may take to log in at an issuer.
	browserLoginTime = 10 * time.Minute
	// beganCookie begins the names of cookies with logins that have begun. Each tab has its own.
	beganCookie = "atoll_login_"
	// loggedOutCookie stays until the next login at an issuer, or for loggedOutLife, which is longer than issuers keep their sessions.
	loggedOutCookie = "atoll_logged_out"
	loggedOutLife   = 365 * 24 * time.Hour
	// maxBegan bounds how many a browser has, and maxBackBytes what each says of a page.
	maxBegan     = 5
	maxBackBytes = 1 << 10
	// maxLoggedBytes bounds what the log has of one failure.
	maxLoggedBytes = 2 << 10
)

// browserToken is the kind of the token in such a cookie.
var browserToken = TokenKind{header: "login+jwt", audience: "/login"}

// Offers are the issuers where people can log in, in the operator's order.
func (b *Browsers) Offers() (offers []Offer) {
	if b == nil || b.logins == nil {
		return nil
	}
	for _, known := range b.logins.Issuers {
		if known.ClientID != "" {
			offers = append(offers, Offer{known.URL, b.logins.issuers[known.URL].Name})
		}
	}
	return offers
}

// Begin sends somebody to an issuer: it returns the address to go to, and cookies to set on the way. callback is where they come back, and
// back the page that they want. Error: *BrowserError.
func (b *Browsers) Begin(r *http.Request, from, callback, back string) (address string, cookies []*http.Cookie, err error) {
	i := b.issuer(from)
	if i == nil {
		return "", nil, &BrowserError{http.StatusNotFound, "Nobody can log in there. Choose from what the login page offers."}
	}
	found, err := i.connect(r.Context())
	if err == nil {
		err = found.checkBrowsers()
	}
	if err != nil {
		return "", nil, b.refuse(i, callback, err)
	}
	if len(back) > maxBackBytes {
		back = ""
	}
	began := &BrowserLogin{Issuer: from, Nonce: rand.Text(), Verifier: oauth2.GenerateVerifier(), Callback: callback, Back: back}
	claims := Claims{Subject: policy.Subject{}.String(), Method: MethodNone, Browser: began}
	token, issued, err := b.logins.Tokens.Issue(browserToken, claims, browserLoginTime)
	if err != nil {
		return "", nil, b.refuse(i, callback, err)
	}
	others := beganIn(r)
	for ; len(others) >= maxBegan; others = others[1:] {
		cookies = append(cookies, EndBrowserLogin(others[0]))
	}
	cookies = append(cookies, &http.Cookie{Name: beganCookie + issued.ID, Value: token, MaxAge: int(browserLoginTime / time.Second), HttpOnly: true, SameSite: http.SameSiteLaxMode})
	options := []oauth2.AuthCodeOption{oidc.Nonce(began.Nonce), oauth2.S256ChallengeOption(began.Verifier)}
	if _, err := r.Cookie(loggedOutCookie); err == nil || b.AlwaysPrompt {
		options = append(options, oauth2.SetAuthURLParam("prompt", "login"))
	}
	if b.AlwaysPrompt { // Then the ID token has auth_time (OpenID Connect Core, 3.1.2.1).
		options = append(options, oauth2.SetAuthURLParam("max_age", "0"))
	}
	return i.oauth(found, callback, "").AuthCodeURL(issued.ID, options...), cookies, nil
}

// LoggedOut returns a cookie that marks a browser whose user has logged out, or one that ends that mark. The issuer still knows that
// user, so Begin has it ask for a password again: the next person may be somebody else.
func LoggedOut(marked bool) *http.Cookie {
	cookie := &http.Cookie{Name: loggedOutCookie, Value: "1", MaxAge: int(loggedOutLife / time.Second), HttpOnly: true, SameSite: http.SameSiteLaxMode}
	if !marked {
		cookie.Value, cookie.MaxAge = "", -1
	}
	return cookie
}

// beganIn returns the names of the cookies with logins that a browser has begun.
func beganIn(r *http.Request) (names []string) {
	for _, cookie := range r.Cookies() {
		if strings.HasPrefix(cookie.Name, beganCookie) {
			names = append(names, cookie.Name)
		}
	}
	return names
}

// EndBrowserLogin returns a cookie that drops the one with this name.
func EndBrowserLogin(name string) *http.Cookie {
	return &http.Cookie{Name: name, MaxAge: -1, HttpOnly: true, SameSite: http.SameSiteLaxMode}
}

// Finish returns who has come back from an issuer, the page that they want, and the name of the cookie to drop; empty if they have brought none.
// Error: *BrowserError.
func (b *Browsers) Finish(r *http.Request) (who Identity, back, cookie string, err error) {
	answer := r.URL.Query()
	began, beganAt, cookie := b.began(r, answer.Get("state"))
	if began == nil {
		return Identity{}, "", cookie, &BrowserError{http.StatusBadRequest, "This login is over, or another browser has begun it. Log in again."}
	}
	i := b.issuer(began.Issuer)
	if i == nil {
		return Identity{}, began.Back, cookie, &BrowserError{http.StatusNotFound, "Nobody can log in there any more. Choose another way."}
	}
	if from := answer.Get("iss"); from != "" && from != i.URL { // RFC 9207
		return Identity{}, began.Back, cookie, b.refuse(i, began.Callback, errOtherIssuer)
	}
	if refused := answer.Get("error"); refused != "" {
		return Identity{}, began.Back, cookie, b.refuse(i, began.Callback, &oauth2.RetrieveError{ErrorCode: refused, ErrorDescription: answer.Get("error_description")})
	}
	ctx, cancel := context.WithTimeout(r.Context(), 2*issuerTimeout)
	defer cancel()
	found, err := i.redeem(ctx, began, answer.Get("code"))
	if err == nil && b.AlwaysPrompt {
		err = requireNewLogin(found.idToken, i.now().Sub(beganAt))
	}
	if err != nil {
		return Identity{}, began.Back, cookie, b.refuse(i, began.Callback, err)
	}
	ended, err := b.logins.ended(found.subject)
	if err != nil {
		return Identity{}, began.Back, cookie, b.refuse(i, began.Callback, err)
	}
	who = Identity{Subject: found.subject, Method: MethodIssuer, Generation: ended.Generation, Presented: true, Remark: found.remark}
	who.issuer = i.URL
	who.idToken = found.idToken
	return who, began.Back, cookie, nil
}

// began returns the login that a browser has begun with a state, nil for none, its time, and the name of its cookie.
func (b *Browsers) began(r *http.Request, state string) (began *BrowserLogin, at time.Time, name string) {
	if b == nil || b.logins == nil || state == "" {
		return nil, at, ""
	}
	cookie, err := r.Cookie(beganCookie + state)
	if err != nil {
		return nil, at, ""
	}
	claims, err := b.logins.Tokens.Verify(browserToken, cookie.Value)
	if err != nil || claims.ID != state {
		return nil, at, cookie.Name
	}
	return claims.Browser, claims.IssuedAt.Time, cookie.Name
}

// issuer returns an issuer where people can log in; nil for any other.
func (b *Browsers) issuer(address string) *issuer {
	if b == nil || b.logins == nil {
		return nil
	}
	if i := b.logins.issuers[address]; i != nil && i.ClientID != "" {
		return i
	}
	return nil
}

// refuse logs why somebody can't log in, and tells them.
func (b *Browsers) refuse(i *issuer, callback string, err error) error {
	said := &BrowserError{}
	if !errors.As(err, &said) {
		said = explainBrowser(i, callback, err)
	}
	text := err.Error() // may quote what the issuer, or whoever poses as it, has sent
	b.Log.Warn().Str(zerolog.ErrorFieldName, brief.Cut(text, maxLoggedBytes)).Str("issuer", i.URL).Str("callback", callback).Msg("login with a browser failed")
	return said
}
