package main

import (
	"fmt"
	"strings"
	"testing"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
)

// pullWhole has the cache fetch an image with its blobs.
func (s *site) pullWhole(repository, tag string, image registrytest.Image) {
	s.t.Helper()
	s.serves(repository, tag, image.Digest.String())
	for _, blob := range append(image.Layers, image.Config) {
		s.http(200, "GET", "/v2/"+repository+"/blobs/"+blob.Digest.String(), "")
		s.awaitOutput("image layers", blob.Digest.String())
	}
}

func TestMinimumAgeOfAnUpstream(t *testing.T) {
	s := startSite(t, 1, enableLogins)
	s.beRobot("root", "--group admins")
	hub := registrytest.New(t, registrytest.Options{})
	good := hub.Image("app", "v1", []byte("good"))
	s.atoll("upstream add hub " + hub.URL)
	s.pullWhole("hub/app", "v1", good)
	s.refused("upstream change hub --min-age soon", "min-age")
	s.atoll("upstream change hub --min-age 3d --min-age-exempt own/*", "holds back images younger than 3d outside own/*")
	s.has("the dump", s.dump(), "min-age: 3d", "min-age-exempt: [own/*]")
	s.has("the form", s.http(200, "GET", "/ui/upstreams", ""), `name="min-age" value="3d"`)
	s.serves("hub/own/app", "v1", hub.Image("own/app", "v1", []byte("exempt")).Digest.String())

	platform := hub.Image("app", "", []byte("young"))
	young, added := hub.Index("app", "v1", platform.Descriptor).Digest.String(), hub.Image("app", "v2", []byte("added")).Digest.String()
	hub.Tag("app", cosignTag(good.Digest.String()), platform.Digest)
	s.serves("hub/app", "v1", good.Digest.String())
	for _, name := range []string{"v2", young, platform.Digest.String(), cosignTag(good.Digest.String())} {
		s.has(name, s.http(403, "GET", "/v2/hub/app/manifests/"+name, ""), "held back for another 7", "atoll gate except")
	}
	s.has("the tags", s.http(200, "GET", "/v2/hub/app/tags/list", ""), `"v1"`, `!"v2"`)
	s.atoll("upstream waiting hub", young+" v1", added+" v2", "!"+good.Digest.String())
	s.has("the page", s.http(200, "GET", "/ui/waiting", ""), added)
	s.refused("image export hub/app:v2 --to "+t.TempDir(), "held back")

	s.refused("gate ban hub/app:v1 --reason hijacked", "name the one that you mean")
	s.atoll("gate except hub/app:v1 --ttl 1h --reason fix", young)
	s.serves("hub/app", "v1", young)
	s.serves("hub/app", platform.Digest.String(), platform.Digest.String())
	fix := hub.Image("app", "v1", []byte("not seen yet")).Digest.String()
	s.atoll("gate except hub/app:v1 --ttl 1h --reason fix", fix)
	s.serves("hub/app", "v1", fix)
	s.apply("upstreams: {hub: {min-age-mode: report}}", "")
	s.serves("hub/app", "v2", added)
	s.atoll("upstream waiting", added)
}

func TestSignaturesHaveNoMinimumAge(t *testing.T) {
	s := startSite(t, 1)
	hub := registrytest.New(t, registrytest.Options{})
	image := hub.Image("app", "v1", []byte("good"))
	layer := hub.Blob("app", "application/vnd.dev.cosign.simplesigning.v1+json", []byte("signed"))
	content := fmt.Appendf(nil, `{"schemaVersion":2,"config":%s,"layers":[%s]}`, s.encode(image.Config), s.encode(layer))
	signature := hub.Manifest("app", cosignTag(image.Digest.String()), image.MediaType, content)
	s.atoll("upstream add hub --min-age 3d " + hub.URL)
	s.serves("hub/app", cosignTag(image.Digest.String()), signature.Digest.String())
	hub.Tag("app", "v1", signature.Digest)
	s.http(403, "GET", "/v2/hub/app/manifests/v1", "")
}

