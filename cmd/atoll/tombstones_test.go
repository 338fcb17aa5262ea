package main

import (
	"net/http"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/node/settings"
)

func TestFilesBringBackNothingThatWasTakenAway(t *testing.T) {
	s := startSite(t, 1, enableLogins)
	const files = `
policy:
  rules: [{repositories: ["**"], subjects: ["user:sam", "group:admins"], rights: [admin]}]
projects: {pay: {members: {user:sam: owner}}}
users: {sam: {}, lea: {password: {file: new}}}
robots: {ci: {secret: {file: old}}}
`
	logsIn := func(status int, name string, secret access.Secret) {
		t.Helper()
		s.http(status, "GET", "/v2/", "", "Authorization", basicLogin(name, secret))
	}
	s.apply(files, "")
	logsIn(200, "ci", oldSecret)
	logsIn(200, "lea", newSecret)
	s.atoll("robot rotate ci --keep 0")
	s.atoll("user passwd lea")
	s.atoll("user remove sam --force")
	s.atoll("policy show", "!sam")

	s.apply(files, "--prune", "user lea, robot ci were replaced or revoked", "removed, and stay so: user:sam")
	logsIn(401, "ci", oldSecret)
	logsIn(401, "lea", newSecret)
	s.has("the dump", s.dump(), "!sam")
	s.atoll("cluster tombstone list", "account user:sam", "secret robot:ci", "password user:lea")

	s.refused("cluster tombstone lift robot:ci", "--kind secret")
	s.atoll("cluster tombstone lift robot:ci --kind secret", "lifted 1 tombstone")
	s.atoll("cluster tombstone lift user:Sam")
	s.apply(files, "")
	logsIn(200, "ci", oldSecret)
	s.atoll("project member list pay", "user:sam")

	s.atoll("robot disable ci")
	s.apply(files, "--prune", "stay disabled: ci")
	logsIn(401, "ci", oldSecret)
}

func TestNewcomerInheritsNothingFromANamesake(t *testing.T) {
	s, _, _ := startWithPrivateImage(t)
	rule := `rules: [{repositories: ["pay/**"], subjects: ["user:sam", "user:tom"], rights: [push]}]`
	sam := s.addUser("sam")
	s.addUser("tom")
	s.policy(rule)
	s.http(200, "GET", "/v2/pay/app/manifests/1", "", "Authorization", sam)
	s.atoll("user remove sam", "no longer name user:sam")
	s.apply("users: {lea: {}}", "--prune", "user tom")
	for _, name := range []string{"sam", "tom"} {
		s.http(403, "GET", "/v2/pay/app/manifests/1", "", "Authorization", s.addUser(name))
	}
}

func TestFilesGiveANamesakeOnlyWhatThePolicyGivesIt(t *testing.T) {
	s, _, _ := startWithPrivateImage(t)
	const own = `{repositories: ["docs/**"], subjects: ["user:ann"], rights: [pull]}`
	const both = `{repositories: ["pay/**"], subjects: ["user:ann"], rights: [admin]}, ` + own
	s.addUser("ann")
	s.atoll("user remove ann")
	namesake := s.addUser("ann")
	s.policy("rules: [" + own + "]")
	s.apply("policy: {rules: ["+both+"]}", "", "removed, and stay so: user:ann")
	s.http(403, "GET", "/v2/pay/app/manifests/1", "", "Authorization", namesake)
	s.atoll("policy show", "docs/**")
}

func TestOldFilesUndoNoRevocation(t *testing.T) {
	s := startSite(t, 1, enableLogins)
	refuses := func(name string, secret access.Secret) {
		t.Helper()
		s.http(401, "GET", "/v2/", "", "Authorization", basicLogin(name, secret))
	}
	const old = "{users: {ann: {groups: [admins]}, lea: {password: {file: old}}}, robots: {ci: {secret: {file: old}}}}"
	s.apply(old, "")
	s.apply("{users: {lea: {password: {file: new}}}, robots: {ci: {secret: {file: new}}}}", "--prune --force")
	s.addUser("ann")
	s.apply(old, "", "user lea, robot ci were replaced or revoked", "removed, and stay so: user:ann")
	refuses("ci", oldSecret)
	refuses("lea", oldSecret)
	s.atoll("user list", "ann", "!admins")

	byHand := s.atoll("user add kim")
	folder := folderOf(t, "third", newSecret+"3", "kims", byHand)
	moved := "robots: {ci: {secret: {file: " + folder + "/third}}, next: {secret: {file: new}}}"
	s.apply(moved, "--prune --force", "take this secret from ci")

	withPassword := "users: {kim: {password: {file: " + folder + "/kims}}}"
	s.apply(withPassword, "")
	s.atoll("user passwd kim")
	s.apply(withPassword, "", "user kim were replaced or revoked")
	refuses("kim", access.Secret(byHand))
}

