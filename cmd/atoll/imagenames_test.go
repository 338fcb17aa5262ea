package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/settings"
)

// namedUse is a use of a repository's name. NAME stands for it as it is written. The answer must match says, in which REPO and DIGEST
// stand for what the name means. COUNT and LISTED are for an upload and an expired tag, which only the own repository has.
type namedUse struct{ what, with, says string }

// namingCommands has all commands with an argument that names something in this registry, in an order in which they work.
var namingCommands = []namedUse{
	{"running list", "NAME:v1", "REPO:v1"},
	{"image trace", "NAME:v1", "DIGEST"}, {"upstream waiting", "NAME --json", `\[\]`}, {"upstream withdrawn", "NAME --json", `\[\]`},
	{"image show", "NAME:v1", "DIGEST"}, {"image list", "NAME", "DIGEST"}, {"tag list", "NAME", "DIGEST"}, {"tag history", "NAME:v1", "DIGEST"},
	{"image compare", "NAME:v1 NAME:v1 --json", "DIGEST"}, {"image packages", "NAME:v1 --json", "DIGEST"},
	{"image vulnerabilities", "NAME:v1 --json", "DIGEST"}, {"repository show", "NAME", "REPO"}, {"repository describe", "NAME words", "REPO"},
	{"search", "NAME:v1", "REPO:v1"}, {"repository usage", "NAME", "REPO"}, {"repository access", "NAME", "REPO"},
	{"policy check", "robot:root NAME:v1", "REPO"},
	{"log", "--repository NAME", "REPO"}, {"repository events", "--repository NAME", "REPO"},
	{"retention plan", "NAME --json", "LISTED"}, {"retention run", "NAME --json", `"manifests": COUNT`},
	{"repository upload list", "NAME", "LISTED"}, {"repository upload cancel", "NAME", "cancelled COUNT"},
	{"why", "NAME:v1 --json", "REPO:v1"},
	{"retention add", "NAME --keep-newest 9 --dry-run", "REPO"}, {"immutable add", "NAME --tags v9 --dry-run", "REPO"},
	{"gate add", "NAME --signed-by release --dry-run", "REPO"},
	{"retention remove", "NAME", "for REPO, so"}, {"immutable remove", "NAME", "for REPO, so"}, {"gate remove", "NAME", "for REPO, so"},
	{"gate check", "NAME:v1", "REPO@sha256:DIGEST"}, {"gate report", "NAME", "REPO:v1"},
	{"gate ban", "NAME:v1 --reason test --dry-run --json", "DIGEST"}, {"gate except", "NAME:v1 --reason test --ttl 1h --dry-run --json", "DIGEST"},
	{"edge warm", "NAME:v1 --group hosts", "REPO:v1"}, {"edge warm stop", "NAME:v1 --group hosts", "REPO:v1"},
	{"edge warm rule add", "NAME --group hosts", "REPO"}, {"edge warm rule remove", "NAME --group hosts", "REPO"},
	{"image copy", "NAME:v1 copies", "DIGEST"}, {"image export", "NAME@sha256:WHOLE --to DIR/all.tar", "1 manifest"},
	{"image pull", "NAME@sha256:WHOLE --to DIR", "container"},
	{"security advisories load", "NAME:v1", "from REPO:v1"},
	{"tag delete", "NAME:v1", "REPO:v1"}, {"tag restore", "NAME:v1", "REPO"}, {"image delete", "NAME:v1", "DIGEST"},
	{"image restore", "NAME@sha256:WHOLE", "REPO"}, {"delete", "NAME:v*", "REPO:v1"},
	{"repository delete", "NAME", "REPO"}, {"repository restore", "NAME", "REPO"},
}

// otherNamingCommands says why the test leaves the others out.
var otherNamingCommands = map[string]string{
	"check":          "it takes the registry as an argument, and has a part of the test to itself",
	"standby rescue": "it requires two sites",
	"upstream check": "its image is at the upstream",
}

