package login

import (
	"errors"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/requesttest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/issuertest"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// keysOnly are accounts of nobody.
type keysOnly struct {
	Accounts
	*testKeys
}

func (k keysOnly) TokenKeys() []*proto.TokenKey { return k.get() }

func (k keysOnly) LocalAccount(string) (*proto.Account, error) {
	return nil, metadata.ErrAccountUnknown
}

// office is a registry with two nodes where people log in at an issuer.
type office struct {
	t      *testing.T
	issuer *issuertest.Issuer
	server *httptest.Server
	skew   atomic.Int64
	nodes  []*Browsers
	// log is what the nodes say.
	log filetest.Log
}

func openOffice(t *testing.T) *office {
	t.Helper()
	o := &office{t: t, issuer: issuertest.Start(t)}
	secret := filepath.Join(t.TempDir(), "secret")
	filetest.Write(t, secret, issuertest.ClientSecret+"\n")
	accounts := keysOnly{testKeys: newTestKeys()}
	var nodes []*Browsers
	for range 2 {
		browsers := &Browsers{Log: zerolog.New(&o.log)}
		New(AuthConfig{
			Accounts: accounts, Browsers: browsers, Log: browsers.Log,
			Issuers: []Issuer{
				{URL: "https://pipelines.example", Audience: "atoll", Prefix: "ci:"},
				{URL: o.issuer.URL, ClientID: issuertest.ClientID, ClientSecretFile: secret, Prefix: "sso:", UsernameClaim: "preferred_username", GroupsClaim: "groups", Name: "Example"},
			},
		}, testMetrics(), testMetrics(), func() time.Time { return time.Now().Add(time.Duration(o.skew.Load())) })
		nodes = append(nodes, browsers)
	}
	o.nodes = nodes
	// Whoever begins at one node ends at the other.
	mux := http.NewServeMux()
	mux.HandleFunc("/ui/sso", func(w http.ResponseWriter, r *http.Request) {
		address, cookies, err := nodes[0].Begin(r, r.URL.Query().Get("issuer"), o.issuer.Callback, r.URL.Query().Get("back"))
		if err != nil {
			o.refuse(w, err)
			return
		}
		for _, cookie := range cookies {
			http.SetCookie(w, cookie)
		}
		w.Header().Set("Location", address)
		w.WriteHeader(http.StatusSeeOther)
	})
	mux.HandleFunc("/ui/callback", func(w http.ResponseWriter, r *http.Request) {
		who, back, cookie, err := nodes[1].Finish(r)
		if cookie != "" {
			http.SetCookie(w, EndBrowserLogin(cookie))
		}
		if err != nil {
			o.refuse(w, err)
			return
		}
		_, _ = w.Write([]byte(who.Name() + " " + strings.Join(who.Subject.Groups, ",") + " " + back))
	})
	o.server = httptest.NewServer(mux)
	t.Cleanup(o.server.Close)
	o.issuer.Callback = o.server.URL + "/ui/callback"
	o.issuer.Told = map[string]any{"preferred_username": "ann", "groups": []string{"staff"}}
	if offers := nodes[0].Offers(); !slices.Equal(offers, []Offer{{o.issuer.URL, "Example"}}) {
		t.Errorf("offers are %v", offers)
	}
	return o
}

func (o *office) refuse(w http.ResponseWriter, err error) {
	refused := &BrowserError{}
	if !errors.As(err, &refused) {
		o.t.Errorf("%v", err)
	}
	http.Error(w, refused.Message, refused.Status)
}

// visitor is somebody with a browser.
type officeVisitor struct {
	o      *office
	client *http.Client
}

func (o *office) visitor() *officeVisitor {
	jar, err := cookiejar.New(nil)
	if err != nil {
		o.t.Fatal(err)
	}
	client := &http.Client{Jar: jar, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	o.t.Cleanup(client.CloseIdleConnections)
	return &officeVisitor{o, client}
}

// get returns a page's status and text, and where it leads.
func (v *officeVisitor) get(address string) (status int, text, next string) {
	v.o.t.Helper()
	return v.read(v.client.Get(address))
}

func (v *officeVisitor) read(response *http.Response, err error) (status int, text, next string) {
	v.o.t.Helper()
	page, err := requesttest.Read(response, err)
	if err != nil {
		v.o.t.Fatal(err)
	}
	return page.StatusCode, strings.TrimSpace(page.Text), page.Header.Get("Location")
}

// begin goes to the issuer and returns its address for this login.
func (v *officeVisitor) begin(back string) (address string) {
	v.o.t.Helper()
	status, text, address := v.get(v.o.server.URL + "/ui/sso?" + url.Values{"issuer": {v.o.issuer.URL}, "back": {back}}.Encode())
	if status != http.StatusSeeOther || !strings.HasPrefix(address, v.o.issuer.URL+"/authorize?") {
		v.o.t.Fatalf("%d %s, to %s", status, text, address)
	}
	return address
}

// answer answers the issuer's question and returns where it sends him.
func (v *officeVisitor) answer(address, do string) (back string) {
	v.o.t.Helper()
	_, query, _ := strings.Cut(address, "?")
	_, text, back := v.read(v.client.PostForm(v.o.issuer.URL+"/authorize", url.Values{"query": {query}, "do": {do}}))
	if !strings.HasPrefix(back, v.o.issuer.Callback+"?") {
		v.o.t.Fatalf("to %q: %s", back, text)
	}
	return back
}

// TestBrowserLogin logs in in two tabs at once, each step at another node.
func TestBrowserLogin(t *testing.T) {
	o := openOffice(t)
	ann := o.visitor()
	one, two := ann.begin("repository?name=team/app"), ann.begin("")
	for _, tab := range []struct{ address, back string }{{two, ""}, {one, "repository?name=team/app"}} {
		back := ann.answer(tab.address, "yes")
		if status, text, _ := ann.get(back); status != http.StatusOK || text != strings.TrimSpace("user:sso:ann sso:staff "+tab.back) {
			t.Errorf("%d %s", status, text)
		}
		if status, text, _ := ann.get(back); status != http.StatusBadRequest || !strings.Contains(text, "This login is over") {
			t.Errorf("the second time: %d %s", status, text)
		}
	}
	for range maxBegan + 3 {
		ann.begin("")
	}
	if address, _ := url.Parse(o.issuer.Callback); len(ann.client.Jar.Cookies(address)) != maxBegan {
		t.Errorf("the browser has %d cookies", len(ann.client.Jar.Cookies(address)))
	}
}

// TestForgedReturns comes back as somebody who has not begun, too late, and with what others have got.
func TestForgedReturns(t *testing.T) {
	o := openOffice(t)
	ann, eve := o.visitor(), o.visitor()
	of := func(back, name string) string {
		address, err := url.Parse(back)
		if err != nil {
			t.Fatal(err)
		}
		return address.Query().Get(name)
	}
	refused := func(name string, v *officeVisitor, query url.Values, want string) {
		t.Helper()
		if status, text, _ := v.get(o.issuer.Callback + "?" + query.Encode()); status < 400 || !strings.Contains(text, want) {
			t.Errorf("%s: %d %s, want %q", name, status, text, want)
		}
	}
	anns := ann.answer(ann.begin(""), "yes")
	refused("another browser", eve, url.Values{"state": {of(anns, "state")}, "code": {of(anns, "code")}}, "another browser has begun it")
	refused("nothing", eve, nil, "another browser has begun it")
	evesOwn := eve.answer(eve.begin(""), "yes")
	refused("another's code", eve, url.Values{"state": {of(evesOwn, "state")}, "code": {of(anns, "code")}}, "did not accept the end of this login")
	refused("another issuer", ann, url.Values{"state": {of(anns, "state")}, "code": {of(anns, "code")}, "iss": {"https://evil.example"}}, "mixed up")

	// A cookie is good for one state, and only from here.
	jar := func(v *officeVisitor) []*http.Cookie {
		address, _ := url.Parse(o.issuer.Callback)
		return v.client.Jar.Cookies(address)
	}
	first := ann.answer(ann.begin(""), "yes")
	stolen := jar(ann)[0].Value
	second := eve.answer(eve.begin(""), "yes")
	address, _ := url.Parse(o.issuer.Callback)
	eve.client.Jar.SetCookies(address, []*http.Cookie{{Name: beganCookie + of(second, "state"), Value: stolen}})
	refused("another's cookie", eve, url.Values{"state": {of(second, "state")}, "code": {of(second, "code")}}, "This login is over")
	if status, _, _ := ann.get(first); status != http.StatusOK {
		t.Errorf("Ann can't log in any more: %d", status)
	}

	late := ann.answer(ann.begin(""), "yes")
	o.skew.Store(int64(browserLoginTime))
	refused("too late", ann, url.Values{"state": {of(late, "state")}, "code": {of(late, "code")}}, "This login is over")
}

// TestIssuersAnswers: whatever an issuer answers, people read what has happened and what to do.
func TestIssuersAnswers(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(i *issuertest.Issuer)
		do     string
		status int
		want   string
	}{
		{"no", nil, "no", 403, "Example did not let you in"},
		{"unreachable", func(i *issuertest.Issuer) { i.Broken = true }, "yes", 503, "can't reach Example"},
		{"no name", func(i *issuertest.Issuer) { i.Told = map[string]any{} }, "yes", 403, `claim "preferred_username" has no name`},
		{"asked for more", func(i *issuertest.Issuer) {
			i.Told, i.Asked = map[string]any{}, map[string]any{"preferred_username": "bob", "groups": []string{"guests"}}
		}, "yes", 200, "user:sso:bob sso:guests"},
		{"more about somebody else", func(i *issuertest.Issuer) {
			i.Told, i.Asked = map[string]any{}, map[string]any{"sub": "2", "preferred_username": "bob"}
		}, "yes", 502, "can't trust"},
		{"a name for several", func(i *issuertest.Issuer) { i.Told["preferred_username"] = "*" }, "yes", 403, "is a pattern"},
		{"a wrong clock", forged(func(c jwt.MapClaims) { c["iat"] = time.Now().Add(time.Hour).Unix() }), "yes", 502, "clocks of Example and of this registry differ"},
		{"a token that has expired", forged(func(c jwt.MapClaims) { c["exp"] = time.Now().Add(-time.Hour).Unix() }), "yes", 502, "clocks"},
		{"another's token", forged(func(c jwt.MapClaims) { c["nonce"] = "x" }), "yes", 400, "mixed up"},
		{"a token for another audience", forged(func(c jwt.MapClaims) { c["aud"] = "atoll" }), "yes", 502, "can't trust"},
		{"a token for another client", forged(func(c jwt.MapClaims) { c["aud"], c["azp"] = []string{"other", issuertest.ClientID}, "other" }), "yes", 502, "can't trust"},
		{"a token of another issuer", forged(func(c jwt.MapClaims) { c["iss"] = "https://evil.example" }), "yes", 502, "can't trust"},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := openOffice(t)
			ann := o.visitor()
			address := ann.begin("")
			if c.change != nil {
				o.issuer.Lock()
				c.change(o.issuer)
				o.issuer.Unlock()
			}
			back := ann.answer(address, c.do)
			if status, text, _ := ann.get(back); status != c.status || !strings.Contains(text, c.want) || strings.Contains(text, "<b>") {
				t.Errorf("%d %s, want %d %q\n%s", status, text, c.status, c.want, o.log.String())
			}
		})
	}
}