func TestCopiesBringBackNoImageThatWasDeletedForGood(t *testing.T) {
	s := startSite(t, 1, func(cfg *settings.Config) { cfg.Auth.EverybodyOperates = true })
	source := registrytest.New(t, registrytest.Options{})
	leak := offer(source, "app", "1", `{"has":"a secret"}`)
	s.atoll("image import --prefix imported/ " + source.URL)
	s.atoll("mirror add in --prefix mirrored/ --repositories app --from " + source.URL)
	s.atoll("mirror run in")
	s.atoll("upstream add cached " + source.URL)
	s.serves("cached/app", "1", leak)
	s.atoll("delete **@" + leak + " --forever --yes")

	next := offer(source, "app", "2", "{}")
	s.atoll("image import --prefix imported/ "+source.URL, "excluded app:1", "deleted for good")
	s.atoll("mirror run in")
	for _, repository := range []string{"imported/app", "mirrored/app", "cached/app"} {
		s.serves(repository, "2", next)
		s.http(404, "GET", "/v2/"+repository+"/manifests/1", "")
		s.http(404, "GET", "/v2/"+repository+"/manifests/"+leak, "")
	}
	s.has("the page", s.http(200, "GET", "/ui/tombstones?name=mirrored/**", ""), leak, "!imported/app")
	s.has("the metrics", s.metrics(), "atoll_tombstones 3")

	s.atoll("cluster tombstone lift mirrored/app@" + leak)
	s.atoll("mirror run in")
	s.serves("mirrored/app", "1", leak)
}

func TestNameNeverChangesHandsByItself(t *testing.T) {
	s, hub := startSite(t, 1), registrytest.New(t, registrytest.Options{})
	official := offer(hub, "library/alpine", "3", `{"by":"the hub"}`)
	early := s.push("library/alpine", "3")
	s.has("the warning", s.warnings("upstream add docker.io "+hub.URL), "atoll project add library")
	s.serves("library/alpine", "3", early)
	s.serves("library/alpine", "3?ns=docker.io", official)

	offer(hub, "library/nginx", "1", "{}")
	s.has("a push", s.http(http.StatusForbidden, "POST", "/v2/nginx/blobs/uploads/", ""), "belongs to upstream docker.io")
	s.atoll("why nginx:1", "upstream docker.io answers for it")

	own := s.push("team/app", "1")
	strangers := offer(hub, "team/app", "1", `{"by":"a stranger"}`)
	s.serves("team/app", "1", own)
	s.atoll("why team/app:1", "by its first push")
	s.atoll("repository delete team/app --forever")
	s.http(404, "GET", "/v2/team/app/manifests/1", "")
	s.atoll("cluster tombstone lift team/app")
	s.serves("team/app", "1", strangers)
}

func TestNodeThatStartsAloneServesNoClient(t *testing.T) {
	s := startSite(t, 3, enableLogins)
	leaked := basicLogin("ci", access.Secret(s.atoll("robot add ci --pull **")))
	away := s.Members[2]
	s.http(200, "GET", "/v2/", "", "Authorization", leaked)
	s.has("a revocation that all confirm", s.warnings("robot rotate ci --keep 1h"), "!not confirmed")
	away.Stop()
	s.has("the revocation", s.warnings("robot rotate ci --keep 0"), "nodes have not confirmed this (n3)")
	s.atoll("project add pay --visibility internal")
	s.has("a project that becomes private", s.warnings("project change pay --visibility private"), "not confirmed this (n3)")
	s.apply("users: {lea: {}}", "", "not confirmed this (n3)")
	s.Isolate(away)
	away.Start()
	s.await("an answer", func() bool {
		_, _, err := away.Do("GET", "/", nil, nil)
		return err == nil
	})
	s.http(503, "GET", "/v2/", "", "Authorization", leaked)
	s.Rejoin(away)
	away.WaitReady()
	s.http(401, "GET", "/v2/", "", "Authorization", leaked)
}
