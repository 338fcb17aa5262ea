package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/api/edges"
	"github.com/atollregistry/atoll/node/edge"
	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/settings"
)

func TestEdgesLeaveDecisionsToTheCluster(t *testing.T) {
	s := startEdgeSite(t, 3)
	one, two := s.newEdge("one").start(), s.newEdge("two").start()
	image := s.image("team/app", "latest")
	var crowd sync.WaitGroup
	for range 8 {
		crowd.Go(func() {
			if got := one.send("kubelet", http.MethodGet, image.blob); !strings.Contains(got, bytesOf(image.layer)) {
				t.Error(got)
			}
		})
	}
	crowd.Wait()
	var usage edges.EdgeUsage
	s.await("the edge has reported", func() bool {
		usage = s.site.printed[[]edges.Edge]("edge list")[0].Usage
		return usage.Served == 8*layerBytes && usage.FromCluster > 0
	})
	if usage.FromCluster != layerBytes {
		t.Errorf("eight clients cost %+v", usage)
	}
	s.has("a page", s.http(200, "GET", "/api/v1/edges?limit=1", ""), `"name":"one"`, `"next":"gpu/one"`)
	s.has("the next", s.http(200, "GET", "/api/v1/edges?limit=1&after=gpu/one", ""), `"name":"two"`, `!"next"`)

	for range 3 { // A moved tag shows at once.
		image = s.image("team/app", "latest")
		one.pulls("kubelet", image)
		two.pulls("kubelet", image)
	}
	s.has("a range", one.send("kubelet", "GET", image.blob, "Range", "bytes=70000-"), "status 206", bytesOf(image.layer[70000:]))
	s.has("a range beyond", one.send("kubelet", "GET", image.blob, "Range", "bytes=900000-"), "status 416")
	s.has("a push", one.send("ci", "POST", "team/app/blobs/uploads/"), "status 405", "push to "+s.balancer.Listener.Addr().String())
	one.get("kubelet", "team/app/tags/list", `["latest"]`)
	one.get("ci", "../api/v1/tags/list", "status 404", "this is an edge")

	// Having the bytes is no right, and neither is another client's grant.
	s.image("other/app", "latest")
	for _, path := range []string{image.tag, image.manifest, image.blob} {
		s.has(path, one.send("", "GET", path, "Range", "bytes=70000-"), "status 401", "/token")
		s.has(path, one.send("other", "GET", path, "Range", "bytes=70000-"), "status 403")
	}
	one.get("other", strings.Replace(image.blob, "team", "other", 1), "status 404")
	s.atoll("gate ban " + image.digest + " --reason malware")
	one.get("kubelet", image.manifest, "status 403", "malware")
	s.atoll("robot disable kubelet")
	one.get("kubelet", image.blob, "status 401")

	s.Members[2].Crash()
	s.Members[0].WaitReady()
	s.await("the edge pulls without a node", func() bool { return strings.Contains(one.send("ci", "GET", image.blob), bytesOf(image.layer)) })
}

func TestEdgesOpenOnlyWhatWasAskedFor(t *testing.T) {
	audit := filepath.Join(t.TempDir(), "audit.log")
	s := startEdgeSite(t, 1, func(cfg *settings.Config) { cfg.Audit.File, cfg.Audit.Pulls = audit, true })
	s.atoll("project add secret --visibility private --owner user:lea")
	e, app, secret := s.newEdge("one").start(), s.image("team/app", "v1"), s.image("secret/app", "v1")
	e.get("", app.tag, "status 401")
	s.atoll("edge group set gpu --open **")
	e.pulls("", app)
	e.get("", secret.tag, "status 401")
	s.atoll("repository access team/app", "everybody who reaches an edge of the group gpu")
	s.atoll("repository access secret/app", "!edge")
	s.has("past the edge", s.as("other", s.Members[0], "GET", "/v2/"+app.tag, ""), "status 403")
	s.has("without a pass", s.as("other", s.Members[0], "GET", "/v2/"+app.tag, "", "Atoll-Edge", "gpu"), "status 403")
	s.atoll("edge group set gpu --open secret/app")
	e.pulls("", secret)
	e.get("", app.blob, "status 401")
	log, _ := os.ReadFile(audit)
	s.has("the audit log", string(log), `"edge":"gpu/one"`, "edge enroll", "edge group set", "!atolle_")

	copyFrom := func(image, login string) {
		s.succeeds("skopeo", "--insecure-policy", "copy", "--src-tls-verify=false", login, "docker://"+e.address+"/"+image, "dir:"+t.TempDir())
	}
	copyFrom("secret/app:v1", "--src-no-creds")
	copyFrom("team/app:v1", "--src-creds=kubelet:"+s.secrets["kubelet"])
}