func TestWithdrawalsAreNoticed(t *testing.T) {
	s := startSite(t, 1)
	hub := registrytest.New(t, registrytest.Options{})
	s.atoll("upstream add hub --ttl 0 " + hub.URL)
	good := hub.Image("app", "v1", []byte("good"))
	s.pullWhole("hub/app", "v1", good)
	bad := hub.Image("app", "v1", []byte("bad"))
	hub.Tag("app", "v2", bad.Digest)
	s.pullWhole("hub/app", "v1", bad)
	s.pullWhole("hub/app", "v2", bad)
	hub.Delete("app", "v2")
	hub.Delete("app", bad.Digest.String())
	s.serves("hub/app", "v1", hub.Image("app", "v1", []byte("repaired")).Digest.String())

	s.serves("hub/app", "v2", bad.Digest.String())
	s.has("the tags", s.http(200, "GET", "/v2/hub/app/tags/list", ""), `"v2"`)
	s.has("stderr", s.warnings("tag list hub/app"), "has withdrawn v2")
	s.has("stderr", s.warnings("image export hub/app:v2 --to "+t.TempDir()), "has withdrawn")
	s.has("the page", s.http(200, "GET", "/ui/image?repository=hub/app&reference=v2", ""), ">withdrawn<")
	s.has("the list's page", s.http(200, "GET", "/ui/waiting?withdrawn", ""), "served, withdrawn soon")
	if events := s.atoll("repository events --action image_withdrawn"); strings.Count(events, "image_withdrawn") != 1 {
		t.Errorf("the events are %s", events)
	}
	mend := hub.Inject(t, ".", registrytest.Status(503))
	s.serves("hub/app", "v1", good.Digest.String())
	mend()

	ban := "gate ban hub/app@" + bad.Digest.String() + " --with-derived --reason hijacked"
	status, _ := s.try("status")
	s.has("the status", status, "!gate ban", "atoll upstream withdrawn")
	s.atoll("upstream change hub --min-age 3d --min-age-mode report")
	status, _ = s.try("status")
	s.has("the status", status, "degraded", ban)
	s.atoll(ban)
	s.has("the tags", s.http(200, "GET", "/v2/hub/app/tags/list", ""), `!"v2"`)
	s.atoll("status", "!withdrawn")
}

func TestTagLeavesAWithdrawnImageOnlyForAWholeOne(t *testing.T) {
	s := startSite(t, 1)
	hub := registrytest.New(t, registrytest.Options{})
	release := func(version string) (index string, amd64, arm64 registrytest.Image) {
		amd64 = hub.Image("app", "", []byte(version+" for amd64"))
		arm64 = hub.Image("app", "", []byte(version+" for arm64"))
		amd64.Platform = &v1.Platform{OS: "linux", Architecture: "amd64"}
		arm64.Platform = &v1.Platform{OS: "linux", Architecture: "arm64"}
		return hub.Index("app", "v1", amd64.Descriptor, arm64.Descriptor).Digest.String(), amd64, arm64
	}
	s.atoll("upstream add hub --ttl 0 --min-age 10s --min-age-exempt app " + hub.URL) // The age brings a round each second.
	old, used, _ := release("old")
	s.serves("hub/app", "v1", old)
	s.pullWhole("hub/app", used.Digest.String(), used)

	mend := hub.Inject(t, "/blobs/", registrytest.Status(404))
	hub.Delete("app", "v1")
	s.awaitOutput("upstream withdrawn", old)
	repaired, used, unused := release("repaired")
	looks := hub.Count("/manifests/v1")
	s.await("another round", func() bool { return hub.Count("/manifests/v1") >= looks+3 })
	s.atoll("tag list hub/app --json", old, "!"+repaired)

	mend()
	s.awaitOutput("tag list hub/app --json", repaired)
	hub.Inject(t, ".", registrytest.Status(503))
	s.serves("hub/app", "v1", repaired)
	s.pullWhole("hub/app", used.Digest.String(), used)
	if hub.Count(unused.Digest.String()) > 0 {
		t.Error("a platform was fetched that nobody had pulled")
	}
}

