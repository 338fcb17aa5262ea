package main

import (
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/node/settings"
)

func TestKeysAreListed(t *testing.T) {
	file := filepath.Join(t.TempDir(), "backup.key")
	if _, err := runCommand(t, "backup", "keygen", file); err != nil {
		t.Fatal(err)
	}
	if err := os.Chtimes(file, time.Time{}, time.Now().Add(-73*time.Hour)); err != nil {
		t.Fatal(err)
	}
	s := startSite(t, 1, func(cfg *settings.Config) {
		cfg.Auth.EverybodyOperates = true
		cfg.Backup.To = t.TempDir()
		cfg.Backup.KeyFile = file
	})
	s.atoll("cluster keys rotate")
	s.atoll("cluster keys list", "backup.key-file "+file+" n1 3 days run 'atoll backup keygen", "cluster.key",
		"token 4 all", "redirect", "!node-ca")
	s.atoll("edge token --group gpu")
	s.atoll("edge group rotate gpu")
	s.atoll("cluster keys list", "edge-group gpu",
		"edge-group-retired gpu all unknown atoll edge group rotate gpu --revoke")
	s.has("the page", s.http(200, "GET", "/ui/keys", ""), file, "3 days ago", "atoll cluster keys rotate")
	s.has("the first key", s.http(200, "GET", "/api/v1/keys?limit=1", ""), `"next":"backup.key-file`, "!cluster.key")
}

func TestWeakPasswordsGetAWarning(t *testing.T) {
	s := startSite(t, 1, withLogins)
	const warning = "password is easy to guess"
	s.apply("users: {root: {groups: [admins], password: {file: old}}, bob: {password: {file: weak}}}", "", "for bob, the "+warning)
	submit := func(page string, form url.Values) string {
		return s.http(200, "POST", page, form.Encode(), "Content-Type", "application/x-www-form-urlencoded")
	}
	for _, test := range []struct{ user, password, says string }{{"ann", "password123", warning}, {"lea", "lamp otter gravel sings", "!" + warning}} {
		s.as("root", oldSecret)
		fields := `{"kind": "user", "password": "` + test.password + `"`
		s.has("a new user", s.http(200, "POST", "/api/v1/accounts", fields+`, "name": "`+test.user+`"}`, "Content-Type", "application/json"), test.says)
		s.has("a new password", s.http(200, "PATCH", "/api/v1/accounts/"+test.user, fields+"}", "Content-Type", "application/json"), test.says)

		link := s.printed[access.AccountAnswer]("user invite " + test.user).Link
		form := url.Values{"invitation": {string(link)}, "password": {test.password}, "again": {test.password}}
		s.has("an invitation", submit("/ui/invitation", form), test.says)

		s.as(test.user, test.password)
		form = url.Values{"do": {"password"}, "present": {test.password}, "password": {test.password}}
		s.has("one's own password", submit("/ui/me", form), "Password changed", test.says)
	}
}
