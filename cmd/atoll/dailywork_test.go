package main

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/node/settings"
)

func TestOneRuleAtATime(t *testing.T) {
	s := startSite(t, 1)
	s.atoll("project add shop")
	s.policy("# ours\nrules: []\n")
	s.addRelease()
	for _, team := range []struct{ name, set, text string }{{"shop", "project shop", "project rules shop"}, {"lab", "the policy", "policy show"}} {
		all := team.name + "/**"
		for _, tag := range []string{"v1", "a", "b"} {
			s.push(team.name+"/web", tag)
		}
		s.atoll("immutable add "+all+" --tags v*", "added to "+team.set, team.name+"/web: 1 of 3 tags: v1")
		s.atoll("immutable add "+all+" --tags v*", "has this rule already")
		s.atoll("retention add "+all+" --keep-newest 1 --dry-run", "would be added", team.name+"/web: 1 of 3 tags: a")
		s.atoll("retention list", "!"+all)
		s.atoll("retention add " + all + " --keep-newest 1")
		s.atoll("retention add " + all + " --keep-pushed-within 14d")
		s.atoll("gate add "+all+" --signed-by release --mode report", "of 3 images, 0 pass")
		s.http(http.StatusOK, http.MethodGet, "/v2/"+team.name+"/web/manifests/a", "")
		s.refused("gate add "+all+" --signed-by release", "--stop-images")
		s.atoll("gate add " + all + " --signed-by release --stop-images")
		s.http(http.StatusForbidden, http.MethodGet, "/v2/"+team.name+"/web/manifests/a", "")
		s.atoll(team.text, "v*", "newest: 1", "14d", "enforce", "!report")

		s.refused("retention remove "+all, "choose one with --number")
		s.atoll("retention remove "+all+" --number 2 --dry-run", team.name+"/web: 1 of 3 tags: a; 1 tag in use")
		s.atoll("retention remove "+all+" --number 1", "removed from "+team.set, "no tag or image that exists today is deleted")
		s.has("the removal of a gate", s.warnings("gate remove "+all), "drops or changes a rule that protects images")
		s.refused("gate remove "+all, "nothing was removed")
		s.atoll(team.text, "v*", "!newest", "14d", "!release")
	}
	s.atoll("policy show", "# ours")
	s.atoll("immutable list", "the policy 1 tags v* are immutable in lab/**", "project shop 1 tags v* are immutable in shop/**")
	s.atoll("immutable add shop --tags stable --cluster", "added to the policy: tags stable are immutable in shop/**")
	s.atoll("immutable remove shop", "removed from project shop")
	s.refused("immutable remove shop", "need --cluster")
	s.refused("immutable add shpo --tags v*", "there is no project or repository shpo")
	s.atoll("immutable add shop --tags regex:v[0-9]{1,3}", "regex:v[0-9]{1,3}")
	ban := s.printed[struct{ ID string }]("gate ban shop/web:a --reason leak")
	s.atoll("gate rm "+ban.ID, "ended "+ban.ID)
	s.refused("gate add shop --signed-by nobody", "there is no signer nobody")
	s.refused("retention add shop --keep-newest 0", "say what the rule keeps")
	s.refused("immutable add shop/web:v1 --tags v*", "without its tag")
}

func TestOwnersChangeTheirRules(t *testing.T) {
	s, logins := startTeams(t)
	asBob := " --server " + s.behind(func(_ http.ResponseWriter, r *http.Request) bool {
		r.Header.Set("Authorization", logins["bob"])
		return false
	})
	for line, says := range map[string]string{
		"immutable add shop --tags v*": "added to project shop", "retention list": "no rules", "immutable add pay --tags v*": "in no project of yours",
	} {
		out, err := runCommand(t, strings.Fields(line+asBob)...)
		s.has(line, fmt.Sprint(out, err), says)
	}
	change := "do=immutable-add&tags=stable&replaces=1&revision=" + fmt.Sprint(s.printed[struct{ Revision int }]("project show shop").Revision)
	s.http(http.StatusOK, http.MethodPost, "/ui/project?name=shop", change, "Content-Type", "application/x-www-form-urlencoded", "Authorization", logins["bob"])
	s.atoll("immutable list", "tags stable are immutable", "!v*")
}