// namingRoutes has the routes and forms that take a name as people write it. All others take exact names of repositories.
var namingRoutes = []namedUse{
	{"GET /api/v1/name", "?text=NAME:v1", "REPO:v1"}, {"GET /api/v1/search", "?text=NAME:v1", `"repository":REPO`},
	{"GET /api/v1/access", "?repository=NAME:v1", "REPO"}, {"GET /api/v1/me/check", "?repository=NAME:v1", "REPO"},
	{"GET /api/v1/image/trace", "?image=NAME:v1", "DIGEST"},
	{"GET /api/v1/policy/check", "?subject=robot:root&repository=NAME:v1", "REPO"},
	{"POST /api/v1/gates/bans", `{"image": "NAME:v1", "reason": "test", "dry_run": true}`, "DIGEST"},
	{"POST /api/v1/gates/exceptions", `{"image": "NAME:v1", "reason": "test", "ttl_seconds": 60, "dry_run": true}`, "DIGEST"},
	{"POST /api/v1/advisories", `{"source": "NAME:v1"}`, "from REPO:v1"},
	{"POST /api/v1/why", `{"image": "NAME:v1"}`, "REPO:v1"},
	{"GET /ui/", "?search=NAME:v1", "REPO"},
}

// otherNamingRoutes take an image at another registry.
var otherNamingRoutes = []string{"POST /api/v1/upstreams/{name}/check"}

// namedSite has an image team/app:v1 of its own, and another one in its cache of hub.invalid.
type namedSite struct {
	*checkedSite
	digests map[string]string
}

const ownName, cachedName = "team/app", "hub.invalid/team/app"

func TestOneNameMeansOneImage(t *testing.T) {
	s := namedSite{checkedSite: startCheckedSite(t, 1)}
	hub := registrytest.New(t, registrytest.Options{})
	s.digests = map[string]string{cachedName: hub.Image(ownName, "v1", []byte("theirs")).Digest.String()}
	s.atoll("upstream add hub.invalid " + hub.URL)
	s.atoll("edge token --group hosts")
	s.addRelease()
	s.policy(`{rules: [{repositories: ["**"], subjects: ["robot:root"], rights: [admin]}],
		gates: [{repositories: ["**"], signed-by: [release], mode: report}],
		retention: [{repositories: ["**"], keep: {tags: [v1]}}]}`)
	s.fillNames()
	s.push(ownName, "expired")
	s.beginUpload(ownName, nodetest.Bytes(1, 100))
	for _, use := range namingRoutes {
		s.tryNames(use, s.request)
	}
	s.tryNames(namedUse{"check", "NAME@sha256:WHOLE", "manifest.*REPO"}, func(_, args string) string { return s.checkUntil(t.Context(), "root", args) })
	s.tryNames(namedUse{"the form that warms", "NAME:v1", "REPO:v1"}, func(_, image string) string {
		answer := s.request("POST /ui/edges", "group=hosts&do=warm&number=1&unit=hours&image="+url.QueryEscape(image))
		return answer + s.atoll("edge warm list --group hosts")
	})
	for _, use := range namingCommands {
		if use.what == "running list" {
			s.fillNames()
			s.atoll(s.reportOf(ownName+":v1", cachedName+":v1"))
		} else {
			s.atoll(s.reportOf() + " --allow-empty")
		}
		if !strings.HasSuffix(use.what, "restore") {
			s.fillNames()
		}
		s.tryNames(use, s.command)
	}
	s.checkRoutesAreKnown()
}

func TestADeletionHitsNoOtherRepository(t *testing.T) {
	s := startSite(t, 1, func(cfg *settings.Config) { cfg.Registry.URL = "http://registry.invalid" })
	digest := s.push(ownName, "v1")
	s.push("registry.invalid/"+ownName, "v1")
	const stray = "https://registry.invalid/registry.invalid/" + ownName
	for _, command := range []string{"delete", "repository delete", "retention run", "repository upload cancel"} {
		s.refused(command+" registry.invalid/"+ownName, stray)
	}
	for _, command := range []string{"delete", "tag delete", "image delete"} {
		s.refused(command+" registry.invalid/"+ownName+":v1", stray)
	}
	s.atoll("delete "+stray, "repository registry.invalid/")
	s.refused("delete --forever registry.invalid/**", "two meanings")
	s.atoll("delete --forever "+stray, "repository registry.invalid/")
	s.refused("delete --forever "+stray, "registry.invalid/")
	s.refused("retention run https:// --forever", "https://")
	s.refused("delete --forever localhost:1/team/**", "leave the host out")
	s.refused("retention run localhost:1/"+ownName, "does not know")
	s.refused("gate ban --reason test other.invalid/team/app:v1", "leave the host out")
	s.serves(ownName, "v1", digest)
}