func TestMinimumAgeOfAMirror(t *testing.T) {
	s := startSite(t, 1, enableLogins)
	s.beRobot("root", "--group admins")
	source := s.emptySite()
	good, old := source.push("app", "v1"), source.push("old", "v1")
	s.refused("mirror add out --repositories ** --min-age 3d --to "+source.Members[0].URL(), "copies from another registry")
	s.atoll("mirror add in --prefix vendor/ --repositories ** --from " + source.Members[0].URL())
	s.atoll("mirror run in")
	s.atoll("mirror change in --min-age 3d")
	s.has("the form", s.http(200, "GET", "/ui/mirror?name=in", ""), `name="min-age" value="3d"`)
	young, added, attached := source.push("app", "v1"), source.push("app", "v2"), source.attach("app", good)
	source.atoll("repository delete old")
	s.atoll("mirror run in", "held back", "faults: 0")
	s.serves("vendor/app", "v1", good)
	for _, name := range []string{young, added, attached} {
		s.http(404, "GET", "/v2/vendor/app/manifests/"+name, "")
	}
	s.serves("vendor/old", "v1", old)
	s.atoll("upstream withdrawn", "vendor/old@"+old)
	s.atoll("gate except vendor/app:v2 --ttl 1h --reason fix")
	s.awaitImage("vendor/app", "v2", added)
}

// pushOn pushes an image whose layers have these texts.
func (s *site) pushOn(repository, tag string, texts ...string) string {
	s.t.Helper()
	var layers [][]byte
	for _, text := range texts {
		layers = append(layers, []byte(text))
	}
	digest, err := s.PushImage(repository, tag, layers, s.Members[0])
	if err != nil {
		s.t.Fatal(err)
	}
	return digest
}

func TestTraceAndBanWhatIsDerived(t *testing.T) {
	s := startSite(t, 1, enableLogins)
	s.beRobot("ci", "--push **")
	s.pushOn("tool", "good", "base", "honest")
	s.pushOn("shop/app", "early", "base", "malware", "built elsewhere")
	bad := s.pushOn("tool", "bad", "base", "malware")
	s.pushOn("shop/app", "built", "base", "malware", "app")
	s.pushOn("pay/app", "rebased", "other base", "malware")
	clean := s.pushOn("shop/app", "clean", "base", "app")
	s.atoll(s.reportOf("HOST/tool:bad scanner", "HOST/shop/app:built web"))
	s.beRobot("host", "--pull tool --pull shop/**")
	s.http(200, "GET", "/v2/tool/manifests/bad", "")
	s.atoll("image trace "+bad, "robot:host", "prod: scanner", "shop/app:early", "shop/app:built", "runs at prod: web", "pay/app:rebased", "!clean", "!good")
	s.has("a reader's trace", s.http(200, "GET", "/api/v1/image/trace?image=tool:bad", ""), "built", "!robot:host", "!pay/app")

	s.has("stderr", s.warnings("gate ban tool:bad --with-derived --reason hijacked --dry-run"), "also bans pay/app:rebased", "stop shop/app:built")
	s.http(200, "GET", "/v2/shop/app/manifests/built", "")
	ban := s.printed[gates.RulingAnswer]("gate ban tool:bad --with-derived --reason hijacked")
	s.beRobot("later", "--push **")
	s.pushOn("shop/app", "later", "base", "malware", "next")
	for _, name := range []string{"shop/app/manifests/built", "shop/app/manifests/later", "pay/app/manifests/rebased"} {
		s.has(name, s.http(403, "GET", "/v2/"+name, ""), "built on "+bad)
	}
	s.awaitImage("shop/app", "clean", clean)
	s.has("stderr", s.warnings("tag list shop/app"), "later (banned)", "!clean")
	s.atoll("gate revoke " + ban.ID)
	s.http(200, "GET", "/v2/shop/app/manifests/later", "")

	s.pushOn("config-only", "v1", "base")
	s.refused("gate ban config-only:v1 --with-derived --reason hijacked", "no layers of its own")
	s.awaitImage("shop/app", "clean", clean)
}

