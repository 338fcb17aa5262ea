package nodetest

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/gatewaytest/issuertest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/slapdtest"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/settings"
)

// maxHeaderBytes is what a token or a cookie must stay below.
const maxHeaderBytes = 4 << 10

// letPush replaces the policy by one in which the subjects may push to team/app, by rule 2.
func (c *Cluster) letPush(subjects ...string) {
	c.t.Helper()
	rules, err := policy.Parse(fmt.Appendf(nil, `rules: [{repositories: ["**"], subjects: ["group:admins"], rights: [admin]},
  {repositories: [team/app], subjects: ["%s"], rights: [push]}]`, strings.Join(subjects, `", "`)))
	if err != nil {
		c.t.Fatal(err)
	}
	store := c.Members[0].running().Metadata()
	if err := store.PutPolicy(c.t.Context(), store.LocalPolicy().Revision(), rules); err != nil {
		c.t.Fatal(err)
	}
}

// fetch returns the string in one field of a JSON answer.
func (m *Member) fetch(method, path, body, authorization, field string) string {
	m.cluster.t.Helper()
	response, content, err := m.Do(method, path, strings.NewReader(body), http.Header{"Authorization": {authorization}, "Content-Type": {"application/json"}})
	var answer map[string]any
	if err != nil || response.StatusCode != http.StatusOK || json.Unmarshal(content, &answer) != nil {
		m.cluster.t.Fatalf("%s %s: %v %s", method, path, err, content)
	}
	text, _ := answer[field].(string)
	if text == "" || len(text) >= maxHeaderBytes {
		m.cluster.t.Errorf("%s %s: the %s has %d bytes", method, path, field, len(text))
	}
	return text
}

// pushToken and session return the Authorization that somebody gets for another one.
func (m *Member) pushToken(authorization string) string {
	m.cluster.t.Helper()
	return "Bearer " + m.fetch(http.MethodGet, "/token?scope=repository:team/app:pull,push", "", authorization, "token")
}

func (m *Member) session(authorization string) string {
	m.cluster.t.Helper()
	return "Bearer " + m.fetch(http.MethodPost, "/api/v1/me/sessions", `{"client": "a test"}`, authorization, "secret")
}

// wantPush starts an upload with each of the logins, and compares the answers.
func (m *Member) wantPush(status int, says string, logins map[string]string) {
	m.cluster.t.Helper()
	for name, authorization := range logins {
		response, content, err := m.Do(http.MethodPost, "/v2/team/app/blobs/uploads/", nil, http.Header{"Authorization": {authorization}})
		if err != nil {
			m.cluster.t.Fatal(err)
		}
		if response.StatusCode != status || !strings.Contains(string(content), says) {
			m.cluster.t.Errorf("%s: %d %s, want %d %q", name, response.StatusCode, content, status, says)
		}
	}
}

func (m *Member) checkUser(name string) (check access.UserCheck) {
	m.cluster.t.Helper()
	_, content, err := m.expect(http.StatusOK, http.MethodGet, "/api/v1/users/check?user="+url.QueryEscape(name), nil)
	if err != nil || json.Unmarshal(content, &check) != nil {
		m.cluster.t.Fatalf("check %s: %v %s", name, err, content)
	}
	return check
}

// wantTold fails unless a member's status has a problem or a note with the text.
func (m *Member) wantTold(text string) {
	m.cluster.t.Helper()
	status, err := m.Status()
	if err != nil {
		m.cluster.t.Fatal(err)
	}
	if told := strings.Join(slices.Concat(status.Problems, status.Notes), "\n"); !strings.Contains(told, text) {
		m.cluster.t.Errorf("the status lacks %q:\n%s", text, told)
	}
}

