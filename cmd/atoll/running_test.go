package main

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/gateway/gatewaytest/issuertest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/node"
)

const anyRule = "rules: [{repositories: [none], subjects: [anonymous], rights: [pull]}]\n"

// reportOf returns the command by which prod reports some lines, in which HOST stands for the registry.
func (s *site) reportOf(lines ...string) string {
	_, host, _ := strings.Cut(s.Members[0].URL(), "://")
	return "running report prod " + folderOf(s.t, "list", strings.ReplaceAll(strings.Join(lines, "\n")+"\n", "HOST", host)) + "/list"
}

func TestRulesSpareWhatRuns(t *testing.T) {
	s := startSite(t, 1)
	r := s.holdRelease()
	s.push("team/app", "template")
	idle := s.push("team/app", "idle")
	s.push("team/app", "newest")
	report := s.reportOf("HOST/team/app@"+r.amd64.Digest.String()+" web", "localhost:1/team/app:template nightly", "quay.io/other/tool db")
	s.atoll(report, "4 new, 0 gone, 1 from other") // The digest is also in team/copy.
	s.atoll(report, "0 new, 0 gone")
	s.refused(s.reportOf(""), "--allow-empty")
	s.atoll("running list team/app:v1", "prod web", "!nightly")
	s.atoll("running list --elsewhere", "quay.io/other/tool:latest prod db", "!team/app")
	s.has("the image's page", s.http(200, "GET", "/ui/image?repository=team/app&reference=v1", ""), "Where it runs", "prod: web")
	s.has("the list's page", s.http(200, "GET", "/ui/running", ""), "nightly")
	s.has("the reporters' page", s.http(200, "GET", "/ui/running?show=reporters", ""), "Remove prod?")

	s.policy(anyRule + `retention: [{repositories: [team/app], keep: {tags: [newest]}}]`)
	s.atoll("retention plan", "idle", "!template")
	s.atoll("retention run --forever")
	s.http(404, "GET", "/v2/team/app/manifests/"+idle, "")
	for _, held := range []any{r.index.Digest, r.amd64.Digest, r.arm64.Digest, r.referrer.Digest, cosignTag(r.index.Digest.String()), "template"} {
		s.http(200, "GET", fmt.Sprint("/v2/team/app/manifests/", held), "")
	}
	s.atoll("running reporter remove prod", "4 images")
	s.atoll("retention run")
	s.atoll("tag list team/app", "!template")
}

func TestUntaggedImagesGetNotice(t *testing.T) {
	s := startSite(t, 1)
	pushByDigest := func(tag string) string {
		stray := index(s.push("shop/web", tag))
		s.http(201, "PUT", "/v2/shop/web/manifests/"+sum(stray), stray)
		return sum(stray)
	}
	idle, runs, moved := pushByDigest("1"), pushByDigest("2"), s.push("shop/web", "stable")
	s.atoll(s.reportOf("shop/web@" + runs))
	s.push("shop/web", "stable")
	s.push("shop/web", cosignTag(idle))
	s.atoll("cluster settings set collect.grace 1s")
	s.atoll("cluster settings set collect.untagged 1s")
	s.awaitOutput("retention plan", "collect.untagged: untagged")
	s.atoll("retention plan", idle[:19], "!"+runs[:19], "!"+moved[:19], "!.sig")
	s.atoll("cluster settings set retention.notice 1s")
	s.awaitOutput("image list shop/web --deleted", idle)
	s.has("a pull", s.http(404, "GET", "/v2/shop/web/manifests/"+idle, ""), "MANIFEST_UNKNOWN", "atoll image restore shop/web@"+idle)
	s.atoll("cluster gc", "images without a tag stay")
	s.atoll("image list shop/web --untagged", runs, moved)
}

// For many tags, the command lists all that runs instead of asking about each.
func TestDeletingManyTagsAsksAboutWhatRuns(t *testing.T) {
	s := startSite(t, 1)
	image := index(s.push("shop/web", "stable"))
	for i := range 120 {
		s.http(201, "PUT", fmt.Sprint("/v2/shop/web/manifests/build-", i), image)
	}
	s.atoll(s.reportOf("HOST/shop/web@"+sum(image)+" web", "HOST/shop/web:build-77 nightly"))
	s.refused("delete shop/web:build-*", "--yes")
	s.has("stderr", s.warnings("delete shop/web:build-* --dry-run"), "runs at prod: nightly", "!prod: web")
	s.has("stderr", s.warnings("delete shop/web:build-* --dry-run --forever"), "runs at prod: nightly", "runs at prod: web")
}