func TestTwinsAreNotEachOthersBase(t *testing.T) {
	s := startSite(t, 1)
	hub := registrytest.New(t, registrytest.Options{})
	s.atoll("upstream add hub " + hub.URL)
	s.pullWhole("hub/tool", "good", hub.Image("tool", "good", []byte("base"), []byte("honest")))
	first := hub.Image("tool", "first", []byte("base"), []byte("malware"))
	s.pullWhole("hub/tool", "first", first)
	content := fmt.Appendf(nil, `{"schemaVersion":2,"config":%s,"layers":%s,"annotations":{"v":"2"}}`, s.encode(first.Config), s.encode(first.Layers))
	s.serves("hub/tool", "twin", hub.Manifest("tool", "twin", first.MediaType, content).Digest.String())
	s.pushOn("app", "built", "base", "malware", "app")
	clean := s.pushOn("app", "clean", "base", "app")

	s.refused("gate ban hub/tool:twin --with-derived --reason hijacked", "ban that first")
	s.refused("gate ban --with-derived --reason hijacked sha256:"+strings.Repeat("0", 64), "nothing was banned")
	s.atoll("gate ban hub/tool:first --with-derived --reason hijacked")
	s.http(403, "GET", "/v2/app/manifests/built", "")
	s.serves("app", "clean", clean)
}

func TestOutageAndForwardMoveWithdrawNothing(t *testing.T) {
	s := startSite(t, 1)
	hub := registrytest.New(t, registrytest.Options{})
	s.atoll("upstream add hub --ttl 0 " + hub.URL)
	old, tool := hub.Image("app", "v1", []byte("old")), hub.Image("tool", "v1", []byte("tool"))
	s.pullWhole("hub/app", "v1", old)
	s.pullWhole("hub/tool", "v1", tool)
	rebuilt := hub.Image("app", "v1", []byte("rebuilt"))
	hub.Delete("app", old.Digest.String())
	s.pullWhole("hub/app", "v1", rebuilt)
	mend := hub.Inject(t, "/manifests/|/tags/", registrytest.Status(404))
	s.serves("hub/app", "v1", rebuilt.Digest.String())
	s.atoll("upstream withdrawn", "!hub/app")

	mend()
	hub.Inject(t, "/tool/", registrytest.Status(404))
	s.serves("hub/tool", "v1", tool.Digest.String())
	s.atoll("upstream withdrawn", tool.Digest.String(), "!hub/app")
	s.atoll("status", "has withdrawn an image of hub/tool:v1", "!health degraded")
}

func TestMinimumAgeHoldsAtAStandby(t *testing.T) {
	needtest.Slow(t, "starts two sites")
	s := startSite(t, 1)
	standby, hub := s.emptySite(), registrytest.New(t, registrytest.Options{})
	good := hub.Image("app", "v1", []byte("good"))
	s.atoll("upstream add hub --ttl 0 " + hub.URL)
	s.pullWhole("hub/app", "v1", good)
	s.atoll("upstream change hub --min-age 3d")
	platform := hub.Image("app", "", []byte("young"))
	young := hub.Index("app", "v1", platform.Descriptor).Digest.String()
	s.serves("hub/app", "v1", good.Digest.String())
	standby.atoll("standby follow --token-file " + folderOf(t, "token", s.atoll("standby token --name second")) + "/token " + s.Members[0].URL())
	standby.atoll("standby status --wait 1m")
	standby.atoll("upstream waiting", young)
	standby.serves("hub/app", "v1", good.Digest.String())
	standby.http(403, "GET", "/v2/hub/app/manifests/"+platform.Digest.String(), "")
	s.atoll("gate except hub/app:v1 --ttl 1h --reason fix")
	standby.awaitImage("hub/app", "v1", young)
	standby.http(200, "GET", "/v2/hub/app/manifests/"+platform.Digest.String(), "")
}

func TestRestoredProjectKeepsTheBanOfItsBase(t *testing.T) {
	s, folder := startSite(t, 1), t.TempDir()
	s.atoll("project add pay")
	s.pushOn("tool", "bad", "malware")
	s.pushOn("pay/app", "v1", "malware", "app")
	s.atoll("gate ban tool:bad --with-derived --reason hijacked")
	s.atoll("backup --blobs --to " + folder)
	restored := s.emptySite()
	restored.atoll("cluster restore --project pay --from " + folder)
	restored.http(403, "GET", "/v2/pay/app/manifests/v1", "")
}