func TestWhy(t *testing.T) {
	s, logins := startTeams(t)
	robot := s.printed[access.AccountAnswer]("robot add shop+ci --push shop/**")
	s.as("shop+ci", string(robot.Secret))
	digest := s.push("shop/web", "v1")
	const pull, push = "why shop/web:v1 --account shop+ci", "why shop/web:v2 --push --account shop+ci"
	s.atoll(pull, "robot:shop+ci can pull shop/web:v1")
	s.atoll(push, "robot:shop+ci can push shop/web:v2")
	s.wantTags("shop/web", "v1")
	s.refused("why shop/web:v2 --account shop+ci", "manifest unknown")
	s.refused("why pay/app --account shop+ci", "lacks the permission to pull in pay/app")
	s.refused("why shop/web:v1 --account anonymous", "anonymous can't pull")
	s.refused("why shop/web:v1 --account shop+cd", "there is no robot")

	s.addRelease()
	for _, obstacle := range []struct{ set, question, says, lift string }{
		{"robot disable shop+ci", pull, "the account is disabled", "robot enable shop+ci"},
		{"cluster freeze --reason audit", push, "frozen", "cluster unfreeze"},
		{"project change shop --quota-tags 1", push, "quota exceeded", "project change shop --quota-tags 0"},
		{"immutable add shop --tags v*", pull + " --push", "tag v1 is immutable", "immutable remove shop"},
		{"gate add shop --signed-by release --stop-images", "why shop/web:v1 --account bob", "not signed by release", "gate remove shop"},
	} {
		s.atoll(obstacle.set)
		s.refused(obstacle.question, obstacle.says)
		s.atoll(obstacle.lift)
		s.atoll(obstacle.question)
	}
	s.atoll("gate add shop --signed-by release --stop-images")
	s.atoll(pull, "exempt (first pusher)")
	s.atoll("gate report", "!READ WHILE REFUSED")
	s.atoll("gate ban shop/web@" + digest + " --reason leak")
	s.refused(pull, "is banned")

	ask := func(login string, status int, image, account string) string {
		answer := s.callAs(login, status, http.MethodPost, "/why", `{"image": "`+image+`", "account": "`+account+`"}`)
		return answer[strings.LastIndex(answer, "]{"):]
	}
	s.addRobotAs(logins["root"], "admins", "lab/**")
	ask(logins["ann"], http.StatusForbidden, "shop/web:v1", "group:admins")
	s.has("an owner's question", ask(logins["bob"], http.StatusOK, "shop/web:v1", "shop+ci"), "is banned")
	if there, absent := ask(logins["ann"], http.StatusOK, "shop/web:v1", ""), ask(logins["ann"], http.StatusOK, "shop/web:v9", ""); there != strings.ReplaceAll(absent, "v9", "v1") {
		t.Errorf("a stranger learns which image exists: %s, and %s", there, absent)
	}
	if known, unknown := ask(logins["ann"], http.StatusForbidden, "lab/app", "shop+ci"), ask(logins["ann"], http.StatusForbidden, "lab/app", "shop+cd"); known != unknown {
		t.Errorf("a stranger learns which robot exists: %s, and %s", known, unknown)
	}
}

