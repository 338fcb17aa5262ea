package main

import (
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/node/nodetest"
)

func TestEdgeThatIsCutOff(t *testing.T) {
	s := startEdgeSite(t, 1)
	s.atoll("edge group set gpu --open apps/**")
	pulled, warmed, banned, closed := s.image("apps/web", "v1"), s.image("apps/db", "v1"), s.image("apps/web", "bad"), s.image("team/app", "v1")
	e := s.newEdge("ship").start()
	e.pulls("", pulled)
	s.setCut(true)
	e.get("", pulled.tag, "status 503") // The group does not allow it yet.
	s.setCut(false)

	e.stop() // Without a lease, it is ready only when it has the new orders.
	s.atoll("edge group set gpu --offline 1d")
	e.start()
	s.atoll("edge warm apps/db:v1 --group gpu --wait")
	e.pulls("", pulled, "!Warning")
	e.pulls("", banned)
	e.pulls("kubelet", closed)
	s.atoll("gate ban " + banned.digest + " --reason malware")
	s.await("the edge knows of the ban", func() bool { return !e.stores([]byte(banned.digest)) })
	s.frozen.Store(true)
	e.pulls("", pulled, "cut off")
	s.setCut(true)
	moved := s.image("apps/web", "v1")
	e.stop()
	e.start().get("", "", "status 200")
	e.pulls("", pulled, "cut off")
	e.pulls("", warmed, "cut off")
	for _, path := range []string{closed.tag, closed.blob, strings.Replace(closed.blob, "team/app", "apps/web", 1), banned.tag, banned.blob} {
		e.get("kubelet", path, "status 503")
	}
	if e.stores([]byte(s.secrets["kubelet"])) || e.stores([]byte("Basic ")) || e.stores([]byte("atolle_")) {
		t.Error("the edge stores a secret")
	}

	s.setCut(false)
	s.await("the edge is back", func() bool { return strings.Contains(e.send("", "HEAD", moved.tag), moved.digest) })
	s.atoll("edge group set gpu --offline 1s")
	s.await("the edge has the new orders",
		func() bool { _, err := s.try("edge warm apps/db:v1 --group gpu --wait"); return err == nil })
	s.setCut(true)
	s.await("its time is over", func() bool { return strings.Contains(e.send("", "GET", warmed.tag), "status 503") })
}

func startShip(t *testing.T) (*edgeSite, *testEdge) {
	s := startEdgeSite(t, 1)
	s.atoll("edge group set gpu --open apps/** --offline 1d")
	return s, s.newEdge("ship").start()
}

func TestEdgeServesBesideAnEmptyCluster(t *testing.T) {
	s, e := startShip(t)
	image := s.image("apps/web", "v1")
	e.pulls("", image)
	empty := nodetest.Start(t, 1)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: empty.Members[0].Config.Registry.Listen})
	proxy.Transport = &http.Transport{DisableKeepAlives: true}
	s.fault.Store(new(func(w http.ResponseWriter, r *http.Request) bool {
		proxy.ServeHTTP(w, r)
		return true
	}))
	e.pulls("", image, "cut off")
	e.awaitLog("does not know this edge")
	e.restart().pulls("", image, "cut off")

	s.atoll("edge group remove gpu")
	s.fault.Store(nil)
	s.await("its own cluster has ended the time offline", func() bool { return strings.Contains(e.send("", "GET", image.tag), "status 503") })
}

func TestEdgeIsNotCutOffByOneRequest(t *testing.T) {
	s, e := startShip(t)
	e.pulls("", s.image("apps/web", "v1"))
	moved := s.image("apps/web", "v1")
	s.fault.Store(new(func(_ http.ResponseWriter, r *http.Request) bool {
		if strings.Contains(r.URL.Path, "/broken/") {
			panic(http.ErrAbortHandler)
		}
		return false
	}))
	e.get("", "apps/broken/manifests/v1", "status 503", "has not kept this")
	e.pulls("", moved, "!Warning")
}

func TestEdgeKeepsTagsThatOnlyOthersDeny(t *testing.T) {
	s, e := startShip(t)
	image := s.image("apps/web", "v1")
	e.pulls("", image)
	banned := s.image("apps/web", "v1")
	s.atoll("gate ban " + banned.digest + " --reason malware")
	s.has("a pusher's look", e.send("ci", "HEAD", banned.tag), banned.digest)
	s.fault.Store(new(func(w http.ResponseWriter, r *http.Request) bool { http.NotFound(w, r); return true }))
	e.pulls("", image, "cut off")
}

func TestEdgeWarmingMovesNoTagBack(t *testing.T) {
	s, e := startShip(t)
	s.image("apps/web", "v1")
	asked, release := s.holdFrames()
	s.atoll("edge warm apps/web:v1 --group gpu")
	<-asked
	moved := s.image("apps/web", "v1")
	e.get("", moved.tag, moved.digest)
	release()
	s.await("the image is warm", func() bool { return strings.Contains(e.log.String(), "the image is warm") })
	s.setCut(true)
	e.get("", moved.tag, moved.digest, "cut off")
}

func TestEdgesKeepWhatASignerStillVouchesFor(t *testing.T) {
	s := startEdgeSite(t, 1)
	key := s.addRelease()
	s.policy(edgeRights + signedGate("team/**", "enforce"))
	s.atoll("edge group set gpu --open team/** --offline 1d")
	e := s.newEdge("one").start()
	admit := func(repository string) edgeImage {
		image := s.image(repository, "v1")
		s.admitAndUnsign(key, repository, image.digest)
		e.pulls("", image)
		s.await("the edge has the image", func() bool { return e.stores(image.layer) && e.stores([]byte(image.digest)) })
		return image
	}
	kept, dropped := admit("team/app"), admit("team/old")
	s.atoll("security signer change release --repositories team/app")
	s.await("the edge has dropped one image", func() bool { return !e.stores([]byte(dropped.digest)) })
	s.setCut(true)
	e.pulls("", kept)
}