func withDirectory(slapd *slapdtest.Directory) func(*settings.Config) {
	return func(cfg *settings.Config) {
		cfg.Auth.Enabled = true
		cfg.Auth.LDAP = settings.LDAPConfig{
			URL: []string{"ldaps://" + slapd.TLS}, CA: slapd.CA, BindDN: slapdtest.BindDN, BindPasswordFile: slapd.PasswordFile,
			UserBase: slapdtest.UserBase, GroupBase: slapdtest.GroupBase, Prefix: "ldap:",
		}
	}
}

// TestManyGroupsOfADirectory logs in at one node and pushes at another, with more groups than OpenLDAP returns for one search.
func TestManyGroupsOfADirectory(t *testing.T) {
	t.Parallel()
	const count = 600
	slapd := slapdtest.StartWith(t, slapdtest.GroupsOfAnn(count), "")
	c := loggedIn(t, 3, withDirectory(slapd))
	n1, n2, n3 := c.Members[0], c.Members[1], c.Members[2]
	c.letPush("group:ldap:" + slapdtest.GroupName(0))
	password := basicAuth("ann", "password of ann")
	session := n1.session(password)
	code := basicAuth("anybody", strings.TrimPrefix(n2.session(session), "Bearer "))
	logins := map[string]string{"password": password, "token": n1.pushToken(password), "session": session, "code": code, "code's token": n2.pushToken(code)}
	n3.wantPush(http.StatusAccepted, "", logins)
	c.letPush("group:ldap:" + strings.ToUpper(slapdtest.GroupName(count-1)))
	n3.wantPush(http.StatusAccepted, "", logins)
	c.letPush("group:ldap:" + slapdtest.GroupName(count))
	n3.wantPush(http.StatusForbidden, "lacks the permission", logins)
	c.letPush("user:ldap:ANN", "user:ldap:bob")
	n3.wantPush(http.StatusAccepted, "", logins)

	check := n2.checkUser("Ann")
	if check.Subject != "user:ldap:ann" || check.Source != "directory" || len(check.Groups) != count+3 || check.LastLogin == nil ||
		len(check.Rules) != 1 || check.Rules[0].Rule != 2 || len(check.Warnings) > 0 {
		t.Errorf("%d groups: %.500s", len(check.Groups), fmt.Sprintf("%+v", check))
	}
	if check := n2.checkUser("user:root"); check.Source != "account" || len(check.Rules) != 1 || !strings.Contains(check.Rules[0].Rights, "operate") {
		t.Errorf("%+v", check)
	}
	if _, page, err := n2.expect(http.StatusOK, http.MethodGet, "/ui/check?subject=ldap:bob", nil); err != nil || !strings.Contains(string(page), "Member of ldap:unix.") {
		t.Errorf("%v\n%s", err, page)
	}
	n2.wantStatus(http.StatusNotFound, http.MethodGet, "/api/v1/users/check?user=carol", nil, nil)
	n2.wantStatus(http.StatusForbidden, http.MethodGet, "/api/v1/users/check?user=ann", nil, http.Header{"Authorization": {session}})

	// Without the directory, the last login still tells, also how a name is spelt: the directory has Bob.
	bob := map[string]string{"token": n1.pushToken(basicAuth("bob", "password of Bob"))}
	n3.wantPush(http.StatusAccepted, "", bob)
	slapd.Stop()
	if check := n2.checkUser("ldap:ann"); check.Source != "last login" || len(check.Groups) != count+3 || len(check.Warnings) != 1 {
		t.Errorf("%s has %d groups, with warnings %q", check.Source, len(check.Groups), check.Warnings)
	}
	n2.wantStatus(http.StatusOK, http.MethodDelete, "/api/v1/logins?user=ldap:bob", nil, nil)
	n3.wantPush(http.StatusUnauthorized, "revoked", bob)
}

func TestMistakeInTheDirectorysSettings(t *testing.T) {
	t.Parallel()
	m := loggedIn(t, 1, withDirectory(slapdtest.Start(t)), func(cfg *settings.Config) { cfg.Auth.LDAP.UserAttribute = "mail" }).Members[0]
	m.wantPush(http.StatusInternalServerError, "settings for its LDAP directory have a mistake", map[string]string{"ann": basicAuth("ann", "password of ann")})
	m.wantTold("because of a mistake in the settings: look for people below " + slapdtest.UserBase + ": nobody matches (mail=*)")
}

