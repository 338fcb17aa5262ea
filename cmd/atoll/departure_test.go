package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/node/settings"
)

// callAs sends JSON to the API with a login.
func (s *site) callAs(login string, status int, method, path, body string) string {
	s.t.Helper()
	return s.http(status, method, "/api/v1"+path, body, "Content-Type", "application/json", "Authorization", login)
}

// addRobotAs has somebody add a robot that administers a pattern, and returns the robot's login.
func (s *site) addRobotAs(login, name, pattern string) string {
	s.t.Helper()
	said := s.callAs(login, http.StatusOK, "POST", "/accounts", fmt.Sprintf(`{"name": %q, "kind": "robot", "rules": [{"repositories": [%q], "rights": ["admin"]}]}`, name, pattern))
	var answer access.AccountAnswer
	if err := json.Unmarshal([]byte(said[strings.Index(said, `{"account"`):]), &answer); err != nil {
		s.t.Fatal(err)
	}
	return basicLogin(name, answer.Secret)
}

// startTeams returns a site with the users lea and bob, and Ann from a password file, who own projects. It also returns their logins.
func startTeams(t *testing.T) (*site, map[string]string) {
	users := filepath.Join(t.TempDir(), "users")
	hash, err := bcrypt.GenerateFromPassword([]byte("of ann"), bcrypt.MinCost)
	if err == nil {
		err = os.WriteFile(users, fmt.Appendf(nil, "Ann:%s\n", hash), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	s := startSite(t, 1, enableLogins, func(cfg *settings.Config) { cfg.Auth.Htpasswd = users })
	logins := map[string]string{"ann": basicLogin("Ann", "of ann")}
	for _, user := range []string{"lea --group leads", "bob", "root --group admins"} {
		answer := s.printed[access.AccountAnswer]("user add " + user)
		logins[answer.Account.Name] = basicLogin(answer.Account.Name, answer.Secret)
	}
	for _, line := range []string{
		"project add pay --owner user:lea", "project add shop --owner user:bob", "project member add shop user:lea --role owner",
		"project add docs --owner group:leads", "project add lab --owner user:ann", "robot add backup",
	} {
		s.atoll(line)
	}
	return s, logins
}

func TestSomebodyLeaves(t *testing.T) {
	s, logins := startTeams(t)
	endpoint := httptest.NewServer(http.NotFoundHandler())
	defer endpoint.Close()
	admin := s.addRobotAs(logins["lea"], "pay+admin", "pay/**")
	middle := s.addRobotAs(admin, "pay+middle", "pay/**")
	leaf := s.addRobotAs(middle, "pay+leaf", "pay/**")
	ofBob := s.addRobotAs(logins["bob"], "shop+ci", "shop/**")
	s.addRobotAs(logins["lea"], "shop+clean", "shop/**")
	s.callAs(logins["bob"], 200, "PATCH", "/accounts/shop+clean", `{"kind": "robot", "rotate": {"keep": 0}}`)
	s.atoll("robot list", "DESCRIPTION CREATED BY LAST USED", "admin in pay/** - robot:pay+middle never", "- user:lea 20", "- operator never")

	// An owner learns only of the own team, and of no robot that is not theirs.
	s.atoll("project member add shop robot:pay+middle --role reader")
	const removal = `{"kind": "robot", "name": "pay+middle", "action": "remove"}`
	s.has("bob's removal", s.callAs(logins["bob"], 409, "POST", "/departures", removal), "there is no robot", "!leaf")
	s.has("lea's removal", s.callAs(logins["lea"], 200, "POST", "/departures", removal), `"name":"pay+leaf"`, `"removed":true`, "!pay+admin", "!backup")
	s.atoll("project member list shop", "!middle")

	s.atoll("user groups lea --add admins")
	s.callAs(logins["lea"], 200, "POST", "/webhooks", `{"name": "chat", "url": "`+endpoint.URL+`", "repositories": ["none/**"]}`)
	s.atoll("user remove lea --dry-run --disable-robots", "would be removed", "pay+admin would be disabled", "pay+leaf would be disabled", "robot:pay+middle",
		"chat paused user:lea", "pay user:lea owner would be removed", "docs group:leads owner stays", "left without an owner: docs, pay;",
		"!shop+", "!backup", "!unknown")
	page := func(status int, method, path, form string) string {
		return s.http(status, method, "/ui/"+path, form, "Content-Type", "application/x-www-form-urlencoded", "Authorization", logins["root"])
	}
	s.has("the confirmation", page(200, "POST", "accounts", "name=lea&do=remove&ask=true"), "pay&#43;leaf", "chat", "left without an owner", "of 1 robot made there", "Also disable")
	s.callAs(logins["lea"], 200, "GET", "/me", "")

	s.atoll("user disable lea", "is disabled", "pay+admin enabled", "--disable-robots", "pay user:lea owner stays")
	s.atoll("user remove lea", "was removed", "pay+leaf enabled", "shop user:lea owner removed")
	s.callAs(leaf, 200, "GET", "/me", "")
	s.atoll("user remove lea --disable-robots", "no user lea any more", "pay+admin now disabled", "pay+leaf now disabled")
	s.atoll("user remove lea --disable-robots", "pay+leaf disabled", "!now")
	s.callAs(leaf, 401, "GET", "/me", "")
	s.callAs(admin, 401, "GET", "/me", "")
	s.callAs(ofBob, 200, "GET", "/me", "")
	s.refused("user remove lae --disable-robots", `there is no user "lae"`)
	s.atoll("user add lea")
	s.atoll("project member list pay", "!lea")

	// Somebody without an account spells the name as the password file does.
	ofAnn := s.addRobotAs(logins["ann"], "lab+ci", "lab/**")
	s.atoll("user logout ann", "ended all logins", "lab+ci enabled", "lab user:ann owner stays", "left without an owner: lab")
	s.has("the page", page(200, "POST", "departure", "kind=user&name=Ann&do=logout&robots=true"), "have ended", "disabled", "!Disable the listed")
	s.callAs(ofAnn, 401, "GET", "/me", "")
	s.atoll("user remove ann --dry-run", "would be removed", "lab user:ann owner")
	s.atoll("user remove ann", "was removed", "lab user:ann owner removed")
	s.atoll("project member list lab", "!user:ann")
	s.atoll("cluster tombstone list", "account user:ann")
	s.atoll("user check Ann", "tombstone lift user:ann")

	// The robots of a removed project leave other projects, too.
	s.atoll("project member add shop robot:lab+ci --role developer")
	s.atoll("project remove lab")
	s.atoll("project member list shop", "!lab+ci")
}

func TestInvitations(t *testing.T) {
	audit := filepath.Join(t.TempDir(), "audit")
	s := startSite(t, 3, enableLogins, func(cfg *settings.Config) { cfg.Audit.File = audit + cfg.Name })
	accept := func(status int, link, password string) string {
		t.Helper()
		return s.http(status, "POST", "/api/v1/invitations/accept", fmt.Sprintf(`{"invitation": %q, "password": %q}`, link, password), "Content-Type", "application/json")
	}
	first := s.atoll("user add Jürgen --invite", s.Members[0].URL()+"/ui/invitation#atolli_")
	s.atoll("user list", "jürgen invited")
	s.callAs(basicLogin("jürgen", ""), 401, "GET", "/me", "")
	s.http(200, "GET", first, "")
	accept(400, first[:len(first)-20], "long enough")
	form := url.Values{"do": {"accept"}, "invitation": {first}, "password": {"short"}, "again": {"shorter"}}
	s.has("the page", s.submit(400, "invitation", form.Encode()), "passwords differ", first)
	accept(409, first, "short")

	// Each node gets the same link at once, and one password is set.
	var racing sync.WaitGroup
	statuses := make([]int, len(s.Members))
	for i, m := range s.Members {
		racing.Go(func() {
			body := fmt.Sprintf(`{"invitation": %q, "password": "password %d"}`, first, i)
			if response, _, err := m.Do("POST", "/api/v1/invitations/accept", strings.NewReader(body), http.Header{"Content-Type": {"application/json"}}); err == nil {
				statuses[i] = response.StatusCode
			}
		})
	}
	racing.Wait()
	if got := fmt.Sprint(statuses); strings.Count(got, "200") != 1 || strings.Count(got, "404") != 2 {
		t.Fatalf("the nodes answer %s", got)
	}
	old := basicLogin("jürgen", access.Secret(fmt.Sprint("password ", slices.Index(statuses, 200))))
	s.atoll("user list", "jürgen enabled")
	s.atoll("log", "+ invitation until", "- invitation until", "new password")

	expired := s.atoll("user invite jürgen --ttl 1ns")
	accept(410, expired, "long enough")
	revoked := s.atoll("user invite jürgen")
	s.atoll("user invite jürgen --revoke", "no longer invited")
	accept(404, revoked, "long enough")
	disabled := s.atoll("user invite jürgen")
	s.atoll("user disable jürgen")
	s.refused("user invite jürgen", "is disabled")
	s.atoll("user enable jürgen")
	accept(404, disabled, "long enough")
	s.refused("user invite jürgen --ttl 31d", "at most 30 days")
	s.refused("user add eve --ttl 1d", "add --invite")

	again := s.atoll("user invite jürgen")
	s.callAs(old, 200, "GET", "/me", "")
	form = url.Values{"invitation": {again}, "password": {"new password"}, "again": {"new password"}}
	s.has("the page", s.submit(200, "invitation", form.Encode()), "Your password is set", "jürgen", "!atolli_")
	s.callAs(old, 401, "GET", "/me", "")
	s.callAs(basicLogin("jürgen", "new password"), 200, "GET", "/me", "")

	s.await("a used link is throttled", func() bool {
		response, _, err := s.Members[2].Do("POST", "/ui/invitation", strings.NewReader(form.Encode()), http.Header{"Content-Type": {"application/x-www-form-urlencoded"}})
		return err == nil && response.StatusCode == http.StatusTooManyRequests
	})
	written, err := os.ReadFile(audit + s.Members[2].Config.Name)
	s.has("the audit log", fmt.Sprint(string(written), err), `"method":"invitation"`, "!atolli_", "!(secret)", "!new password")
}