func TestAPolicyWithTheOwnHostGetsAWarning(t *testing.T) {
	s := startSite(t, 1, func(cfg *settings.Config) { cfg.Registry.PublicURL = "http://registry.invalid" })
	const rules = `{rules: [], immutable: [{repositories: ["registry.invalid/prod/**", "hub.invalid/**"], tags: ["v*"]}]}`
	s.apply("policy: "+rules, "--dry-run --json", "write prod/**", "!hub.invalid/** matches no repo")
	s.policy(rules, "write prod/**", "!hub.invalid/** matches no repo")
}

// fillNames brings both images back.
func (s namedSite) fillNames() {
	digest, err := s.PushImage(ownName, "v1", [][]byte{[]byte("ours")}, s.Members...)
	if err != nil {
		s.t.Fatal(err)
	}
	s.digests[ownName] = digest
	s.http(200, "GET", "/v2/"+cachedName+"/manifests/v1", "")
}

func (s namedSite) command(name, args string) string {
	var out bytes.Buffer
	err := run(s.t.Context(), strings.Fields(name+" "+args+" --data "+s.Members[0].Config.Home()), &out, &out)
	return fmt.Sprintln(out.String(), err)
}

func (s namedSite) request(route, input string) string {
	method, path, _ := strings.Cut(route, " ")
	header := http.Header{"Content-Type": {formType}}
	switch input[0] {
	case '?':
		path, input = path+input, ""
	case '{':
		header.Set("Content-Type", "application/json")
	}
	var answer []byte
	s.Eventually(nodetest.FormTimeout, "the request and its task have ended", func() (err error) {
		_, answer, err = s.Members[0].Do(method, path, strings.NewReader(input), header)
		var task struct{ ID, State string }
		if json.Unmarshal(answer, &task) == nil && task.State == "running" {
			method, path, input = "GET", "/api/v1/tasks/"+task.ID, ""
			return fmt.Errorf("%s", answer)
		}
		return err
	})
	return string(answer)
}

// tryNames sends a use with two foreign hosts, a cached name and the own host.
func (s namedSite) tryNames(use namedUse, send func(what, with string) string) {
	try := func(name, repository string) (answer string, means bool) {
		digest := strings.TrimPrefix(s.digests[repository], "sha256:")
		answer = send(use.what, strings.NewReplacer("NAME", name, "WHOLE", digest, "DIR", s.t.TempDir()).Replace(use.with))
		count, listed := "1", ownName
		if repository == cachedName {
			count, listed = "0", `^[^/]*$`
		}
		says := strings.NewReplacer(" REPO", " "+repository, "REPO", `(^|[\s">\[])`+repository, "DIGEST", digest[:12], "COUNT", count, "LISTED", listed)
		return answer, regexp.MustCompile(says.Replace(use.says)).MatchString(answer)
	}
	for _, host := range []string{"other.invalid", "other.invalid:5000"} {
		if answer, means := try(host+"/"+ownName, ownName); means && !strings.Contains(answer, host+" is no known host") && !strings.Contains(answer, "matches "+host) {
			s.t.Errorf("%s drops %s without a word: %.600s", use.what, host, answer)
		}
	}
	for _, names := range [][2]string{{cachedName, cachedName}, {s.registry + "/" + ownName, ownName}} {
		if answer, means := try(names[0], names[1]); !means || strings.Contains(answer, "no known host") {
			s.t.Errorf("%s does not take %s for %s: %.600s", use.what, names[0], names[1], answer)
		}
	}
}