func TestNoRouteLocksOperatorsOut(t *testing.T) {
	s, logins := startTeams(t)
	const onlyPulls = `rules: [{repositories: ['**'], subjects: [authenticated], rights: [pull]}]`
	for _, change := range [][3]string{
		{http.MethodPut, "/policy", `{"text": "` + onlyPulls + `"}`},
		{http.MethodPatch, "/accounts/root", `{"kind": "user", "disabled": true}`},
		{http.MethodPatch, "/accounts/root", `{"kind": "user", "remove_groups": ["admins"]}`},
		{http.MethodDelete, "/accounts/root", ""},
		{http.MethodPost, "/departures", `{"kind": "user", "name": "root", "action": "remove"}`},
	} {
		s.has(change[1], s.callAs(logins["root"], http.StatusConflict, change[0], change[1], change[2]), "which would lock you out")
	}
	policy, configuration := (&gatedSite{site: s}).file(onlyPulls), (&gatedSite{site: s}).file("users: {root: {disabled: true}}")
	for _, line := range []string{
		"policy set " + policy, "user disable root", "user remove root", "user groups root --remove admins", "cluster apply -f " + configuration,
	} {
		s.refused(line, "no account would be left to operate the cluster")
	}
	s.callAs(logins["root"], http.StatusOK, http.MethodGet, "/policy", "")

	s.atoll("user groups bob --add admins")
	s.atoll("user disable root")
	s.atoll("policy set "+policy+" --dry-run", "warning: no account would be left")
	s.atoll("user remove bob --force")
}

func TestNamesWorkInEveryForm(t *testing.T) {
	s, _ := startTeams(t)
	robot := s.printed[access.AccountAnswer]("robot add shop+ci --push shop/**")
	s.as("shop+ci", string(robot.Secret))
	s.push("shop/web", "v1")
	for _, name := range []string{"shop+ci", "robot:shop+ci", "Shop+CI", "robot:Shop+CI"} {
		s.atoll("log --account "+name, "shop/web:v1")
		s.atoll("policy check "+name+" shop/web", "may do in shop/web: pull, push")
		s.atoll("why shop/web:v1 --account "+name, "robot:shop+ci can pull")
		for _, verb := range []string{"groups", "disable", "enable", "rotate"} {
			s.atoll("robot " + verb + " " + name)
		}
	}
	for _, name := range []string{"bob", "user:bob", "Bob"} {
		for _, verb := range []string{"groups", "check", "disable", "enable", "passwd"} {
			s.atoll("user " + verb + " " + name)
		}
	}
	s.atoll("log shop", "shop/web:v1")
	s.has("the log of nobody", s.warnings("log --account user:shop+ci"), "the log has no change by user:shop+ci")
	s.refused("user logout leads", "is a group")
	s.atoll("user logout nobody", "no login by this name is on record")
}

func TestFilesPastTheirLimitGetThatLimit(t *testing.T) {
	s := startSite(t, 1)
	s.atoll("project add shop")
	var images strings.Builder
	for i := range 200_000 {
		images.WriteString("reg.example/x" + strconv.Itoa(i) + ":1\n")
	}
	file := filepath.Join(t.TempDir(), "large")
	filetest.Write(t, file, images.String())
	s.refused("running report big "+file, "at most 120000 different images")
	s.refused("security signer add release --key "+file, "more than 131072 bytes")
	for _, line := range []string{"policy set ", "project rules shop ", "repository describe shop/web --readme "} {
		s.refused(line+file, "the limit")
	}
}

func TestDeletionNamesTheOtherTagsOfAnImage(t *testing.T) {
	s := startSite(t, 1)
	s.push("shop/web", "dev")
	s.atoll("image copy shop/web:dev shop/web:prod")
	s.atoll("image delete shop/web:dev", "with the 2 tags dev, prod")
}

func TestTwoNodesAreNoted(t *testing.T) {
	s := startSite(t, 3, func(cfg *settings.Config) { cfg.Auth.EverybodyOperates = true })
	s.atoll("status", "!only two voters")
	s.has("the page", s.submit(http.StatusConflict, "cluster", "do=remove&node=n3"), "only two nodes are left")
	s.atoll("node remove n3", "warning: without node n3 only two nodes are left")
	s.awaitOutput("status", "only two voters")
}