func TestDeletingWhatRunsIsConfirmed(t *testing.T) {
	s := startSite(t, 1)
	runs, idle := s.push("shop/web", "stable"), s.push("shop/web", "stable")
	s.push("shop/web", "template")
	s.atoll(s.reportOf("HOST/shop/web@"+runs+" web", "HOST/shop/web:template nightly", "HOST/shop/web:typo test"))
	for _, line := range []string{
		"delete shop/**", "repository delete shop/web", "image delete shop/web@" + runs, "tag delete shop/web:template", "tag delete shop/web:stable --forever",
	} {
		s.refused(line, "--yes")
	}
	s.has("stderr", s.warnings("delete shop/web@"+runs+" --yes"), "runs at prod: web", "!nightly")
	s.atoll("delete shop/web@" + idle)
	s.atoll("gate ban shop/web:template --reason leaked")
	s.atoll("running list --missing", "web deleted 'atoll image restore", "nightly banned", "test absent")
	s.has("the page", s.http(200, "GET", "/ui/running?show=missing", ""), "brings it back")

	s.atoll("cluster settings set retention.history 1s")
	s.await("the idle image has left history", func() bool { return !strings.Contains(s.atoll("image list shop/web --deleted"), idle) })
	s.refused("delete --history shop/web", "--yes")
	s.atoll("image restore shop/web@" + runs)
	s.atoll("delete shop/web@" + runs + " --forever --yes")
	s.atoll("running list --missing", "web absent")

	named := s.push("shop/job", "v1")
	s.http(202, "DELETE", "/v2/shop/job/manifests/v1", "")
	s.atoll(s.reportOf("HOST/shop/job:v1", "ecr.example/shop/job:v7"), "1 from other")
	s.atoll("running list shop/job", named, "!v7")
}

func TestReporterHoldsAndLearnsOnlyItsOwn(t *testing.T) {
	s, prod := startCheckedSite(t, 1), issuertest.NewCluster(t)
	s.policy(`rules: [{repositories: ["**"], subjects: ["robot:root"], rights: [admin]}]`)
	s.push("shop/app", "v1")
	s.addCluster("prod", "--keys "+prod.KeysFile)
	s.atoll("project add pay")
	s.push("pay/app", "v1")
	asPod := " --server " + s.Members[0].URL() + " --ca " + s.ca + " --password-file " + folderOf(t, "token", shopPod(prod)) + "/token"
	report := func(lines ...string) string {
		var out bytes.Buffer
		err := run(t.Context(), strings.Fields(s.reportOf(lines...)+asPod), &out, &out)
		return fmt.Sprint(&out, err)
	}
	s.has("without the permission", report("HOST/shop/app:v1"), "may not report")
	s.policy(`rules: [{repositories: ["shop/**"], subjects: ["group:prod:shop"], rights: [report]},
		{repositories: ["**"], subjects: ["robot:root"], rights: [operate]}]`)
	s.has("with it", report("HOST/shop/app:v1"), "1 new")
	ofPay := func(name string) string {
		report("HOST/shop/app:v1")
		return strings.ReplaceAll(report("HOST/shop/app:v1", "HOST/"+name+":v1", name+":v1", "edge.example/"+name+":v1"), name, "NAME")
	}
	if absent, present := ofPay("pay/none"), ofPay("pay/app"); absent != present || !strings.Contains(present, "not held") {
		t.Errorf("a repository that is there gives\n%s\nand another\n%s", present, absent)
	}
	s.atoll("running list", "shop/app:v1", "!pay/app")
	s.atoll("status", "may not pull, which are not held: prod")

	s.atoll("running reporter remove prod")
	s.atoll(s.reportOf("HOST/shop/app:v1 web", "HOST/pay/app:v1 vault", "quay.io/tool vault") + " --silent-after 1s")
	s.has("under another's name", report("HOST/shop/app:v1"), "belongs to another account")
	s.as("_oidc", shopPod(prod))
	s.has("the list", s.http(200, "GET", "/api/v1/running", ""), "shop/app", "!web", "!vault")
	s.has("the other registries", s.http(200, "GET", "/api/v1/running?show=elsewhere", ""), "!vault")
	s.http(403, "GET", "/api/v1/running?repository=pay/app", "")
	s.http(404, "DELETE", "/api/v1/reporters/prod", "")
	s.awaitOutput("status", "these reporters are silent")
}