func TestRefusalOfUserInfoIsNoOutage(t *testing.T) {
	const refused, gone = "Example has logged you in, but does not tell", "can't reach Example"
	for status, want := range map[int]string{401: refused, 403: refused, 429: gone, 503: gone} {
		o := openOffice(t)
		ann := o.visitor()
		address := ann.begin("")
		o.issuer.Lock()
		o.issuer.Told, o.issuer.UserInfoStatus = map[string]any{"preferred_username": "ann"}, status
		o.issuer.Unlock()
		if _, text, _ := ann.get(ann.answer(address, "yes")); !strings.Contains(text, want) {
			t.Errorf("%d: the page says %q, want %q", status, text, want)
		}
		log := o.log.String()
		if strings.Contains(log, "Bearer access") || !strings.Contains(log, http.StatusText(status)) || strings.Contains(log, "correct scopes") != (want == refused) {
			t.Errorf("%d: the log has %s", status, log)
		}
	}
}

func forged(change func(jwt.MapClaims)) func(*issuertest.Issuer) {
	return func(i *issuertest.Issuer) { i.Forge = change }
}

func TestIssuerAsksAgainAfterALogout(t *testing.T) {
	o := openOffice(t)
	v := o.visitor()
	pages, _ := url.Parse(o.issuer.Callback)
	for _, marked := range []bool{true, false} {
		v.client.Jar.SetCookies(pages, []*http.Cookie{LoggedOut(marked)})
		if address := v.begin(""); strings.Contains(address, "prompt=login") != marked {
			t.Errorf("logged out %v: %s", marked, address)
		}
	}
}

