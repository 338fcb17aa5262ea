package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/api/edges"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/node/nodetest"
)

func TestEdgesAreWarmed(t *testing.T) {
	const indexType = "application/vnd.oci.image.index.v1+json"
	s := startEdgeSite(t, 1)
	intel, arm := s.image("team/model", "intel"), s.image("team/model", "arm")
	s.refused("edge warm team/model:intel --group gpu --wait", "no edge of group gpu is running")
	s.atoll("edge warm stop team/model:intel --group gpu")
	s.refused("edge warm team/model:none --group gpu", "there is no image team/model:none")
	one, two := s.newEdge("one").start(), s.newEdge("two")
	two.cfg.Platform = "linux/arm64"
	two.start()
	platforms := strings.NewReplacer(intel.digest+`"`, intel.digest+`","platform":{"os":"linux","architecture":"amd64"}`,
		arm.digest+`"`, arm.digest+`","platform":{"os":"linux","architecture":"arm64","variant":"v8"}`)
	for tag, content := range map[string]string{"7": index(intel.digest, arm.digest), "half": index(intel.digest)} {
		s.http(201, "PUT", "/v2/team/model/manifests/"+tag, platforms.Replace(content), "Content-Type", indexType)
	}
	s.http(201, "PUT", "/v2/team/model/manifests/other", platforms.Replace(index(arm.digest)), "Content-Type", indexType)
	halves := index(nodetest.Digest([]byte(platforms.Replace(index(intel.digest)))), nodetest.Digest([]byte(platforms.Replace(index(arm.digest)))))
	s.http(201, "PUT", "/v2/team/model/manifests/nested", halves, "Content-Type", indexType)
	s.atoll("edge warm team/model:7 --group gpu --wait --keep 30d", "on 2 of 2 edges")
	s.atoll("edge warm team/model:nested --group gpu --wait", "on 2 of 2 edges")
	until := s.site.printed[edges.WarmImage]("edge warm team/model:7 --group gpu").Until
	if time.Until(until) < 29*24*time.Hour {
		t.Errorf("after a second warming, the image is kept only until %s", until)
	}
	s.atoll("repository access team/model", "the edges of the group gpu fetch")
	if !one.stores(intel.layer) || !two.stores(arm.layer) || one.stores(arm.layer) || two.stores(intel.layer) {
		t.Error("the edges don't have just their own platforms")
	}
	one.get("", intel.blob, "status 401")
	fails := func(image string, says ...string) {
		t.Helper()
		out, err := s.try("edge warm --group gpu --wait " + image)
		s.has(image, fmt.Sprint(out, err), append(says, "the image is missing")...)
	}
	fails("team/model:half", "on 1 of 2", "not on two: team/model: the image has nothing for linux/arm64")
	s.atoll("status", "warming fails on 1 of 2 edges")
	s.has("the page", s.http(200, "GET", "/ui/edges?group=gpu", ""), "nothing for linux/arm64", "team/model:7")
	two.stop()
	s.atoll("gate ban " + s.push("team/model", "bad") + " --reason malware")
	fails("team/model:bad", "malware", "not on two")
	if _, err := s.PushImage("team/model", "huge", [][]byte{make([]byte, 15<<20)}, s.Members...); err != nil {
		t.Fatal(err)
	}
	fails("team/model:huge", "raise --max-size")

	warmAs := func(robot string) string {
		return s.as(robot, s.Members[0], "POST", "/api/v1/edge-groups/gpu/warm", `{"repository":"team/model","reference":"7"}`)
	}
	s.has("no warmer", warmAs("kubelet"), "status 403")
	s.atoll("edge group set gpu --warmer robot:kubelet,robot:other")
	s.has("a warmer", warmAs("kubelet"), "status 200")
	s.has("a warmer that may not pull", warmAs("other"), "status 403")
	s.has("its list", s.as("other", s.Members[0], "GET", "/api/v1/edge-groups/gpu/warm", ""), "status 200", "!team")
	s.has("its rule", s.as("other", s.Members[0], "PUT", "/api/v1/edge-groups/gpu/rules", `{"repositories":"**"}`), "status 403")
}

func TestEdgeRulesWarmAndSpare(t *testing.T) {
	s := startEdgeSite(t, 1)
	e := s.newEdge("one").start()
	s.atoll("edge warm rule add team/** --tags v* --newest 2 --group gpu")
	for _, tag := range []string{"v1", "v2", "v3"} {
		image := s.image("team/app", tag)
		s.await(tag+" is warm", func() bool { return e.stores(image.layer) })
	}
	s.image("team/app", "nightly")
	s.atoll("edge warm list --group gpu", "team/app:v2", "team/app:v3", "!app:v1", "!nightly")
	s.policy(edgeRights + `retention: [{repositories: ["**"], keep: {newest: 1}}]`)
	s.atoll("retention run")
	e.get("ci", "team/app/tags/list", `["nightly","v2","v3"]`)
	s.atoll("edge warm rule remove team/** --tags v* --group gpu")
	s.atoll("retention plan", "tag v2", "tag v3")
}

func TestEdgesWarmImagesOfUpstreams(t *testing.T) {
	s, hub := startEdgeSite(t, 1), registrytest.New(t, registrytest.Options{})
	e, own, layer := s.newEdge("one").start(), s.image("team/app", "v1"), nodetest.Bytes(99, layerBytes)
	hub.Image("team/app", "v1", layer)
	s.atoll("upstream add hub.invalid " + hub.URL)
	s.refused("edge warm hub.invalid/team/app:none --group gpu", "there is no image")
	s.refused("edge warm other.invalid/team/app:v1 --group gpu", "there is no image")
	s.atoll("edge warm hub.invalid/team/app:v1 --group gpu --wait", "on 1 of 1")
	if !e.stores(layer) || e.stores(own.layer) {
		t.Error("the edge does not have just the upstream's image")
	}
	e.get("ci", "hub.invalid/team/app/blobs/"+nodetest.Digest(layer), bytesOf(layer))
}

func TestWarmWaitsForTheEdgesOfAFailedNode(t *testing.T) {
	s := startEdgeSite(t, 3)
	image, failing := s.image("team/app", "v1"), s.Members[2]
	near, far := s.newEdge("near"), s.newEdge("far")
	near.cfg.Join, far.cfg.Join = []string{s.Members[0].URL()}, []string{failing.URL()}
	near.start()
	far.start()
	failing.Crash()
	s.await("the cluster takes writes",
		func() bool { _, err := s.try("edge warm team/app:v1 --group gpu"); return err == nil })
	s.await("one edge is warm", func() bool { return near.stores(image.layer) })
	s.refused("edge warm team/app:v1 --group gpu --wait --timeout 3s", failing.Config.Name)
}