func TestRunningImagesComeFirst(t *testing.T) {
	s, _ := startReadingSite(t, 1)
	s.atoll("cluster settings set inventory true")
	pulled, runs := s.pushAlpine("pulled", "3.20.0", "1.2.4-r0"), s.pushAlpine("runs", "3.20.0", "1.2.5-r0")
	s.loadMuslAdvisories("1.2.4-r1")
	s.awaitOutput("security find --package musl", "1.2.4-r0")
	s.awaitOutput("security find --package musl", "1.2.5-r0")
	s.http(200, "GET", "/v2/prod/app/manifests/pulled", "")
	s.atoll(s.reportOf("HOST/prod/app@" + runs + " web"))
	s.has("stderr", s.warnings("gate ban prod/app:runs --reason test --dry-run"), "which runs (prod: web)") // This also puts the pull on record.
	gate := folderOf(t, "policy", anyRule+`gates: [{repositories: ["prod/**"], mode: enforce, signed-by: [nobody]}]`)
	s.refused("policy set "+gate+"/policy", "which runs (prod: web)")

	s.loadMuslAdvisories("1.2.4-r1", "1.2.5-r1")
	s.atoll("security find CVE-2025-1001", "runs at prod: web")
	if found := s.printed[vulnerabilities.Search]("security find CVE-2025-1001"); len(found.Items) != 2 || found.Items[0].Digest != runs {
		t.Errorf("found %+v", found.Items)
	}
	page := s.http(200, "GET", "/ui/find", "")
	if first := strings.Index(page, "runs at prod: web"); first < 0 || first > strings.Index(page, pulled[7:19]) {
		t.Errorf("the running image is not the first of the ranking:\n%s", page)
	}
	s.awaitOutput("log --json", "prod: web")
}

func TestSiteRestartsWithoutItsUpstream(t *testing.T) {
	needtest.Slow(t, "waits for the leader's fetches")
	s := startSite(t, 1)
	hub := registrytest.New(t, registrytest.Options{})
	r := addRelease(hub, "library/app")
	s.atoll("upstream add docker.io " + hub.URL)
	s.atoll(s.reportOf("app:v1 web"), "0 from other")
	s.atoll("running list --missing", "docker.io/library/app:v1 prod web not cached", "--keep-running")
	s.http(200, "GET", "/v2/docker.io/library/app/manifests/v1", "")
	s.awaitOutput("running list --missing", "partly cached")
	s.atoll("upstream change docker.io --keep-running")
	s.has("the dump", s.dump(), "keep-running: true")
	s.await("nothing is missing", func() bool { return !strings.Contains(s.atoll("running list --missing"), "web") })
	hub.Close()
	s.refused("upstream remove docker.io", "--yes")
	for _, platform := range []registrytest.Image{r.amd64, r.arm64} {
		s.http(200, "GET", "/v2/docker.io/library/app/manifests/"+platform.Digest.String(), "")
		s.http(200, "GET", "/v2/docker.io/library/app/blobs/"+platform.Layers[0].Digest.String(), "")
	}
}

func TestMirrorSparesARunningTag(t *testing.T) {
	s := startSite(t, 1)
	source := s.emptySite()
	for i := range 12 {
		source.push("tool", fmt.Sprint(i))
	}
	s.atoll("mirror add in --delete --prefix vendor/ --repositories tool --from " + source.Members[0].URL())
	s.atoll("mirror run in")
	s.atoll(source.reportOf("HOST/tool:1"), "0 from other")
	source.atoll("delete tool:1 tool:2")
	s.atoll("mirror run in")
	s.http(200, "GET", "/v2/vendor/tool/manifests/1", "")
	s.http(404, "GET", "/v2/vendor/tool/manifests/2", "")
}

func TestReportsSurviveARestoreAndAPromotion(t *testing.T) {
	needtest.Slow(t, "starts three sites")
	s := startSite(t, 1)
	restored, standby := s.emptySite(), s.emptySite()
	for _, tag := range []string{"stopped", "runs", "newest"} {
		s.push("shop/web", tag)
	}
	s.policy(anyRule + `retention: [{repositories: ["**"], keep: {newest: 1}}]`)
	s.atoll(s.reportOf("shop/web:stopped"))
	folder := folderOf(t, "token", s.atoll("standby token --name second"))
	standby.atoll("standby follow --token-file " + folder + "/token " + s.Members[0].URL())
	standby.awaitOutput("running list", "stopped")
	s.atoll(s.reportOf("shop/web:runs"))
	s.atoll("backup --blobs --to " + folder + "/backup")
	restored.atoll("cluster restore --from " + folder + "/backup")
	standby.atoll("standby status --wait 1m")
	standby.atoll("standby promote")
	for _, next := range []*site{restored, standby} {
		next.atoll("retention resume")
		next.atoll("retention plan", "stopped", "!runs")
		next.atoll(s.reportOf("shop/web:newest"), "1 new, 1 gone")
	}
}

func TestReportWaitsForARestore(t *testing.T) {
	s := startSite(t, 1)
	s.push("shop/web", "v1")
	s.atoll(s.reportOf("shop/web:v1"))
	var restarted *node.Node
	m := s.Members[0]
	m.Stop()
	m.Options = append(m.Options, func(n *node.Node) { restarted = n })
	m.Start()
	m.WaitReady()
	if err := restarted.Metadata().NoteRestore(t.Context(), "other", 7, false); err != nil {
		t.Fatal(err)
	}
	s.http(503, "PUT", "/api/v1/reporters/prod", `{"lines": "shop/web:v2"}`, "Content-Type", "application/json")
	s.atoll("running list", "shop/web:v1", "!v2")
}
