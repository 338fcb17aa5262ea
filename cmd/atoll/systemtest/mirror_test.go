package systemtest

import (
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
)

var mirrorReleases = flag.Int("mirror-releases", 0, "have TestMirrorBetweenSites time so many releases of 50 MB")

func (c *devCluster) mirror(args ...string) (string, error) {
	c.t.Helper()
	return tryCommand(c.t, append([]string{program(c.t, "atoll"), "mirror", args[0], "--data=" + c.dir}, args[1:]...)...)
}

func (c *devCluster) mustMirror(args ...string) string {
	c.t.Helper()
	out, err := c.mirror(args...)
	if err != nil {
		c.t.Fatal(err, out)
	}
	return out
}

// TestMirrorBetweenSites kills the node that runs a mirror, then each of the sites. The schedule plays no part.
func TestMirrorBetweenSites(t *testing.T) {
	besideOthers(t)
	west, east := startDev(t, filepath.Join(t.TempDir(), "west"), "--nodes=1"), startDev(t, filepath.Join(t.TempDir(), "east"))
	east.waitHealthy()
	var stall atomic.Bool // The next request for a blob gets no answer.
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: west.host("")})
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	link := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/blobs/") && stall.Swap(false) {
			<-r.Context().Done()
		}
		proxy.ServeHTTP(w, r)
	}))
	defer link.CloseClientConnections()
	defer link.Listener.Close()
	east.mustMirror("add", "west", "--from="+link.URL, "--repositories=team/**", "--tags=v*", "--every=1d", "--on-change", "--delete")
	east.mustMirror("run", "west")
	digests := map[string]string{}
	release := func(tag string) {
		cranePush(t, west.host(""), "team/app:"+tag, makeImage(t, 200_000))
		digests[tag] = craneDigest(t, west.host(""), "team/app:"+tag)
	}
	await := func(tag string) time.Duration {
		began := time.Now()
		proctest.Eventually(t, time.Minute, tag+" is at the other site", func() bool {
			return proctest.HTTPStatus(t, "http://"+east.host("")+"/v2/team/app/manifests/"+tag) == http.StatusOK
		})
		return time.Since(began).Round(10 * time.Millisecond)
	}
	release("v1")
	await("v1")
	var took []time.Duration
	for i := range *mirrorReleases {
		cranePush(t, west.host(""), fmt.Sprint("team/app:v1.", i), makeImage(t, 50_000_000))
		took = append(took, await(fmt.Sprint("v1.", i)))
	}
	t.Log("releases took", slices.Sorted(slices.Values(took)))

	runner := east.leader()
	stall.Store(true)
	release("v2")
	proctest.Eventually(t, time.Minute, "the copy is under way", func() bool { return !stall.Load() })
	east.kill(runner)
	t.Log("with the runner killed:", await("v2"))

	for _, n := range east.file().Nodes {
		if n.ID != runner {
			east.kill(n.ID)
		}
	}
	release("v3")
	east.restartAll()
	t.Log("after the site was back:", await("v3"))

	west.kill("n1")
	if out, err := east.mirror("run", "west"); err == nil {
		t.Errorf("a run without a source: %s", out)
	}
	for tag, digest := range digests {
		command(t, program(t, "crane"), "validate", "--remote", east.host("")+"/team/app:"+tag)
		if got := craneDigest(t, east.host(""), "team/app:"+tag); got != digest {
			t.Errorf("%s is %s, want %s", tag, got, digest)
		}
	}
	west.restartAll()
	release("v4")
	t.Log("after the source was back:", await("v4"))
}

// TestMirrorWithDockerRegistry sends an image there and back. It is signed in between, and docker-registry has no API for that.
func TestMirrorWithDockerRegistry(t *testing.T) {
	besideOthers(t)
	needtest.Programs(t, "docker-registry")
	other, c := startReference(t), startDev(t, filepath.Join(t.TempDir(), "data"), "--nodes=1")
	cranePush(t, c.host(""), "team/app:v1", makeImage(t, 200_000))
	digest := craneDigest(t, c.host(""), "team/app:v1")
	c.mustMirror("add", "out", "--to="+other, "--repositories=team/**", "--tags=v*", "--delete")
	c.mustMirror("run", "out")
	referrer := `{"schemaVersion":2,"mediaType":"application/vnd.oci.image.index.v1+json","artifactType":"application/example","manifests":[],` +
		`"subject":{"mediaType":"application/vnd.oci.image.manifest.v1+json","size":1,"digest":"` + digest + `"}}`
	request(t, http.MethodPut, "http://"+c.host("")+"/v2/team/app/manifests/signature", []byte(referrer))
	c.mustMirror("run", "out")
	c.mustMirror("add", "in", "--from="+other, "--repositories=**", "--prefix=back", "--delete", "--on-change")
	c.mustMirror("run", "in")
	if _, found := request(t, http.MethodGet, "http://"+c.host("")+"/v2/back/team/app/referrers/"+digest, nil); !strings.Contains(string(found), "application/example") {
		t.Errorf("referrers: %s", found)
	}
	if shown := c.mustMirror("show", "in"); craneDigest(t, c.host(""), "back/team/app:v1") != digest || !strings.Contains(shown, "the source has no events") {
		t.Error(shown)
	}
}
