package main

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/gateway/api/edges"
	"github.com/atollregistry/atoll/node"
	"github.com/atollregistry/atoll/node/edge"
	"github.com/atollregistry/atoll/node/nodetest"
)

const edgeRights = `rules:
- {repositories: ["**"], subjects: ["robot:ci"], rights: [push, delete, operate]}
- {repositories: ["team/**"], subjects: ["robot:kubelet"], rights: [pull]}
- {repositories: ["other/**"], subjects: ["robot:other"], rights: [pull]}
`

// edgeSite is a site with robots, and with a balancer for edges that terminates TLS and sends each request to the next node.
type edgeSite struct {
	*gatedSite
	balancer *httptest.Server
	// While cut is set the balancer breaks all connections, and while frozen is it answers nothing.
	cut, frozen atomic.Bool
	turn        atomic.Uint64
}

func startEdgeSite(t *testing.T, nodes int, configure ...func(*node.Config)) *edgeSite {
	s := &edgeSite{gatedSite: &gatedSite{startSite(t, nodes, append(configure, enableLogins)...), t.TempDir(), map[string]string{}}}
	for _, name := range []string{"ci", "other", "kubelet"} {
		s.secrets[name] = s.atoll("robot add " + name)
	}
	for _, m := range s.Members {
		m.User = url.UserPassword("ci", s.secrets["ci"])
	}
	s.policy(edgeRights)
	proxy := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: s.Members[s.turn.Add(1)%uint64(nodes)].Config.Registry.Listen})
		},
		Transport:    &http.Transport{DisableKeepAlives: true},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	}
	s.balancer = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.frozen.Load() {
			_, _ = io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		}
		if s.cut.Load() {
			panic(http.ErrAbortHandler)
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(s.balancer.Close)
	s.write("ca.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.balancer.Certificate().Raw})))
	s.newToken()
	return s
}

func (s *edgeSite) write(name, text string) string {
	s.t.Helper()
	path := filepath.Join(s.dir, name)
	if err := errors.Join(os.WriteFile(path+".new", []byte(text), 0o600), os.Rename(path+".new", path)); err != nil {
		s.t.Fatal(err)
	}
	return path
}

func (s *edgeSite) newToken() { s.write("token", s.atoll("edge token --group gpu")+"\r\n") }

func (s *edgeSite) setCut(cut bool) {
	s.cut.Store(cut)
	s.frozen.Store(false)
	s.balancer.CloseClientConnections()
}

// edgeImage has the paths of an image's parts below /v2/, and the bytes of its layer.
type edgeImage struct {
	digest, tag, manifest, blob string
	layer                       []byte
}

func (s *edgeSite) image(repository, tag string) edgeImage {
	digest := s.push(repository, tag)
	layer := nodetest.Bytes(s.layers.Load(), layerBytes)
	return edgeImage{digest, repository + "/manifests/" + tag, repository + "/manifests/" + digest, repository + "/blobs/" + nodetest.Digest(layer), layer}
}

type testEdge struct {
	s       *edgeSite
	cfg     edge.Config
	address string
	log     proctest.Output
	stop    func()
	ended   chan struct{}
	err     error
}

func (s *edgeSite) newEdge(name string) *testEdge {
	e := &testEdge{s: s, cfg: edge.Config{
		Join: []string{s.balancer.URL}, CAFile: filepath.Join(s.dir, "ca.crt"), TokenFile: filepath.Join(s.dir, "token"),
		Data: s.t.TempDir(), MaxBytes: 16 << 20, Name: name, Platform: "linux/amd64", Listen: "127.0.0.1:0", PeerListen: "127.0.0.1:0",
	}}
	e.cfg.Log = zerolog.New(&e.log)
	s.t.Cleanup(func() {
		if e.stop(); s.t.Failed() {
			s.t.Logf("edge %s: %v\n%s", name, e.err, &e.log)
		}
	})
	return e
}

func (e *testEdge) launch() *testEdge {
	ctx, cancel := context.WithCancel(context.Background())
	listening := make(chan string, 1)
	e.ended, e.cfg.Listening = make(chan struct{}), func(a net.Addr) { listening <- a.String() }
	e.stop = func() { cancel(); <-e.ended }
	go func() { e.err = edge.Run(ctx, e.cfg); close(e.ended) }()
	select {
	case e.address = <-listening:
	case <-e.ended:
	}
	return e
}

func (e *testEdge) start() *testEdge {
	e.s.t.Helper()
	e.launch().s.await("the edge is ready", func() bool { return proctest.HTTPStatus(e.s.t, "http://"+e.address+"/readyz") == http.StatusOK })
	return e
}

func (e *testEdge) isRefused(says string) {
	e.s.t.Helper()
	select {
	case <-e.ended:
		e.s.has("the edge's end", fmt.Sprint("status ", exitCode(e.err), " ", e.err), "status 3", says)
	case <-time.After(nodetest.FormTimeout):
		e.s.t.Fatal("the edge goes on")
	}
}

// send returns the status, the header and the body of the answer to a robot, or to nobody.
func (e *testEdge) send(robot, method, path string, header ...string) string {
	r, err := http.NewRequest(method, "http://"+e.address+"/v2/"+path, nil)
	if err != nil {
		return err.Error()
	}
	if r.Close = true; robot != "" {
		r.SetBasicAuth(robot, e.s.secrets[robot])
	}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return err.Error()
	}
	defer answer.Body.Close()
	body, _ := io.ReadAll(answer.Body) // The digest tells.
	if answer.Header.Get("Content-Type") == "application/octet-stream" {
		body = []byte(bytesOf(body))
	}
	return fmt.Sprintf("status %d %v %s", answer.StatusCode, answer.Header, body)
}

