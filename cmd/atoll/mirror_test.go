package main

import (
	"fmt"
	"io"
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

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api/mirrors"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/settings"
)

// another starts a second cluster, of one node. Its images differ from those of the first.
func (s *site) another(configure ...func(*settings.Config)) *site {
	s.t.Helper()
	needtest.Slow(s.t, "takes two clusters")
	other := &site{Cluster: nodetest.Start(s.t, 1, configure...), t: s.t}
	other.layers.Store(s.layers.Add(2000) - 1000)
	return other
}

// awaitImage waits until a tag or digest stands for an image.
func (s *site) awaitImage(repository, reference, digest string) {
	s.t.Helper()
	s.Eventually(nodetest.FormTimeout, repository+" has "+reference, func() error {
		_, body, err := s.Members[0].Do("GET", "/v2/"+repository+"/manifests/"+reference, nil, nil)
		if err == nil && nodetest.Digest(body) != digest {
			err = fmt.Errorf("%s", body)
		}
		return err
	})
}

// attach pushes a referrer of an image, and returns its digest.
func (s *site) attach(repository, subject string) string {
	s.t.Helper()
	manifest := strings.TrimSuffix(index(), "}") + `,"subject":{"mediaType":"application/vnd.oci.image.manifest.v1+json","size":1,"digest":"` + subject + `"}}`
	digest := nodetest.Digest([]byte(manifest))
	s.http(201, "PUT", "/v2/"+repository+"/manifests/"+digest, manifest)
	return digest
}

func cosignTag(digest string) string { return strings.Replace(digest, ":", "-", 1) + ".sig" }

// held runs a mirror, and returns the id of its hold.
func (s *site) held(name, why string) string {
	s.t.Helper()
	s.refused("mirror run "+name, "waits for a confirmation")
	status, _ := s.try("status")
	s.has("status", status, "mirror "+name+" is held", why)
	return s.printed[mirrors.Mirror]("mirror show " + name).Hold.ID
}

// submit sends a page's form, and returns the page that follows.
func (s *site) submit(status int, page, form string) string {
	s.t.Helper()
	return s.http(status, "POST", "/ui/"+page, form, "Content-Type", "application/x-www-form-urlencoded")
}

// beRobot has the site's requests come from a new robot.
func (s *site) beRobot(name, rights string) {
	s.t.Helper()
	s.Members[0].User = url.UserPassword(name, s.atoll("robot add "+name+" "+rights))
}

func enableLogins(cfg *settings.Config) { cfg.Auth.Enabled = true }

// TestMirrorsOfTheManual runs the commands of docs/mirrors.md.
func TestMirrorsOfTheManual(t *testing.T) {
	east := startSite(t, 1)
	west, dir := east.another(enableLogins), t.TempDir()
	west.beRobot("ci", "--push **")
	page := filetest.Read(t, "../../docs/mirrors.md")
	blocks := regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(page, -1)
	run := func(block int) {
		for line := range strings.Lines(blocks[block][1]) {
			line, _, _ = strings.Cut(line, "#")
			line = regexp.MustCompile(`https://\S+`).ReplaceAllString(line, west.Members[0].URL())
			line = strings.NewReplacer("'", "", "-file ", "-file "+dir+"/").Replace(line)
			if strings.Contains(line, "--confirm") {
				line = strings.Replace(line, " ID", " "+east.held("west", "lacks 1 of the target's 2 tags"), 1)
			}
			at, line, _ := strings.Cut(line, "$ atoll ")
			line, file, _ := strings.Cut(strings.TrimSpace(line), " > ")
			if out := map[string]*site{"east": east, "west": west}[at].atoll(line); file != "" {
				filetest.Write(t, filepath.Join(dir, file), out+"\r\n")
			}
		}
	}

	v1 := west.push("team/app", "v1")
	west.push("other/app", "v1")
	east.atoll("mirror add nologin --repositories team/** --from " + west.Members[0].URL())
	east.awaitOutput("mirror list", "nologin empty - ")
	east.atoll("mirror remove nologin")
	run(0)
	east.atoll("repository list", "team/app", "!other/app")
	before := east.printed[mirrors.Mirror]("mirror show west").Last
	unwanted := west.attach("team/app", west.push("team/app", "nightly"))
	east.awaitImage("team/app", "v2", west.push("team/app", "v2"))
	referrer := west.attach("team/app", v1)
	east.awaitImage("team/app", referrer, referrer)
	east.awaitImage("team/app", cosignTag(v1), west.push("team/app", cosignTag(v1)))
	east.http(404, "GET", "/v2/team/app/manifests/"+unwanted, "")
	east.atoll("repository events", "mirror:west", "!nightly")
	if last := east.printed[mirrors.Mirror]("mirror show west").Last; !last.Started.Equal(before.Started) {
		t.Errorf("it took a run to copy the changes: %+v", last)
	}

	own := east.push("team/app", "own")
	west.atoll("tag delete team/app:v2")
	run(1)
	east.has("tags", east.http(200, "GET", "/v2/team/app/tags/list", ""), `"v1"`, "own", ".sig", `!"v2"`)
	run(2)
	west.awaitImage("team/app", "own", own)
	if len(blocks) != 3 {
		t.Errorf("the page has %d blocks of commands", len(blocks))
	}
}

