package main

import (
	"archive/tar"
	"bytes"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/settings"
)

const gateRights = `rules:
- {repositories: ["**"], subjects: ["robot:ci", "robot:other"], rights: [push, delete]}
- {repositories: ["**"], subjects: ["robot:kubelet"], rights: [pull]}
- {repositories: ["**"], subjects: ["robot:scanner"], rights: [bypass-gates]}
- {repositories: ["**"], subjects: ["robot:ops"], rights: [operate]}
`

// gatedSite is a site with robots, whose requests come from ci, and with a key of the signer release.
type gatedSite struct {
	*site
	dir     string
	secrets map[string]string
}

func gatedOn(s *site) *gatedSite {
	g := &gatedSite{s, s.t.TempDir(), map[string]string{}}
	for _, name := range []string{"ci", "other", "kubelet", "scanner", "ops"} {
		g.secrets[name] = s.atoll("robot add " + name)
	}
	for _, m := range s.Members {
		m.User = url.UserPassword("ci", g.secrets["ci"])
	}
	g.succeeds("cosign", "generate-key-pair")
	s.atoll("security signer add release --key " + filepath.Join(g.dir, "cosign.pub"))
	s.policy(gateRights)
	return g
}

// with returns the site for a subtest.
func (g *gatedSite) with(t *testing.T) *gatedSite {
	sub := &gatedSite{&site{Cluster: g.Cluster, t: t}, g.dir, g.secrets}
	sub.layers.Store(g.layers.Add(100) - 100)
	return sub
}