func TestRemovedEdgesGetNothing(t *testing.T) {
	s := startEdgeSite(t, 1)
	one, two, image := s.newEdge("one").start(), s.newEdge("two").start(), s.image("team/app", "v1")
	one.pulls("kubelet", image)
	var identity struct{ Pass string }
	if content, err := os.ReadFile(filepath.Join(one.cfg.Data, "edge-identity.json")); err != nil || json.Unmarshal(content, &identity) != nil {
		t.Fatal(err)
	}
	s.http(204, "GET", "/v2/"+image.blob, "", "Atoll-Edge", identity.Pass)
	s.http(403, "POST", "/edge/v1/resolve", `{"id":"none","platform":"linux/amd64"}`, "Atoll-Edge", identity.Pass)
	s.refused("edge remove on --group gpu", "check the name")
	s.atoll("edge remove one --group gpu", "atoll edge revoke 1")
	s.http(403, "GET", "/v2/"+image.blob, "", "Atoll-Edge", identity.Pass)
	for _, path := range []string{"report", "renew", "resolve", "review", "frames", "track"} {
		s.has(path, s.http(403, "POST", "/edge/v1/"+path, "{}", "Atoll-Edge", identity.Pass), "edge_removed")
	}
	if one.isRefused("was removed"); one.stores(image.layer) {
		t.Error("the removed edge has kept its cache")
	}
	s.atoll("edge list", "two", "!gpu one")
	one.launch().isRefused("was removed")

	s.atoll("edge revoke 1 --group gpu")
	s.newEdge("three").launch().isRefused("was revoked")
	two.stop()
	two.start().pulls("kubelet", image)
	s.atoll("edge revoke 1 --group gpu --remove-edges")
	two.isRefused("was revoked")
	s.write("token", s.atoll("edge token --group gpu --ttl 1s"))
	s.await("the token has expired", func() bool { return len(s.site.printed[[]edges.EdgeToken]("edge tokens --group gpu")) == 0 })
	two.launch().isRefused("has expired")

	s.newToken()
	one.start().pulls("kubelet", image)
	s.atoll("edge group remove gpu")
	s.atoll("edge group set gpu")
	s.atoll("status", "no edge can serve in group gpu")
	one.get("kubelet", image.blob, "status 503")
	s.newToken()
	s.await("the edge has found the new token", func() bool { return strings.Contains(one.send("kubelet", "GET", image.blob), bytesOf(image.layer)) })
}

func TestForeverReachesEdges(t *testing.T) {
	s := startEdgeSite(t, 1)
	s.atoll("edge group set gpu --open team/** --offline 1d")
	leaked, kept := s.image("team/app", "leaked"), s.image("team/app", "kept")
	here, away := s.newEdge("here").start(), s.newEdge("away").start()
	for _, e := range []*testEdge{here, away} {
		e.pulls("", leaked)
		e.pulls("", kept)
		s.await("the edge has the image", func() bool { return e.stores(leaked.layer) && e.stores([]byte(leaked.digest)) })
	}
	away.stop()
	s.atoll("delete team/app:leaked --forever")
	for _, e := range []*testEdge{here, away.start()} {
		s.await("the image is gone from "+e.cfg.Name, func() bool { return !e.stores(leaked.layer) && !e.stores([]byte(leaked.digest)) })
		if !e.stores(kept.layer) {
			t.Errorf("%s has also dropped the other image", e.cfg.Name)
		}
	}
}

func TestEdgeGroupsInFilesAndPages(t *testing.T) {
	s := startEdgeSite(t, 1)
	file := s.write("edges.yaml", `edge-groups: {gpu: {open: ["apps/**"], offline: 7d, warm: [{repositories: "apps/**"}]}}`)
	s.atoll("cluster apply -f "+file, "the newest 1 of apps/**:*")
	s.atoll("cluster apply -f "+file, "!gpu")
	s.atoll("edge group list", "gpu apps/** 7d - 1 1")
	s.atoll("cluster dump", "edge-groups:", "offline: 7d", "newest: 1")
	s.refused("cluster apply -f "+s.write("wrong.yaml", `edge-groups: {ship: {offline: 7d}}`), "opens no repository")

	s.push("apps/web", "v1")
	post := func(status int, form string) string {
		t.Helper()
		return s.http(status, "POST", "/ui/edges?group=gpu", "group=gpu&"+form, "Content-Type", "application/x-www-form-urlencoded")
	}
	s.write("token", regexp.MustCompile(`atolle_\w+`).FindString(post(200, "do=token&number=1")))
	e := s.newEdge("one").start()
	s.has("a mistake", post(400, "do=save&warmers=everybody"), `value="everybody"`)
	for _, form := range []string{
		"do=save&number=0&warmers=robot:ci", "do=warm&image=apps/web:v1", "do=stop&repository=apps/web&reference=v1", "do=rule&repositories=app&tags=v*",
		"do=remove-rule&repositories=apps/**", "do=revoke&id=1", "do=remove&name=one&revoke=true",
	} {
		post(200, form)
	}
	e.isRefused("was revoked")
	s.atoll("edge group list", "gpu - - robot:ci 1 0")
	s.atoll("cluster apply --prune -f "+s.write("none.yaml", "edge-groups: {ship: {}}"), "gpu")
	s.has("the groups", s.http(200, "GET", "/ui/edges", ""), "group=ship", "!group=gpu")
	s.atoll("edge group remove ship")
	s.has("the page", s.http(200, "GET", "/ui/edges", ""), "No edges")
}

