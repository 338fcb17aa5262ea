// Package issuertest runs an OpenID Connect issuer for tests: people log in there with a browser, by the authorization code flow with
// PKCE.
package issuertest

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"html/template"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/oauth2"

	"github.com/atollregistry/atoll/consensus/util/certtest"
)

// ClientID and ClientSecret are those of the one client. They need escapes in an Authorization header.
const (
	ClientID     = "atoll registry"
	ClientSecret = "secret: of %atoll"
)

// Issuer is an issuer. Its fields may change between requests, under Lock.
type Issuer struct {
	sync.Mutex
	// URL names it in tokens.
	URL string
	// Callback is the registered redirect address.
	Callback string
	// Told are further claims of whoever logs in, in ID tokens; Asked are those that it tells only when asked.
	Told, Asked map[string]any
	// Forge, if not nil, changes the claims of an ID token.
	Forge func(claims jwt.MapClaims)
	// Broken has the issuer fail at requests that have no browser behind them.
	Broken bool
	// UserInfoStatus, if not 0, is the status with which it refuses to tell more. The answer then quotes the access token.
	UserInfoStatus int

	key   *rsa.PrivateKey
	codes map[string]request
}

// request is what an authorization request asks for.
type request struct{ nonce, challenge, callback string }

var page = template.Must(template.New("").Parse(`<!doctype html><title>Issuer</title><h1>Issuer</h1>
{{if .Fault}}<p>{{.Fault}}</p>{{else}}<form method="post"><input type="hidden" name="query" value="{{.Query}}"><button name="do" value="yes">Yes, it's me</button> <button name="do" value="no">No</button></form>{{end}}`))

// Start starts an issuer, which ends with the test.
func Start(t *testing.T) *Issuer {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	i := &Issuer{key: key, codes: make(map[string]request), Told: map[string]any{}, Asked: map[string]any{}}
	public := jose.JSONWebKey{Key: &key.PublicKey, KeyID: "1", Algorithm: "RS256", Use: "sig"}
	// Many issuers publish one.
	public.Certificates = []*x509.Certificate{certtest.IssueFor(key, &x509.Certificate{}, nil).Leaf}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /.well-known/openid-configuration", i.answer(func(*http.Request) (int, any) {
		return http.StatusOK, map[string]any{
			"issuer": i.URL, "jwks_uri": i.URL + "/keys", "authorization_endpoint": i.URL + "/authorize", "token_endpoint": i.URL + "/token",
			"end_session_endpoint": i.URL + "/logout",
			"userinfo_endpoint":    i.URL + "/userinfo", "token_endpoint_auth_methods_supported": []string{"client_secret_basic"},
		}
	}))
	mux.HandleFunc("GET /keys", i.answer(func(*http.Request) (int, any) {
		return http.StatusOK, jose.JSONWebKeySet{Keys: []jose.JSONWebKey{public}}
	}))
	mux.HandleFunc("GET /authorize", i.ask)
	mux.HandleFunc("POST /authorize", i.sendBack)
	mux.HandleFunc("GET /logout", i.logOut)
	mux.HandleFunc("POST /token", i.answer(i.redeem))
	mux.HandleFunc("GET /userinfo", i.answer(func(r *http.Request) (int, any) {
		if r.Header.Get("Authorization") != "Bearer access" {
			return http.StatusUnauthorized, nil
		}
		if i.UserInfoStatus != 0 {
			return i.UserInfoStatus, r.Header.Get("Authorization")
		}
		told := map[string]any{"sub": "1"}
		maps.Copy(told, i.Asked)
		return http.StatusOK, told
	}))
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	t.Cleanup(http.DefaultTransport.(*http.Transport).CloseIdleConnections)
	i.URL = server.URL
	return i
}

// answer serves JSON.
func (i *Issuer) answer(answer func(r *http.Request) (status int, body any)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		i.Lock()
		defer i.Unlock()
		status, body := answer(r)
		if i.Broken {
			status, body = http.StatusInternalServerError, nil
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(body)
	}
}

