package main

import (
	"testing"

	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
)

func TestApplyDropsNothingSilently(t *testing.T) {
	s, hub := startSite(t, 1), registrytest.New(t, registrytest.Options{})
	check := func(name string, do func(s *site)) {
		t.Run(name, func(t *testing.T) { do(&site{Cluster: s.Cluster, t: t}) })
	}
	check("an upstream with cached images stays", func(s *site) {
		hub.Image("app", "v1", []byte("cached"))
		s.atoll("upstream add cache " + hub.URL)
		s.http(200, "GET", "/v2/cache/app/manifests/v1", "")
		before := s.dump()
		s.apply("upstreams: {}\nusers: {ann: }", "--prune", "upstream cache: it is not in the files, but has cached repositories such as cache/app", "nothing was changed")
		s.has("the dump", s.dump(), before)
		s.atoll("repository list", "cache/app")
	})
	check("retention stays paused", func(s *site) {
		s.atoll("retention pause")
		s.apply("settings: {collect.untagged: 0}", "--prune", "1 change made", "!retention.paused")
		s.apply("settings: {collect.untagged: 0, retention.paused: FALSE}", "--prune", "retention.paused", "1 change made")
	})
	check("an expiry takes its secret", func(s *site) {
		s.apply("robots: {ci: {secret: {file: old}}}", "", "1 change made")
		s.apply("robots:\n  ci:\n    expires: 2099-01-31", "", "a.yaml:3: robot ci: expires is about the secret", "nothing was changed")
	})
	check("a project that only counts as internal is named", func(s *site) {
		s.apply("projects: {base: {visibility: public}}", "", "1 change made")
		s.atoll("cluster settings set projects.public false")
		s.apply("projects: {base: {visibility: internal}}", "", "nothing to change", "are public again once", "base")
	})
	check("only unknown members are doubted", func(s *site) {
		s.apply("users: {lea: {groups: [web]}}\nprojects: {web: {members: {user:lea: owner, user:lae: reader, group:web: reader, group:wbe: reader}}}",
			"--dry-run", "there is no user:lae", "!there is no user:lea", "nobody is in group:wbe", "!nobody is in group:web")
	})
}

func TestApplyGivesAndTakesNoAccessSilently(t *testing.T) {
	s := startSite(t, 1)
	check := func(name string, do func(s *site)) {
		t.Run(name, func(t *testing.T) { do(&site{Cluster: s.Cluster, t: t}) })
	}
	check("disabling revokes an invitation, and enabling is said", func(s *site) {
		s.apply("users: {ann: }", "", "atoll user invite NAME", "!work again")
		s.atoll("user invite ann")
		s.atoll("user list", "invited")
		s.apply("users: {ann: {disabled: true}}", "", "1 change made", "!work again")
		s.apply("users: {ann: }", "--prune", "stay disabled: ann", "!change made")
		s.apply("users: {ann: {disabled: false}}", "", "enabled (was disabled)", "!disabled none", "1 change made")
		s.atoll("user list", "no-password", "!invited")
	})
	check("a pruned account is nobody's member", func(s *site) {
		const project = "projects:\n  pay:\n    members:\n      user:Max: owner\n"
		s.apply(project+"users: {max: }", "", "2 changes made", "!no owner")
		s.apply(project+"users: {}", "--prune", "a.yaml:4: project pay: the account of user:max is pruned", "nothing was changed")
		s.apply(project+"users: {}", "", "nothing to change")
	})
	check("projects that close are named", func(s *site) {
		s.push("old/app", "v1")
		s.apply(`policy: {rules: [{repositories: ["**"], subjects: [anonymous], rights: [pull, push]}, {repositories: ["old/**"], subjects: ["group:qa"], rights: [pull]}]}
projects: {old: , fresh: {members: {user:max: owner}}}`, "--dry-run",
			"loses access: old;", "only operators manage them: old\n", "by rule 2 of the policy, group:qa may pull in these new private projects: old\n", "!by rule 1")
		s.apply("projects: {old: {visibility: public}}", "", "1 change made", "!loses access", "!new private")
		s.apply("projects: {old: {visibility: private}}", "", "1 change made", "loses access: old;", "!new projects")
		s.apply("projects: {old: {quota: 1GiB}}", "", "1 change made", "!warning")
	})
	check("slips are caught", func(s *site) {
		s.apply("projects:\n  web:\n    quota: 200", "", "a.yaml:3: project web: a quota of 200 bytes probably lacks its unit", "nothing was changed")
		s.apply("projects: {web: {quota: 0}, members: , rules: {quota: 200B}}", "--dry-run", "named like a key of a project: members;", "3 changes")
	})
}

func TestSecondClusterGetsTheDump(t *testing.T) {
	first := startSite(t, 1, withLogins)
	second := first.another(withLogins)
	first.apply(sharedFile, "", "changes made")
	follow := func(says ...string) {
		t.Helper()
		second.apply(first.dump()+mirrorFile(first), "--prune", says...)
	}
	follow("add project payments", "add mirror main", "changes made")
	const secrets = "robots: {payments+ci: {secret: {file: old}}, copier: {secret: {file: new}}}"
	second.apply(secrets, "", "changes made")
	first.as("payments+ci", oldSecret)
	second.as("payments+ci", oldSecret)
	second.awaitImage("payments/app", "latest", first.push("payments/app", "latest"))

	first.atoll("project member add payments group:qa --role reader")
	follow("+ group:qa", "1 change made")
	second.apply(secrets, "", "nothing to change")
	follow("nothing to change")
}

// sharedFile is for a cluster and for another that mirrors it.
const sharedFile = `projects: {payments: {members: {user:lea: owner}}}
robots:
  payments+ci: {rules: [{repositories: ["payments/**"], rights: [pull, push]}], secret: {file: old}}
  copier: {rules: [{repositories: ["**"], rights: [pull]}], secret: {file: new}}
`

func mirrorFile(from *site) string {
	return "---\nmirrors: {main: {from: '" + from.Members[0].URL() + "', user: copier, password: {file: new}, repositories: ['payments/**'], on-change: true}}\n"
}
