package main

import "testing"

func TestAProjectsNameIsNoPattern(t *testing.T) {
	s := startSite(t, 1)
	s.atoll("project add prod")
	s.push("prod/app", "1")
	s.push("tool", "1")
	const warning = "prod matches no repository, since it does not stand for those below it: write prod/**"
	s.policy(`rules: [{repositories: [prod, tool, later], subjects: ["group:admins"], rights: [admin]}]`)
	s.atoll("status", "in the policy, "+warning, "!tool matches", "!later matches")
	for _, line := range []string{
		"robot add ci --push prod", "webhook add deploy https://hooks.invalid --repositories prod",
		"mirror add out --to https://registry.invalid --repositories prod", "edge group set ship --open prod", "gate except prod --ttl 1h --reason test",
	} {
		s.atoll(line+" --json", warning)
	}
	s.atoll("robot rights ci --pull prod", warning)
	s.atoll("status", "in webhook deploy, "+warning)
	s.atoll("repository events prod", "prod/app")
	s.atoll("edge warm rule add prod --group ship", "prod/**")
	s.refused("gate ban prod/app:1 --repositories prod --reason leaked", "which prod does not match")
	s.refused("gate ban prod/app:1 --repositories other/** --reason leaked", "nothing was done")
}

func TestPartsThatContradictEachOther(t *testing.T) {
	s := startSite(t, 1)
	first, second := s.push("web", "1"), s.push("web", "2")
	s.refused("image delete web:1@"+second, "web:1 is "+first)
	s.refused("image delete web:1@"+second[:20], "nothing was deleted")
	s.has("stderr", s.warnings("image show web:1@"+second), "the digest counts")
	s.has("stderr", s.warnings("image show web:2@"+second), "!warning")
	s.wantTags("web", "1", "2")
}

func TestNothingIsDoneSilently(t *testing.T) {
	s := startSite(t, 1)
	s.push("shop/web", "1")
	s.has("stderr", s.warnings("retention run shp/**"), "no repository that you may pull from matches shp/**")
	s.has("stderr", s.warnings("retention run shop/**"), "!warning")
	s.has("stderr", s.warnings("log --project shop"), "!warning")
	s.atoll("cluster settings set retention.history 9d", "is now 9d")
	s.atoll("cluster settings set retention.history 9d", "nothing was changed")
}