// ask asks a person whether they want to log in.
func (i *Issuer) ask(w http.ResponseWriter, r *http.Request) {
	i.Lock()
	defer i.Unlock()
	asked := r.URL.Query()
	shown := struct{ Fault, Query string }{Query: r.URL.RawQuery}
	if asked.Get("client_id") != ClientID || asked.Get("redirect_uri") != i.Callback {
		shown.Fault = "Invalid parameter: redirect_uri"
		w.WriteHeader(http.StatusBadRequest)
	}
	_ = page.Execute(w, shown)
}

// logOut requires an ID token of its own, as some issuers do.
func (i *Issuer) logOut(w http.ResponseWriter, r *http.Request) {
	asked := r.URL.Query()
	ownKey := func(*jwt.Token) (any, error) { return &i.key.PublicKey, nil }
	if _, err := jwt.Parse(asked.Get("id_token_hint"), ownKey, jwt.WithAudience(asked.Get("client_id"))); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	_ = page.Execute(w, struct{ Fault string }{"Logged out, with the way back to " + asked.Get("post_logout_redirect_uri")})
}

// sendBack sends them back, with a code if they do.
func (i *Issuer) sendBack(w http.ResponseWriter, r *http.Request) {
	i.Lock()
	defer i.Unlock()
	asked, err := url.ParseQuery(r.PostFormValue("query"))
	answer := url.Values{"state": {asked.Get("state")}, "iss": {i.URL}}
	known := strings.Contains(" "+asked.Get("scope")+" ", " openid ") && asked.Get("response_type") == "code" && asked.Get("code_challenge_method") == "S256"
	switch {
	case err != nil || !known:
		answer.Set("error", "invalid_request")
	case r.PostFormValue("do") != "yes":
		answer.Set("error", "access_denied")
		answer.Set("error_description", "<b>they said no</b>")
	default:
		code := rand.Text()
		i.codes[code] = request{asked.Get("nonce"), asked.Get("code_challenge"), asked.Get("redirect_uri")}
		answer.Set("code", code)
	}
	http.Redirect(w, r, i.Callback+"?"+answer.Encode(), http.StatusSeeOther)
}

// redeem exchanges a code, once, for who has logged in.
func (i *Issuer) redeem(r *http.Request) (int, any) {
	id, secret, _ := r.BasicAuth()
	if id != url.QueryEscape(ClientID) || secret != url.QueryEscape(ClientSecret) {
		return http.StatusUnauthorized, map[string]string{"error": "invalid_client"}
	}
	code := r.PostFormValue("code")
	asked, found := i.codes[code]
	delete(i.codes, code)
	if !found || oauth2.S256ChallengeFromVerifier(r.PostFormValue("code_verifier")) != asked.challenge || r.PostFormValue("redirect_uri") != asked.callback {
		return http.StatusBadRequest, map[string]string{"error": "invalid_grant", "error_description": "the code is not valid"}
	}
	now := time.Now()
	claims := jwt.MapClaims{"iss": i.URL, "aud": ClientID, "azp": ClientID, "sub": "1", "nonce": asked.nonce, "iat": now.Unix(), "exp": now.Add(5 * time.Minute).Unix()}
	claims["auth_time"] = now.Unix()
	maps.Copy(claims, i.Told)
	if i.Forge != nil {
		i.Forge(claims)
	}
	return http.StatusOK, map[string]any{"access_token": "access", "token_type": "Bearer", "expires_in": 300, "id_token": i.Sign(claims)}
}

// Sign returns a token with these claims.
func (i *Issuer) Sign(claims jwt.MapClaims) string {
	token := jwt.NewWithClaims(jwt.SigningMethodRS256, claims)
	token.Header["kid"] = "1"
	signed, err := token.SignedString(i.key)
	if err != nil {
		panic(err) // unreachable: the key fits
	}
	return signed
}