func TestEdgeNamesAllMistakes(t *testing.T) {
	err := edge.Run(t.Context(), edge.Config{Join: []string{"http://registry.invalid", "https://ann:hunter22@registry.invalid"}, Name: "a b", Zone: "/rack", TLSKey: "key"})
	(&site{t: t}).has("the error", fmt.Sprint(err), "--plain-http", "without a login", "--data", "--name", "--zone", "--max-size", "--tls-cert", "!hunter22")
}

func TestEdgesFeedEachOtherThroughAnyNode(t *testing.T) {
	s, layer := startEdgeSite(t, 3), nodetest.Bytes(99, 3<<20)
	if _, err := s.PushImage("team/app", "v1", [][]byte{layer}, s.Members...); err != nil {
		t.Fatal(err)
	}
	s.atoll("edge remove gone --group gpu --force") // Tickets must have the new epoch.
	for _, name := range []string{"one", "two", "three"} {
		s.newEdge(name).start().get("kubelet", "team/app/blobs/"+nodetest.Digest(layer), bytesOf(layer))
	}
	s.await("two edges have it from neighbours", func() bool {
		var sum uint64
		for _, e := range s.site.printed[[]edges.Edge]("edge list") {
			sum += e.Usage.FromNeighbours
		}
		return sum == 2*uint64(len(layer))
	})
}

func TestEdgeLetsAClientWaitForASlowBlob(t *testing.T) {
	s := startEdgeSite(t, 1)
	s.atoll("edge group set gpu --open team/**")
	e, image := s.newEdge("one").start(), s.image("team/app", "v1")
	_, release := s.holdFrames()
	answer, err := (&http.Client{Timeout: time.Minute}).Get("http://" + e.address + "/v2/" + image.blob)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	release()
	if got, err := io.ReadAll(answer.Body); !bytes.Equal(got, image.layer) {
		t.Errorf("the client gets %s with %d bytes: %v", answer.Status, len(got), err)
	}
}

func TestEdgeEnrolmentsAreBounded(t *testing.T) {
	s := startEdgeSite(t, 1)
	s.await("wrong tokens are throttled", func() (throttled bool) {
		for range 100 {
			throttled = strings.Contains(s.as("other", s.Members[0], "POST", "/edge/v1/enroll", `{"name":"x","token":"wrong"}`), "status 429")
		}
		return throttled
	})
	s.fault.Store(new(func(_ http.ResponseWriter, r *http.Request) bool { r.Header.Del("Atoll-Edge"); return false }))
	e := s.newEdge("one").launch()
	s.await("the edge names the header", func() bool { return strings.Contains(e.log.String(), "no header Atoll-Edge") })
	if enrolled := strings.Count(e.log.String(), "the edge serves"); enrolled != 1 {
		t.Errorf("the edge has enrolled %d times", enrolled)
	}
	s.newToken()
	s.atoll("edge remove one --group gpu --force --revoke-tokens")
	if left := s.site.printed[[]edges.EdgeToken]("edge tokens --group gpu"); len(left) > 0 {
		t.Errorf("the host may still have one of %v", left)
	}
}

func TestEdgeRenewsOldCredentials(t *testing.T) {
	s := startEdgeSite(t, 1)
	e, image := s.newEdge("one").start(), s.image("team/app", "v1")
	e.stop()
	s.atoll("edge revoke 1 --group gpu")                                                       // So it can't enrol instead.
	file, old := filepath.Join(e.cfg.Data, "edge-identity.json"), s.balancer.Certificate().Raw // That one is from 1970.
	var identity map[string]any
	content, readErr := os.ReadFile(file)
	if err := errors.Join(readErr, json.Unmarshal(content, &identity)); err != nil {
		t.Fatal(err)
	}
	identity["certificate"] = old
	content, _ = json.Marshal(identity)
	filetest.Write(t, file, content)
	e.start()
	s.await("the edge has stored a new certificate", func() bool {
		var stored struct{ Certificate []byte }
		content, _ := os.ReadFile(file)
		return json.Unmarshal(content, &stored) == nil && !bytes.Equal(stored.Certificate, old)
	})
	e.pulls("kubelet", image)
}
