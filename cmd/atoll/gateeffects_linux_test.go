package main

import (
	"bytes"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/gateway/gatewaytest/signtest"
)

// gateCheck returns what the command prints, whether the image passes or not.
func (s *site) gateCheck(image string) (verdict gates.GateVerdict) {
	s.t.Helper()
	out, failure := s.try("gate check --json " + image)
	if err := json.Unmarshal([]byte(out), &verdict); err != nil || verdict.Passes() != (failure == nil) {
		s.t.Fatalf("gate check %s: %s, %v, %v", image, out, failure, err)
	}
	return verdict
}

func (s *site) awaitFindings(repository, digest string) {
	s.t.Helper()
	s.await("the layers of "+digest+" are read", func() bool {
		_, body, err := s.Members[0].Do("GET", "/api/v1/image/vulnerabilities?repository="+repository+"&reference="+digest, nil, nil)
		return err == nil && bytes.Contains(body, []byte(`"state":"complete"`))
	})
}

func TestCachedIndexHidesNoPlatform(t *testing.T) {
	s, _ := startReadingSite(t, 1)
	cache, origin := &gatedSite{site: s}, s.another()
	vulnerable := origin.pushAlpine("v1", "3.20.0", "1.2.5-r0")
	origin.http(201, "PUT", "/v2/prod/app/manifests/v1", index(origin.pushAlpine("v1", "3.20.0", "1.2.5-r1"), vulnerable))
	const gate = "rules: []\ngates:\n- repositories: [hub/**]\n  vulnerabilities: {severity: high}\n  mode: "
	cache.atoll("cluster settings set inventory true")
	cache.loadMuslAdvisories("1.2.5-r1")
	cache.atoll("upstream add hub " + origin.Members[0].URL())
	cache.policy(gate + "report")
	enforce := "policy set " + cache.file(gate+"enforce")
	page := func() string { return cache.http(200, "GET", "/ui/image?repository=hub/prod/app&reference=v1", "") }

	cache.http(200, "GET", "/v2/hub/prod/app/manifests/v1", "")
	cache.atoll("gate report", "nothing was examined", "0 passed")
	cache.refused(enforce, "nothing was examined")
	cache.has("page", page(), "nothing was examined", "2 parts of it will be examined")

	cache.await("the check has fetched the platforms", func() bool { return cache.gateCheck("hub/prod/app:v1").State == gates.StateWouldRefuse })
	cache.atoll("gate report", "hub/prod/app:v1 would be refused", vulnerable, "CVE-2025-1000")
	cache.has("page", page(), "would be refused")
	cache.refused(enforce, "CVE-2025-1000")
	cache.atoll(enforce + " --stop-images")
	cache.http(403, "GET", "/v2/hub/prod/app/manifests/"+vulnerable, "")

	cache.policy("rules: []", "lets clients pull hub/prod/app:v1")
	cache.atoll("gate ban --json --reason leaked "+vulnerable, "the gates stop hub/prod/app:v1")
	cache.has("check", cache.gateCheck("hub/prod/app:v1").BannedPlatform, vulnerable)
	cache.has("page", page(), "Its platform", "is banned")
}

func TestSignersAndPagesTellTheirEffects(t *testing.T) {
	g := &gatedSite{site: startSite(t, 1, enableLogins)}
	g.site.as("ops", g.atoll("robot add ops"))
	g.policy(`rules: [{repositories: ["**"], subjects: ["robot:ops"], rights: [push, operate]}]` + "\n" + signedGate("prod/**", "enforce"))
	key := signtest.NewKey()
	registry := strings.Replace(g.Members[0].URL(), "://", "://"+g.Members[0].User.String()+"@", 1)
	key.Sign(g.push("prod/app", "v1")).Push(t, http.DefaultClient, registry, "prod/app")
	add := "security signer add release --json --key " + g.file(key.PEM)
	g.atoll(add, "lets clients pull prod/app:v1")
	g.http(200, "GET", "/v2/prod/app/manifests/v1", "")
	g.atoll("security signer remove release --dry-run", "nothing was changed", "!no image")

	g.atoll("cluster apply --prune --json -f "+g.file("signers: {}\nprojects: {team: {}}"),
		"the gates stop prod/app:v1") // It needs no --stop-images.
	g.refused("gate check prod/app:v1", "is not admitted")
	g.atoll(add)
	g.refused("gate except prod/app --ttl 1d --reason x --package=", "--package is empty")
	g.refused("gate except prod/app --ttl 1d --reason x --dry-run --package ruby@3", "without a version")
	post := func(page, form string) string {
		return g.http(200, "POST", "/ui/"+page, form, "Content-Type", formType)
	}
	g.has("page", post("signers", "do=remove&name=release"), "The gates stop prod/app:v1", "or the page Signers")
	g.has("page", post("gates", "do=except&image=prod/app&days=1&reason=hotfix"), "Exception added", "This lets clients pull prod/app:v1")
}

func TestRemovedProjectTellsOfItsBans(t *testing.T) {
	s := startSite(t, 1, enableLogins)
	s.as("ci", s.atoll("robot add ci"))
	s.policy(`rules: [{repositories: ["**"], subjects: ["robot:ci"], rights: [push]}]`)
	s.atoll("project add team")
	s.atoll("project member add team robot:ci --role owner")
	s.push("team/app", "v1")
	s.http(200, "POST", "/api/v1/gates/bans", `{"image":"team/app:v1","reason":"leaked"}`, "Content-Type", "application/json")
	s.refused("project remove team", "lets clients pull team/app:v1")
	s.atoll("project remove team --dry-run --json", "this ends the ban", "lets clients pull team/app:v1")
	s.http(403, "GET", "/v2/team/app/manifests/v1", "")
}