func hasUse(uses []namedUse, what string) bool {
	return slices.ContainsFunc(uses, func(use namedUse) bool { return use.what == what })
}

// checkRoutesAreKnown fails for an unknown route with an image in its query or its body, or one that drops a host from a repository.
func (s namedSite) checkRoutesAreKnown() {
	var description struct {
		Paths map[string]map[string]struct {
			Parameters  []struct{ Name string }
			RequestBody struct {
				Content map[string]struct {
					Schema struct {
						Ref string `json:"$ref"`
					}
				}
			}
		}
		Components struct {
			Schemas map[string]struct{ Properties map[string]any }
		}
	}
	if err := json.Unmarshal([]byte(s.request("GET /api/v1/openapi.json", "?")), &description); err != nil || len(description.Paths) == 0 {
		s.t.Fatalf("the API has no description: %v", err)
	}
	s.fillNames()
	for path, methods := range description.Paths {
		for method, operation := range methods {
			route := strings.ToUpper(method) + " " + path
			body := description.Components.Schemas[strings.TrimPrefix(operation.RequestBody.Content["application/json"].Schema.Ref, "#/components/schemas/")]
			takes := func(name string) bool {
				return body.Properties[name] != nil || slices.Contains(operation.Parameters, struct{ Name string }{name})
			}
			switch {
			case hasUse(namingRoutes, route), slices.Contains(otherNamingRoutes, route):
			case takes("image"):
				s.t.Errorf("namingRoutes lacks %s", route)
			case takes("repository"):
				for _, name := range []string{cachedName, "other.invalid/" + ownName} {
					query := "?reference=v1&tag=v1&from=v1&to=v1&digest=" + s.digests[ownName] + "&repository=" + name
					_, answer, err := s.Members[0].Do(strings.ToUpper(method), path+query, nil, nil)
					s.has(route, fmt.Sprint(err, string(answer)), "<nil>", `!"`+ownName)
				}
			}
		}
	}
	s.serves(ownName, "v1", s.digests[ownName])
}

func TestEveryCommandWithANameIsTried(t *testing.T) {
	takesName := regexp.MustCompile(`IMAGE|REPOSITOR|PREFIX|PATTERN`)
	for commands := []*cobra.Command{distinctCommands()}; len(commands) > 0; commands = append(commands[1:], commands[0].Commands()...) {
		name := strings.TrimPrefix(commands[0].CommandPath(), "atoll ")
		if takesName.MatchString(commands[0].Use) && !hasUse(namingCommands, name) && otherNamingCommands[name] == "" {
			t.Errorf("namingCommands lacks 'atoll %s'", name)
		}
	}
}

func TestABanShowsWhereverItsImageDoes(t *testing.T) {
	s := startSite(t, 1)
	s.push("app", "v1")
	s.push("app", "v2")
	ban := s.printed[gates.RulingAnswer]("gate ban app:v2 --reason leaked")
	s.atoll("image show app:v2", "banned", "leaked")
	s.atoll("image show app:v1", "!banned")
	s.atoll("tag list app", "!banned") // Scripts read these columns.
	for _, list := range []string{"tag list app", "image list app"} {
		s.has(list, s.warnings(list), "v2 (banned)", "!v1")
	}
	s.has("the page", s.http(200, "GET", "/ui/repository?name=app", ""), ">banned<", "leaked")
	s.atoll("gate revoke " + ban.ID)
	s.has("the page", s.http(200, "GET", "/ui/repository?name=app", ""), "!>banned<")
}

func TestAWarmRuleKeepsImagesThatAreTaggedLikeCaches(t *testing.T) {
	s := startCheckedSite(t, 1)
	commit := strings.Repeat("c0", 32)
	s.push("app", "v1")
	s.push("app", commit)
	s.atoll("edge token --group hosts")
	s.atoll("edge warm rule add app --newest 1 --group hosts")
	s.atoll("edge warm list --group hosts --json", commit, `"v1"`)
}