// logInAt logs in at an issuer as a browser does, and returns the Authorization for the session.
func (m *Member) logInAt(issuer *issuertest.Issuer, told, asked map[string]any) string {
	t := m.cluster.t
	t.Helper()
	issuer.Lock()
	issuer.Callback, issuer.Told, issuer.Asked = m.URL()+"/ui/callback", told, asked
	issuer.Unlock()
	jar, _ := cookiejar.New(nil) // It never fails.
	client := &http.Client{Jar: jar, Transport: &http.Transport{DisableKeepAlives: true}}
	question, err := client.Get(m.URL() + "/ui/sso?issuer=" + url.QueryEscape(issuer.URL))
	if err != nil {
		t.Fatal(err)
	}
	question.Body.Close()
	back, err := client.PostForm(issuer.URL+"/authorize", url.Values{"query": {question.Request.URL.RawQuery}, "do": {"yes"}})
	if err != nil {
		t.Fatal(err)
	}
	defer back.Body.Close()
	for _, cookie := range jar.Cookies(back.Request.URL) {
		if metadata.IsSessionSecret(cookie.Value) && len(cookie.String()) < maxHeaderBytes {
			return "Bearer " + cookie.Value
		}
	}
	page, err := io.ReadAll(back.Body)
	t.Fatalf("no session: %s %v\n%s", back.Status, err, page)
	return ""
}

func TestManyGroupsOfAnIssuer(t *testing.T) {
	t.Parallel()
	issuer, secret := issuertest.Start(t), filepath.Join(t.TempDir(), "secret")
	filetest.Write(t, secret, issuertest.ClientSecret)
	c := loggedIn(t, 1, func(cfg *settings.Config) {
		cfg.Auth.Issuers = []settings.IssuerConfig{{
			Issuer: issuer.URL, ClientID: issuertest.ClientID, ClientSecretFile: secret, UsernameClaim: "name", GroupsClaim: "realm_access.roles", Prefix: "sso:",
		}}
	})
	m := c.Members[0]
	var groups []string
	for i := range 2000 {
		groups = append(groups, slapdtest.GroupName(i))
	}
	c.letPush("group:sso:" + groups[0])

	bob := m.logInAt(issuer, map[string]any{"name": "bob", "groups": groups[:1]}, nil)
	m.wantPush(http.StatusForbidden, `has no claim \"realm_access.roles\"`, map[string]string{"session": bob, "token": m.pushToken(bob)})
	m.wantTold(`a token has no claim "realm_access.roles"`)
	if check := m.checkUser("bob"); check.Subject != "user:sso:bob" || len(check.Warnings) != 1 || len(check.Rules) > 0 {
		t.Errorf("%+v", check)
	}

	// The ID token has one part of the object, and the issuer tells the other when it is asked.
	ann := m.logInAt(issuer, map[string]any{"name": "ann", "realm_access": map[string]any{}}, map[string]any{"realm_access": map[string]any{"roles": groups}})
	logins := map[string]string{"session": ann, "token": m.pushToken(ann), "code": m.session(ann)}
	m.wantPush(http.StatusAccepted, "", logins)
	c.letPush("group:sso:" + groups[1999])
	m.wantPush(http.StatusAccepted, "", logins)
	if check := m.checkUser("sso:ann"); check.Source != "last login" || len(check.Groups) != len(groups) || len(check.Rules) != 1 {
		t.Errorf("%s has %d groups, and rules %+v", check.Source, len(check.Groups), check.Rules)
	}
	c.letPush("group:sso:" + strings.ToUpper(groups[0]))
	m.wantPush(http.StatusForbidden, "lacks the permission", logins)
}