func bytesOf(content []byte) string { return "bytes of " + nodetest.Digest(content) }

func (e *testEdge) get(robot, path string, says ...string) {
	e.s.t.Helper()
	e.s.has(e.cfg.Name+": "+path, e.send(robot, http.MethodGet, path), says...)
}

// pulls asks as containerd does.
func (e *testEdge) pulls(robot string, image edgeImage, says ...string) {
	e.s.t.Helper()
	const ns = "?ns=registry.example.net"
	e.s.has(image.tag, e.send(robot, http.MethodHead, image.tag+ns), append(says, "status 200", image.digest)...)
	e.get(robot, image.manifest+ns, append(says, "status 200", nodetest.Digest(image.layer), "!Atoll-Edge")...)
	e.get(robot, image.blob+ns, append(says, "status 200", bytesOf(image.layer), "!Atoll-Edge")...)
}

// stores reports whether a file in the edge's folder has the beginning of some content.
func (e *testEdge) stores(content []byte) (found bool) {
	_ = filepath.WalkDir(e.cfg.Data, func(path string, _ fs.DirEntry, _ error) error { // Files come and go.
		stored, _ := os.ReadFile(path)
		found = found || bytes.Contains(stored, content[:min(len(content), 64)])
		return nil
	})
	return found
}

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
		usage = printed[[]edges.Edge](s.site, "edge list")[0].Usage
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
	s := startEdgeSite(t, 1, func(cfg *node.Config) { cfg.Audit.File, cfg.Audit.Pulls = audit, true })
	s.atoll("project add secret --visibility private --owner user:lea")
	e, app, secret := s.newEdge("one").start(), s.image("team/app", "v1"), s.image("secret/app", "v1")
	e.get("", app.tag, "status 401")
	s.atoll("edge group set gpu --open **")
	e.pulls("", app)
	e.get("", secret.tag, "status 401")
	s.atoll("access team/app", "everybody who reaches an edge of the group gpu")
	s.atoll("access secret/app", "!edge")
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
	for _, path := range []string{"report", "renew", "resolve", "review"} {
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
	s.await("the token has expired", func() bool { return len(printed[[]edges.EdgeToken](s.site, "edge tokens --group gpu")) == 0 })
	two.launch().isRefused("has expired")

	s.newToken()
	one.start().pulls("kubelet", image)
	s.atoll("edge group remove gpu")
	s.atoll("edge group set gpu")
	one.get("kubelet", image.blob, "!status 200")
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

func TestEdgesAreWarmed(t *testing.T) {
	s := startEdgeSite(t, 1)
	intel, arm := s.image("team/model", "intel"), s.image("team/model", "arm")
	s.refused("warm team/model:intel --group gpu --wait", "no edge of group gpu is running")
	s.atoll("warm stop team/model:intel --group gpu")
	s.refused("warm team/model:none --group gpu", "none")
	one, two := s.newEdge("one").start(), s.newEdge("two")
	two.cfg.Platform = "linux/arm64"
	two.start()
	platforms := strings.NewReplacer(intel.digest+`"`, intel.digest+`","platform":{"os":"linux","architecture":"amd64"}`,
		arm.digest+`"`, arm.digest+`","platform":{"os":"linux","architecture":"arm64","variant":"v8"}`)
	for tag, content := range map[string]string{"7": index(intel.digest, arm.digest), "half": index(intel.digest)} {
		s.http(201, "PUT", "/v2/team/model/manifests/"+tag, platforms.Replace(content), "Content-Type", "application/vnd.oci.image.index.v1+json")
	}
	s.atoll("warm team/model:7 --group gpu --wait", "on 2 of 2 edges")
	if !one.stores(intel.layer) || !two.stores(arm.layer) || one.stores(arm.layer) || two.stores(intel.layer) {
		t.Error("the edges don't have just their own platforms")
	}
	one.get("", intel.blob, "status 401")
	fails := func(image string, says ...string) {
		t.Helper()
		out, err := s.try("warm --group gpu --wait " + image)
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
	s.atoll("warm rule add team/** --tags v* --newest 2 --group gpu")
	for _, tag := range []string{"v1", "v2", "v3"} {
		image := s.image("team/app", tag)
		s.await(tag+" is warm", func() bool { return e.stores(image.layer) })
	}
	s.image("team/app", "nightly")
	s.atoll("warm list --group gpu", "team/app:v2", "team/app:v3", "!app:v1", "!nightly")
	s.policy(edgeRights + `retention: [{repositories: ["**"], keep: {newest: 1}}]`)
	s.atoll("retention run")
	e.get("ci", "team/app/tags/list", `["nightly","v2","v3"]`)
	s.atoll("warm rule remove team/** --tags v* --group gpu")
	s.atoll("retention plan", "tag v2", "tag v3")
}

func TestEdgeThatIsCutOff(t *testing.T) {
	s := startEdgeSite(t, 1)
	s.atoll("edge group set gpu --open apps/**")
	pulled, warmed, banned, closed := s.image("apps/web", "v1"), s.image("apps/db", "v1"), s.image("apps/web", "bad"), s.image("team/app", "v1")
	e := s.newEdge("ship").start()
	e.pulls("", pulled)
	s.setCut(true)
	e.get("", pulled.tag, "status 503") // The group does not allow it yet.
	s.setCut(false)

	s.atoll("edge group set gpu --offline 1d")
	e.stop()
	e.start()
	s.atoll("warm apps/db:v1 --group gpu --wait")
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
	s.await("the edge has the new orders", func() bool { _, err := s.try("warm apps/db:v1 --group gpu --wait"); return err == nil })
	s.setCut(true)
	s.await("its time is over", func() bool { return strings.Contains(e.send("", "GET", warmed.tag), "status 503") })
}

func TestEdgeGroupsInFilesAndPages(t *testing.T) {
	s := startEdgeSite(t, 1)
	file := s.write("edges.yaml", `edge-groups: {gpu: {open: ["apps/**"], offline: 7d, warm: [{repositories: "apps/**"}]}}`)
	s.atoll("apply -f "+file, "the newest 1 of apps/**:*")
	s.atoll("apply -f "+file, "!gpu")
	s.atoll("edge group list", "gpu apps/** 7d - 1 1")
	s.atoll("dump", "edge-groups:", "offline: 7d", "newest: 1")
	s.refused("apply -f "+s.write("wrong.yaml", `edge-groups: {ship: {offline: 7d}}`), "opens no repository")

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
	s.atoll("apply --prune -f "+s.write("none.yaml", "edge-groups: {ship: {}}"), "gpu")
	s.has("the groups", s.http(200, "GET", "/ui/edges", ""), "group=ship", "!group=gpu")
	s.atoll("edge group remove ship")
	s.has("the page", s.http(200, "GET", "/ui/edges", ""), "No edges")
}

func TestEdgeNamesAllMistakes(t *testing.T) {
	err := edge.Run(t.Context(), edge.Config{Join: []string{"http://registry.invalid", "https://ann:hunter22@registry.invalid"}, Name: "a b", Zone: "/rack", TLSKey: "key"})
	(&site{t: t}).has("the error", fmt.Sprint(err), "--plain-http", "without a login", "--data", "--name", "--zone", "--max-size", "--tls-cert", "!hunter22")
}