func (g *gatedSite) client(program string, args ...string) (string, error) {
	g.t.Helper()
	needtest.Programs(g.t, program)
	cmd := exec.CommandContext(g.t.Context(), program, args...)
	cmd.Dir, cmd.Env = g.dir, append(os.Environ(), "COSIGN_PASSWORD=", "HOME="+g.dir, "DOCKER_CONFIG="+g.dir)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (g *gatedSite) succeeds(program string, args ...string) {
	g.t.Helper()
	if out, err := g.client(program, args...); err != nil {
		g.t.Fatalf("%s %s: %v\n%s", program, args[0], err, out)
	}
}

// cosign signs or attests an image on the first node, as ci.
func (g *gatedSite) cosign(verb, image string, flags ...string) {
	g.t.Helper()
	if strings.HasPrefix(g.Members[0].URL(), "http:") {
		flags = append(flags, "--allow-http-registry")
	}
	g.succeeds("cosign", slices.Concat([]string{
		verb, "--key=cosign.key", "--yes", "--use-signing-config=false", "--tlog-upload=false", "--allow-insecure-registry",
		"--registry-username=ci", "--registry-password=" + g.secrets["ci"], g.Members[0].Config.Registry.Listen + "/" + image,
	}, flags)...)
}

// pull pulls an image from the last node with skopeo, and returns what that says if it fails.
func (g *gatedSite) pull(image string) string {
	g.t.Helper()
	from := "docker://" + g.Members[len(g.Members)-1].Config.Registry.Listen + "/" + image
	out, err := g.client("skopeo", "--insecure-policy", "copy", "--src-tls-verify=false", "--src-creds=kubelet:"+g.secrets["kubelet"], from, "dir:"+g.t.TempDir())
	if err == nil {
		return "pulled"
	}
	return out
}

// as sends a robot's request to a node, and returns the status and the body.
func (g *gatedSite) as(robot string, m *nodetest.Member, method, path, body string, header ...string) string {
	g.t.Helper()
	sent := &http.Request{Header: http.Header{"Content-Type": {"application/json"}}}
	sent.SetBasicAuth(robot, g.secrets[robot])
	for i := 0; i < len(header); i += 2 {
		sent.Header.Set(header[i], header[i+1])
	}
	response, answer, err := m.Do(method, path, strings.NewReader(body), sent.Header)
	if err != nil {
		g.t.Fatal(err)
	}
	return fmt.Sprintf("status %d %s", response.StatusCode, answer)
}

// gets checks what all nodes answer to a robot's GET of a manifest.
func (g *gatedSite) gets(robot, repository, reference string, says ...string) {
	g.t.Helper()
	for _, m := range g.Members {
		g.has(robot+" gets "+repository+" "+reference, g.as(robot, m, "GET", "/v2/"+repository+"/manifests/"+reference, ""), says...)
	}
}

func (g *gatedSite) file(text string) string {
	g.t.Helper()
	return filetest.Write(g.t, filepath.Join(g.t.TempDir(), "file.yaml"), text)
}

func signedGate(repositories, mode string) string {
	return fmt.Sprintf("gates:\n- {repositories: [%q], signed-by: [release], mode: %s}\n", repositories, mode)
}

const served, notSigned = "status 200", "is not signed by release"

const formType = "application/x-www-form-urlencoded"

// The subtests build on each other.
func TestGates(t *testing.T) {
	g := gatedOn(startSite(t, 3, enableLogins, func(cfg *settings.Config) {
		cfg.Registry.PlainHTTP, cfg.Audit.File = false, filepath.Join(filepath.Dir(cfg.Data[0]), cfg.Name+".audit")
		cfg.Registry.TLS = settings.RegistryTLSConfig{Cert: cfg.Cluster.Cert, Key: cfg.Cluster.Key}
	}))
	for _, step := range []struct {
		name string
		run  func(*gatedSite)
	}{
		{"from report to enforce", gatesBeginToEnforce}, {"push, then sign", gatesLetPushersSign}, {"content", gatesGoByContent},
		{"indexes", gatesAdmitParts}, {"copies", gatesJudgeCopies}, {"projects", gatesOfProjects}, {"bans and exceptions", gatesAndRulings},
		{"backup", gatesAfterARestore}, {"no quorum", gatesWithoutAQuorum}, {"signer removed", gatesLoseTheirSigner},
	} {
		if !t.Run(step.name, func(t *testing.T) { step.run(g.with(t)) }) {
			return
		}
	}
}

func gatesBeginToEnforce(g *gatedSite) {
	g.push("prod/app", "unsigned")
	g.push("prod/app", "unused")
	signed := g.push("prod/app", "signed")
	g.policy(gateRights + signedGate("prod/**", "report"))
	g.cosign("sign", "prod/app@"+signed)
	g.awaitOutput("repository events", "manifest_admitted") // Nobody has asked for a verdict.
	for _, tag := range []string{"signed", "unsigned"} {
		g.has("pull", g.pull("prod/app:"+tag), "pulled")
	}
	g.atoll("gate report", "prod/app:unsigned would be refused", "prod/app:unused", "!prod/app:signed", "1 passed, 2 did not")
	g.refused("gate check prod/app:unsigned", "is not admitted")
	g.atoll("gate check prod/app:signed", "admitted", "relying on release")

	enforcing := gateRights + signedGate("prod/**", "enforce")
	asSection := "policy:\n  " + strings.ReplaceAll(enforcing, "\n", "\n  ")
	for _, line := range []string{"policy set " + g.file(enforcing), "cluster apply -f " + g.file(asSection)} {
		_, err := g.try(line)
		g.has(line, fmt.Sprint(err), "prod/app:unsigned, last pulled", "--stop-images", "!prod/app:unused", "!prod/app:signed")
	}
	form := url.Values{"text": {enforcing}, "do": {"set"}, "sum": {nodetest.Digest([]byte(enforcing))[len("sha256:"):]}}
	g.has("page", g.as("ops", g.Members[1], "POST", "/ui/policy", form.Encode(), "Content-Type", formType), "the gates stop prod/app:unsigned", `name="stop-images"`)
	g.gets("kubelet", "prod/app", "unsigned", served)
	g.atoll("policy set --stop-images "+g.file(enforcing), "the gates stop prod/app:unsigned")
	g.has("pull", g.pull("prod/app:unsigned"), "denied: gate 1 of the policy has not admitted prod/app@", notSigned+": sign it")
	g.has("pull", g.pull("prod/app:signed"), "pulled")
	g.atoll("cluster dump", "signed-by: [release]")
	g.has("page", g.http(200, "GET", "/ui/gates", ""), "prod/app:unsigned", "signed by release")
	g.has("page", g.http(200, "GET", "/ui/image?repository=prod/app&reference=unsigned", ""), "It "+notSigned)
}

func gatesLetPushersSign(g *gatedSite) {
	digest, last := g.push("prod/new", "v1"), g.Members[2]
	const path = "/v2/prod/new/manifests/v1"
	g.gets("kubelet", "prod/new", digest, "status 403", `"DENIED"`, notSigned)
	g.has("304", g.as("kubelet", last, "GET", path, "", "If-None-Match", `"`+digest+`"`), "status 403")
	g.has("HEAD", g.as("kubelet", last, "HEAD", path, ""), "status 403")
	g.has("HEAD of a pusher", g.as("other", last, "HEAD", path, ""), served)
	g.has("pushing it again", g.as("other", last, "PUT", path, strings.TrimPrefix(g.as("scanner", last, "GET", path, ""), served+" "),
		"Content-Type", "application/vnd.oci.image.manifest.v1+json"), "status 201")
	g.gets("other", "prod/new", "v1", "status 403")
	g.cosign("sign", "prod/new@"+digest, "--new-bundle-format=false")
	g.gets("kubelet", "prod/new", "v1", served)
	g.gets("kubelet", "prod/new", cosignTag(digest), served)
	g.atoll("gate report prod/new", "robot:ci first pusher 1", "robot:scanner holder of bypass-gates 1", "!robot:other")
	audit, err := os.ReadFile(last.Config.Audit.File)
	g.has("audit log", fmt.Sprint(string(audit), err), `"event":"gate exempt","result":"ok","subject":"robot:scanner"`)

	g.atoll("delete prod/new@" + digest)
	g.atoll("image restore prod/new@" + digest)
	g.atoll("gate report prod/new", "robot:ci first pusher 1") // Its record has come back with it.
}

func gatesGoByContent(g *gatedSite) {
	signed := g.site.printed[gates.GateVerdict]("gate check prod/app:signed").Digest
	tag := strings.TrimSuffix(cosignTag(signed), ".sig") + ".att"
	g.push("prod/app", tag)
	g.gets("kubelet", "prod/app", tag, "status 403")
	g.atoll("tag delete prod/app:" + tag)
	manifest := strings.TrimPrefix(g.as("scanner", g.Members[0], "GET", "/v2/prod/app/manifests/unused", ""), served+" ")
	manifest = strings.TrimSuffix(manifest, "}") + `,"artifactType":"application/vnd.cncf.notary.signature",` +
		`"subject":{"mediaType":"application/vnd.oci.image.manifest.v1+json","size":1,"digest":"` + signed + `"}}`
	g.http(201, "PUT", "/v2/prod/app/manifests/disguised", manifest)
	g.gets("kubelet", "prod/app", "disguised", "status 403")
	g.gets("kubelet", "prod/app", "signed", served)

	var files bytes.Buffer // podman unpacks it, whatever its type.
	if err := tar.NewWriter(&files).WriteHeader(&tar.Header{Name: "bin/sh"}); err != nil {
		g.t.Fatal(err)
	}
	g.pushSBOM("prod/sboms", "archive", files.String())
	g.gets("kubelet", "prod/sboms", "archive", "status 403")
	g.pushSBOM("prod/sboms", "text", `{"name":"`+strings.Repeat("a", 100_000)+`"}`)
	g.gets("kubelet", "prod/sboms", "text", served)
}

// pushSBOM pushes a manifest with an image's config, and with a layer of an SBOM's type.
func (s *site) pushSBOM(repository, tag, content string) {
	s.t.Helper()
	s.http(201, "PUT", "/v2/"+repository+"/manifests/"+tag, string(s.encode(map[string]any{
		"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json",
		"config": s.layer(repository, "application/vnd.oci.image.config.v1+json", "", []byte("{}")),
		"layers": []any{s.layer(repository, "application/spdx+json", "", []byte(content))},
	})))
}

func gatesAdmitParts(g *gatedSite) {
	part := g.push("prod/multi", "amd64")
	g.http(201, "PUT", "/v2/prod/multi/manifests/v1", index(part))
	whole := nodetest.Digest([]byte(index(part)))
	g.gets("kubelet", "prod/multi", part, "status 403")
	g.cosign("sign", "prod/multi@"+whole)
	g.gets("kubelet", "prod/multi", "v1", served)
	g.gets("kubelet", "prod/multi", part, served)
	g.refused("image copy prod/multi:amd64 prod/single", notSigned)
	g.atoll("image copy prod/multi:v1 prod/whole")
	stranger := g.push("prod/multi", "stranger")
	g.http(201, "PUT", "/v2/prod/multi/manifests/v2", index(part, stranger))
	g.gets("kubelet", "prod/multi", "v2", "status 403")
	g.gets("kubelet", "prod/multi", stranger, "status 403")
}

func gatesJudgeCopies(g *gatedSite) {
	digest := g.push("dev/app", "v1")
	g.refused("image copy dev/app:v1 prod/promoted", notSigned)
	g.has("copy", g.as("ci", g.Members[1], "POST", "/api/v1/image/copy?repository=dev/app&reference=v1&to=prod/promoted", ""), "status 403")
	g.atoll("repository list", "!prod/promoted")
	g.cosign("sign", "dev/app@"+digest)
	g.atoll("image copy dev/app:v1 prod/promoted")
	g.gets("kubelet", "prod/promoted", "v1", served)

	g.push("prod/promoted", "fresh")
	g.has("copy by the first pusher", g.as("ci", g.Members[1], "POST", "/api/v1/image/copy?repository=prod/promoted&reference=fresh&to=dev/out", ""), "status 403", notSigned)
	g.has("export", g.as("kubelet", g.Members[1], "GET", "/api/v1/image/export?repository=prod/app&reference=unsigned", ""), "status 403", notSigned)
	g.refused("image copy prod/app:unsigned dev/out", notSigned)
	g.atoll("image copy prod/app:signed dev/out", "is attached to the image, and is left out", "copied")
}

func gatesOfProjects(g *gatedSite) {
	g.atoll("project add prod --owner robot:other")
	const text = `gates: [{attestations: ["https://example.net/tested"], mode: enforce, repositories: [prod/promoted]}]`
	g.refused("project rules prod "+g.file(text), "prod/promoted:v1, last pulled")
	submit := func(confirmed string) string {
		form := url.Values{"do": {"rules-save"}, "text": {text}, "stop-images": {confirmed}}
		return g.as("other", g.Members[1], "POST", "/ui/project?name=prod", form.Encode(), "Content-Type", formType)
	}
	g.has("page", submit(""), "status 409", "prod/promoted:v1, last pulled", `name="stop-images"`, "!--stop-images")
	g.has("page", submit("on"), served)
	g.gets("kubelet", "prod/promoted", "v1", "gate 1 of project prod", "no attestation of the type https://example.net/tested")

	except := func(scope string) string {
		return g.as("other", g.Members[0], "POST", "/api/v1/gates/exceptions", `{"repositories":"`+scope+`","reason":"hotfix","ttl_seconds":600}`)
	}
	g.has("exception", except("**"), "status 403")
	g.has("exception", except("prod/**"), served, "lifts only the gates of project prod")
	g.gets("kubelet", "prod/promoted", "v1", served)
	g.gets("kubelet", "prod/promoted", "fresh", "gate 1 of the policy")
	g.atoll("gate revoke " + g.site.printed[gates.GateList]("gate list").Exceptions[0].ID)
	g.gets("kubelet", "prod/promoted", "v1", "status 403")

	digest := g.site.printed[gates.GateVerdict]("gate check dev/app:v1").Digest
	g.cosign("attest", "prod/promoted@"+digest, "--type=https://example.net/tested", "--predicate="+g.file("{}"))
	g.gets("kubelet", "prod/promoted", "v1", served)
}

func gatesAndRulings(g *gatedSite) {
	g.refused("gate except prod/app:unsigned --reason hotfix", "--ttl")
	exception := g.site.printed[gates.Ruling]("gate except prod/app:unsigned --reason hotfix --ttl 1h")
	g.gets("kubelet", "prod/app", "unsigned", served)
	g.gets("kubelet", "prod/app", "unused", "status 403")
	g.atoll("gate list", exception.ID, "operator hotfix")
	g.atoll("status", "exceptions to gates end within three days")
	ban := g.site.printed[gates.Ruling]("gate ban " + exception.Digest + " --reason malware")
	g.gets("kubelet", "prod/app", "unsigned", "status 403", "is banned (malware)")
	g.atoll("gate revoke " + ban.ID)
	g.atoll("gate revoke " + exception.ID)
	g.atoll("gate except prod/app --reason brief --ttl 1s")
	g.await("the exception has ended", func() bool {
		return strings.Contains(g.as("kubelet", g.Members[1], "GET", "/v2/prod/app/manifests/unsigned", ""), notSigned)
	})

	ban = g.site.printed[gates.Ruling]("gate ban prod/multi:v1 --reason leaked")
	g.gets("kubelet", "prod/multi", "amd64", "is banned")
	g.gets("ci", "prod/multi", "v1", "is banned")
	g.has("revoke by an owner", g.as("other", g.Members[0], "DELETE", "/api/v1/gates/rulings/"+ban.ID, ""), "status 404")
	g.atoll("gate revoke " + ban.ID)
	g.gets("kubelet", "prod/multi", "amd64", served)

	var many []string
	for i := range 300 {
		many = append(many, nodetest.Digest(fmt.Append(nil, i)))
	}
	g.http(201, "PUT", "/v2/dev/wide/manifests/v1", index(many...))
	g.atoll("gate ban dev/wide:v1 --reason leaked --json", "only the first 256 parts")
	g.gets("kubelet", "dev/wide", "v1", "is banned")
	g.atoll("delete dev/wide@" + nodetest.Digest([]byte(index(many...))))

	g.push("dev/bad", "v1")
	g.atoll("gate ban dev/bad:v1 --reason leaked")
	g.gets("kubelet", "dev/bad", "v1", "is banned")
	g.refused("image copy dev/bad:v1 dev/out", "is banned")
	g.atoll("log", "ban_added", "exception_removed")
}

func gatesAfterARestore(g *gatedSite) {
	digest := g.push("prod/old", "v1")
	g.cosign("sign", "prod/old@"+digest, "--new-bundle-format=false")
	g.gets("kubelet", "prod/old", "v1", served)
	g.atoll("tag delete prod/old:" + cosignTag(digest)) // From now on only the admission lets it pass.
	folder := g.t.TempDir()
	g.atoll("cluster verify")
	g.atoll("backup --blobs --to " + folder)
	next := &gatedSite{g.another(enableLogins), g.dir, g.secrets}
	next.atoll("cluster restore --from " + folder)
	next.gets("kubelet", "prod/old", "v1", served)
	next.gets("kubelet", "prod/app", "unsigned", notSigned)
	next.gets("scanner", "prod/app", "unsigned", served)
	next.gets("kubelet", "dev/bad", "v1", "is banned")
}

func gatesWithoutAQuorum(g *gatedSite) {
	admitted := g.site.printed[gates.GateVerdict]("gate check prod/multi:amd64").Digest
	refused, alone := g.push("prod/app", "late"), g.Members[2]
	g.gets("kubelet", "prod/app", refused, notSigned)
	g.Isolate(alone)
	defer alone.WaitReady()
	defer g.Rejoin(alone)
	g.has("admitted", g.as("kubelet", alone, "GET", "/v2/prod/multi/manifests/"+admitted, ""), served)
	g.has("never admitted", g.as("kubelet", alone, "GET", "/v2/prod/app/manifests/"+refused, ""), "status 403", "has no quorum")
}

func gatesLoseTheirSigner(g *gatedSite) {
	g.atoll("security signer remove release")
	g.gets("kubelet", "prod/app", "signed", "status 403", "there is no such signer")
	g.gets("kubelet", "prod/multi", "amd64", "status 403")
	g.atoll("status", "gate 1 of the policy can admit no new image")
}

func TestGatesBetweenRegistries(t *testing.T) {
	origin := gatedOn(startSite(t, 1, enableLogins))
	signed := origin.push("team/app", "signed")
	origin.cosign("sign", "team/app@"+signed)
	late := origin.push("team/app", "late")
	origin.push("team/app", "unsigned")

	cache := origin.another()
	cache.atoll("security signer add release --key " + filepath.Join(origin.dir, "cosign.pub"))
	cache.atoll("upstream add origin.invalid " + origin.Members[0].URL() + " --repositories ** --user kubelet --password-file " + origin.file(origin.secrets["kubelet"]))
	cache.policy("rules: []\n" + signedGate("origin.invalid/**", "enforce") + "- {repositories: [own], signed-by: [release], mode: enforce}")
	cache.has("first pull", cache.http(403, "GET", "/v2/origin.invalid/team/app/manifests/unsigned", ""), notSigned)
	cache.http(403, "HEAD", "/v2/origin.invalid/team/app/manifests/unsigned", "")
	cache.has("first pull", cache.http(200, "GET", "/v2/origin.invalid/team/app/manifests/"+signed, ""), "no-cache")
	origin.pushSBOM("team/app", "sbom", `{"name":"app"}`)
	cache.http(200, "GET", "/v2/origin.invalid/team/app/manifests/sbom", "")
	cache.push("own", "v1")
	cache.http(403, "GET", "/v2/own/manifests/v1", "") // Without logins, nobody is the first pusher.
	cache.http(200, "HEAD", "/v2/own/manifests/v1", "")

	cache.policy("rules: []\nquotas: [{repositories: [origin.invalid/team/app], bytes: 1KiB}]\n" + signedGate("origin.invalid/**", "enforce"))
	origin.http(201, "PUT", "/v2/team/app/manifests/index", index(signed))
	cache.has("beyond the quota", cache.http(403, "GET", "/v2/origin.invalid/team/app/manifests/index", ""), "could not keep it")

	origin.atoll("policy set --stop-images " + origin.file(gateRights+signedGate("team/**", "enforce")))
	origin.atoll("mirror add out --repositories team/** --on-change --to " + cache.Members[0].URL())
	cache.awaitImage("team/app", "signed", signed)
	origin.refused("mirror run out", "")
	origin.atoll("mirror show out", notSigned)
	cache.http(404, "GET", "/v2/team/app/manifests/"+late, "")
	origin.cosign("sign", "team/app@"+late)
	cache.awaitImage("team/app", "late", late)
	cache.http(404, "GET", "/v2/team/app/manifests/unsigned", "")

	manifest := strings.TrimPrefix(origin.as("kubelet", origin.Members[0], "GET", "/v2/team/app/manifests/late", ""), served+" ")
	origin.atoll("gate ban team/app:late --reason leaked")
	origin.http(201, "PUT", "/v2/team/app/manifests/stable", manifest)
	origin.refused("mirror run out", "")
	cache.http(404, "GET", "/v2/team/app/manifests/stable", "") // although the target has that manifest
}
