package main

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/settings"
)

// importedHashOf hashes as Harbor does, which keeps a robot's salt when its secret changes.
func importedHashOf(secret string) string {
	key, _ := pbkdf2.Key(sha256.New, secret, []byte("salt"), 4096, 16)
	return fmt.Sprintf("pbkdf2-sha256:4096:salt:%x", key)
}

func userWithHash(name, password string) string {
	return fmt.Sprintf("users: {%s: {password-hash: %q}}\n", name, importedHashOf(password))
}

func robotWithHash(name, secret, more string) string {
	return fmt.Sprintf("robots: {%s: {secret-hash: %q, %s}}\n", name, importedHashOf(secret), more)
}

// askToken logs in at the last node.
func (s *site) askToken(status int, name, secret, scope string) string {
	s.t.Helper()
	return s.http(status, "POST", "/token", "grant_type=password&username="+name+"&password="+secret+"&scope="+scope, "Content-Type", "application/x-www-form-urlencoded")
}

// bearerOf logs in, and returns the header with the token.
func (s *site) bearerOf(name, secret string) []string {
	s.t.Helper()
	token := regexp.MustCompile(`"token":"([^"]+)"`).FindStringSubmatch(s.askToken(200, name, secret, ""))[1]
	return []string{"Authorization", "Bearer " + token}
}

func TestFirstLoginReplacesImportedHash(t *testing.T) {
	s := startSite(t, 1, withLogins)
	for i, secret := range []string{"short", oldSecret, strings.Repeat("Passw0rd", 16)} {
		user, robot := fmt.Sprint("user", i), fmt.Sprint("robot", i)
		file := userWithHash(user, secret) + robotWithHash(robot, secret, "")
		s.apply(file, "", "2 changes made", "!can't log in", "!pbkdf2")
		s.apply(file, "", "nothing to change")
		for _, name := range []string{user, robot} {
			s.askToken(401, name, secret+"x", "")
			s.http(200, "GET", "/v2/", "", s.bearerOf(name, secret)...)
			s.askToken(200, strings.ToUpper(name), secret, "")
			s.askToken(401, name, secret+"x", "")
		}
		s.apply(file, "", "nothing to change")
		s.atoll("robot list --json", metadata.SecretID(importedHashOf(secret)), "!pbkdf2")
	}
	if log := s.atoll("log --json", "!pbkdf2"); strings.Count(log, "imported hash replaced") != 6 {
		t.Errorf("want six replaced hashes in %s", log)
	}
	s.has("the dump", s.dump(), "!pbkdf2")
}

func TestChangesOfImportedHashes(t *testing.T) {
	s := startSite(t, 1, withLogins)
	s.apply(userWithHash("lea", "first"), "", "imported password")
	token := s.bearerOf("lea", "first")
	s.apply(userWithHash("lea", "second"), "", "imported password")
	s.http(401, "GET", "/v2/", "", token...)
	s.askToken(401, "lea", "first", "")
	s.askToken(200, "lea", "second", "")
	s.apply("users: {lea: {password: {file: new}}}", "", "new password")
	s.apply(userWithHash("lea", "third"), "", "nothing to change", "keep the password that was set in atoll")
	s.askToken(200, "lea", newSecret, "")

	s.apply(robotWithHash("ci", "first", ""), "", "+ secret")
	s.apply(robotWithHash("ci", "second", ""), "", "+ secret")
	token = s.bearerOf("ci", "first")
	s.apply(robotWithHash("ci", "second", ""), "--prune", "- secret")
	s.http(401, "GET", "/v2/", "", token...)
	s.askToken(401, "ci", "first", "")
	s.askToken(200, "ci", "second", "")
	s.apply(robotWithHash("ci", "second", "expires: 2001-01-01"), "", "have expired")
	s.has("the refusal", s.askToken(401, "ci", "second", ""), "the secret has expired")
	s.apply(robotWithHash("off", "third", "disabled: true"), "", "+ secret")
	s.askToken(401, "off", "third", "")
	s.askToken(401, "off", "third", "")

	s.apply(robotWithHash("ci", "first", "secret: {file: new}"), "", "both given")
	s.apply("users: {max: {password-hash: hunter2}}", "", "not a hash", "!hunter2")
}

func TestImportedHashesWithoutQuorum(t *testing.T) {
	s := startSite(t, 3, withLogins)
	s.apply(userWithHash("lea", "first")+robotWithHash("ci", oldSecret, ""), "", "2 changes made")
	s.askToken(401, "lea", "wrong", "") // The node has caught up now.
	s.Isolate(s.Members[2])
	defer s.Rejoin(s.Members[2])
	s.askToken(200, "lea", "first", "")
	s.askToken(200, "ci", oldSecret, "")
}

func TestWhoReliesOnStaleLogins(t *testing.T) {
	audit := filepath.Join(t.TempDir(), "audit")
	s := startSite(t, 3, withLogins, func(cfg *settings.Config) { cfg.Audit.File = audit + cfg.Name })
	s.apply("projects: {base: {visibility: public}}\n"+robotWithHash("ci", oldSecret, "expires: 2001-01-01"), "", "2 changes made")
	s.askToken(401, "ci", oldSecret, "repository:base/app:pull")
	s.atoll("cluster settings set auth.stale-as-anonymous true")
	s.askToken(200, "ci", oldSecret, "repository:base/app:pull")
	s.await("the note at another node", func() bool {
		status, _ := s.try("status")
		return strings.Contains(status, `reports: clients whose login fails have pulled as anonymous: "ci" from`)
	})
	records := filetest.Read(t, audit+s.Members[2].Config.Name)
	s.has("the audit log", records, "taken for anonymous to pull base/app: the secret has expired", `"login":"ci"`,
		"!"+oldSecret)
}

func TestCallsOfHarborsAPI(t *testing.T) {
	s := startSite(t, 1, withLogins)
	s.as("admin", "the password at Harbor")
	for path, advice := range map[string]string{
		"":                                  "atoll manual harbor",
		"/ping":                             "/api/v1/status",
		"/system/gc/schedule":               "'atoll cluster gc'",
		"/projects/users":                   "'atoll project'",
		"/projects/a/repositories/b%2Ftags": "'atoll repository'",
		"/projects/a/repositories/b/artifacts/v1/tags": "'atoll tag'",
	} {
		for _, method := range []string{"GET", "POST", "DELETE"} {
			s.has(path, s.http(404, method, "/api/v2.0"+path, ""), `{"errors":[{"code":"NOT_FOUND","message":`, advice)
		}
	}
}