// A source that comes back from an old backup takes nothing from the other site, whichever of them has the mirror.
func TestMirrorOfARestoredCluster(t *testing.T) {
	east := startSite(t, 1)
	west, restored, dir := east.another(), east.another(), t.TempDir()
	var behind atomic.Pointer[site]
	behind.Store(west)
	address := startFront(t, func(*http.Request) *site { return behind.Load() })
	old := west.push("app", "latest")
	west.atoll("mirror add push --repositories ** --prefix pushed --delete --on-change --to " + east.Members[0].URL())
	east.atoll("mirror add pull --repositories ** --prefix pulled --delete --on-change --from " + address)
	west.atoll("mirror run push")
	west.atoll("backup --blobs --to " + dir)
	newer := west.push("app", "latest")
	east.awaitImage("pushed/app", "latest", newer)
	east.awaitImage("pulled/app", "latest", newer)

	restored.atoll("cluster restore --from "+dir, "1 mirror, paused")
	behind.Store(restored)
	west.Members[0].Stop()
	east.Eventually(nodetest.FormTimeout, "the mirror notices by itself", func() error {
		if m := east.printed[mirrors.Mirror]("mirror show pull"); m.Hold == nil {
			return fmt.Errorf("%+v", m)
		}
		return nil
	})
	restored.refused("mirror run push", "is paused")
	restored.atoll("mirror resume push")
	for name, at := range map[string]*site{"push": restored, "pull": east} {
		id := at.held(name, "another cluster")
		east.awaitImage(name+"ed/app", "latest", newer)
		at.atoll("mirror run " + name + " --confirm " + id)
		east.awaitImage(name+"ed/app", "latest", old)
	}
}

// What the other cluster has only cached is neither copied, nor taken for its own.
func TestMirrorOfAClusterWithUpstreams(t *testing.T) {
	east := startSite(t, 1)
	west, hub := east.another(), registrytest.New(t, registrytest.Options{})
	hub.Image("team/app", "v1", []byte("a stranger's"))
	west.atoll("upstream add hub.invalid " + hub.URL + " --default")
	west.http(200, "GET", "/v2/team/app/manifests/v1", "")
	own := east.push("team/app", "v1")
	east.atoll("mirror add in --repositories **,team/app --from " + west.Members[0].URL())
	east.refused("mirror run in", "1 fault")
	east.atoll("mirror remove in")
	east.atoll("repository list", "!hub.invalid")
	west.atoll("project add team --visibility public")
	east.atoll("mirror add out --repositories ** --delete --to " + west.Members[0].URL())
	east.atoll("mirror run out")
	west.awaitImage("team/app", "v1", own)
}

// startFront returns the URL of a proxy that passes each request to the site that choose names.
func startFront(t *testing.T, choose func(*http.Request) *site) string {
	t.Helper()
	front := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: choose(r.In).Members[0].Config.Registry.Listen})
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	})
	t.Cleanup(func() {
		front.Listener.Close()
		front.CloseClientConnections()
	})
	return front.URL
}

// A release does not wait for a run or another release that takes long, and the run does not put the tag back.
func TestMirrorEventsOvertakeARun(t *testing.T) {
	east := startSite(t, 1)
	west := east.another()
	west.push("app", "latest")
	layer := nodetest.Digest(nodetest.Bytes(west.layers.Load(), layerBytes))
	reached, release := make(chan struct{}), make(chan struct{})
	stall := sync.OnceFunc(func() { close(reached); <-release })
	east.atoll("mirror add west --repositories ** --on-change --from " + startFront(t, func(r *http.Request) *site {
		if strings.HasSuffix(r.URL.Path, layer) || strings.HasPrefix(r.URL.Path, "/v2/large/blobs/") {
			stall()
		}
		return west
	}))
	east.Eventually(nodetest.FormTimeout, "the run asks for the layer", func() error {
		select {
		case <-reached:
			return nil
		default:
			return io.ErrNoProgress
		}
	})
	large := west.push("large", "v1")
	east.awaitImage("small", "v1", west.push("small", "v1"))
	signature := west.push("large", cosignTag(large)) // while its image is on the way
	newer := west.push("app", "latest")
	east.awaitImage("app", "latest", newer)
	close(release)
	east.awaitImage("large", cosignTag(large), signature)
	east.awaitOutput("mirror show west", "state active")
	east.has("the tag", east.http(200, "HEAD", "/v2/app/manifests/latest", ""), newer)
}