func TestLoginMustBeNewIfSessionsEndWhenIdle(t *testing.T) {
	o := openOffice(t)
	for _, node := range o.nodes {
		node.AlwaysPrompt = true
	}
	for want, forge := range map[string]func(jwt.MapClaims){
		"user:sso:ann":                    func(jwt.MapClaims) {},
		"has not asked":                   func(claims jwt.MapClaims) { claims["auth_time"] = time.Now().Add(-2 * time.Minute).Unix() },
		"does not say when you logged in": func(claims jwt.MapClaims) { delete(claims, "auth_time") },
	} {
		o.issuer.Lock()
		o.issuer.Forge = forge
		o.issuer.Unlock()
		v := o.visitor()
		address := v.begin("")
		if _, text, _ := v.get(v.answer(address, "yes")); !strings.Contains(text, want) || !strings.Contains(address, "max_age=0") {
			t.Errorf("%s leads to %q, want %q", address, text, want)
		}
	}
}

// TestUnreachableIssuer: nobody is sent to where nothing answers.
func TestUnreachableIssuer(t *testing.T) {
	o := openOffice(t)
	o.issuer.Broken = true
	v := o.visitor()
	for issuer, want := range map[string]string{o.issuer.URL: "can't reach Example", "https://pipelines.example": "Nobody can log in there", "": "Nobody can log in there"} {
		if status, text, _ := v.get(o.server.URL + "/ui/sso?" + url.Values{"issuer": {issuer}}.Encode()); status < 400 || !strings.Contains(text, want) {
			t.Errorf("%q: %d %s", issuer, status, text)
		}
	}
}