func (s *site) awaitOutput(line, says string) {
	s.t.Helper()
	s.Eventually(nodetest.FormTimeout, line+" says "+says, func() error {
		if out := s.atoll(line); !strings.Contains(out, says) {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
}

// The source is no atoll, and has faults. The operator uses the pages.
func TestMirrorOfAnotherRegistry(t *testing.T) {
	audit := filepath.Join(t.TempDir(), "audit")
	s := startSite(t, 1, func(cfg *settings.Config) { cfg.Auth.EverybodyOperates, cfg.Audit.File = true, audit })
	source := registrytest.New(t, registrytest.Options{TLS: true, User: "ann", Password: "s3cret"})
	image := source.Image("app", "", []byte("layer"))
	for i := range 10 {
		source.Tag("app", fmt.Sprint("v", i), image.Digest)
	}
	form := "do=save&name=m&repositories=**&delete=on&user=ann&ca=" + url.QueryEscape(source.CA)
	s.has("a mirror of itself", s.submit(400, "mirrors", form+"&password=s3cret&url="+s.Members[0].URL()), "does not connect there", "!s3cret")
	s.submit(200, "mirrors", form+"&password=wrong&url="+source.URL)
	s.refused("mirror run m", "401")
	s.has("the page", s.submit(200, "mirror?name=m", form+"&password=s3cret"), "Mirror saved", "!s3cret")
	s.refused("mirror change m --from "+source.URL+"/other", "give it again")
	s.atoll("mirror run m")

	source.Delete("app", "v0")
	signature := source.Referrer("app", image.Descriptor, "application/example", []byte("late")).Digest.String()
	s.atoll("mirror run m", "9 unchanged, 1 deleted") // a tenth
	s.awaitImage("app", signature, signature)

	source.Delete("app", "v1")
	mend := source.On("/tags/list", registrytest.Status(403))
	s.refused("mirror run m", "nothing was deleted")
	mend()
	stale := s.held("m", "lacks 1 of the target's 9 tags")
	source.Delete("app", "v2")
	source.Tag("app", "new", image.Digest)
	s.refused("mirror run m --confirm "+stale, "waits for a confirmation")
	s.refused("mirror run m --confirm "+stale, "does not wait for this")
	s.atoll("tag list app", "v1", "v2", "new")
	id := s.held("m", "lacks 2 of")
	s.has("the page", s.http(200, "GET", "/ui/mirror?name=m", ""), id, "app:v2")
	s.submit(200, "mirror?name=m", "do=run&confirm="+id)
	s.awaitOutput("mirror show m", "3 tags deleted")

	source.Image("app", "rotten", []byte("another layer"))
	mend = source.On("GET .*/blobs/", registrytest.Corrupt())
	s.refused("mirror run m", "1 fault")
	s.atoll("tag list app", "!rotten", "!v2")
	mend()
	s.awaitOutput("tag list app", "rotten") // by itself

	s.atoll("mirror change m --repositories app,tpyo")
	s.refused("mirror run m", "1 fault")

	// The source names a layer that it lacks, and that another repository here has.
	s.push("private", "v1")
	private := source.Image("app", "guess", nodetest.Bytes(s.layers.Load(), layerBytes)).Layers[0].Digest.String()
	source.Delete("app", private)
	s.refused("mirror run m", "2 faults")
	s.http(404, "GET", "/v2/app/blobs/"+private, "")

	s.has("metrics", s.metrics(), `atoll_mirror_deleted_tags_total{mirror="m"} 3`)
	s.has("the list", s.http(200, "GET", "/ui/mirrors", ""), "from "+source.URL)
	s.has("the list", s.submit(200, "mirror?name=m", "do=remove"), "No mirrors")
	s.atoll("mirror add self --repositories ** --prefix copy --from " + startFront(t, func(*http.Request) *site { return s }))
	s.refused("mirror run self", "is this cluster")
	log, _ := os.ReadFile(audit)
	s.has("the audit log", string(log), "mirror confirm", "mirror remove", `"mirror:m"`, "!s3cret")
}
