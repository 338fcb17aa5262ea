package systemtest

import (
	"flag"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
)

var (
	crowdMB      = flag.Int("crowd-mb", 0, "TestUpstreamCrowd has 200 clients pull an image of so many MB, and checks the times")
	upstreamMBps = flag.Int("upstream-mbps", 50, "MB/s of the upstream in that test")
)

// pacedWriter sends at the upstream's rate.
type pacedWriter struct {
	http.ResponseWriter
	due time.Time
}

func (w *pacedWriter) Write(p []byte) (int, error) {
	w.due = w.due.Add(time.Duration(len(p)) * time.Microsecond / time.Duration(*upstreamMBps))
	time.Sleep(time.Until(w.due))
	return w.ResponseWriter.Write(p)
}

// crowdImage has the checksums of its layers: SHA-256 in all clients would take longer than the pulls.
type crowdImage struct {
	registrytest.Image
	sums []uint32
}

func newCrowdImage(hub *registrytest.Registry, name string, size int) (image crowdImage) {
	layers := make([][]byte, 5)
	for i := range layers {
		layers[i] = registrytest.Layer(fmt.Sprint(name, i), size/len(layers))
		image.sums = append(image.sums, crc32.ChecksumIEEE(layers[i]))
	}
	image.Image = hub.Image(name, "v1", layers...)
	return image
}

// pull has so many clients pull the image at once, and returns the time of the last.
func (image crowdImage) pull(t *testing.T, hosts []string, clients int, repository, reference string) time.Duration {
	began := time.Now()
	var all sync.WaitGroup
	for n := range clients {
		all.Go(func() {
			client, buffer := &http.Client{Transport: &http.Transport{}}, make([]byte, 128<<10)
			defer client.CloseIdleConnections()
			get := func(path string) uint32 {
				response, err := client.Get("http://" + hosts[n%len(hosts)] + "/v2/" + repository + path)
				if err != nil {
					t.Error(err)
					return 0
				}
				defer response.Body.Close()
				sum := crc32.NewIEEE()
				if _, err := io.CopyBuffer(sum, response.Body, buffer); err != nil || response.StatusCode != http.StatusOK {
					t.Errorf("%s: %s, %v", path, response.Status, err)
				}
				return sum.Sum32()
			}
			get("/manifests/" + reference)
			get("/blobs/" + image.Config.Digest.String())
			for i, layer := range image.Layers {
				if get("/blobs/"+layer.Digest.String()) != image.sums[i] {
					t.Errorf("client %d has got a wrong layer %d", n, i)
				}
			}
		})
	}
	all.Wait()
	return time.Since(began)
}

// A crowd on three nodes pulls an image that is not cached, and again when the upstream is gone.
func TestUpstreamCrowd(t *testing.T) {
	besideOthers(t)
	clients, size := 30, 1_000_000
	if *crowdMB > 0 {
		clients, size = 200, *crowdMB*1_000_000
	}
	hub := registrytest.New(t, registrytest.Options{})
	var link sync.Mutex
	hub.On("GET .*/blobs/", func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
		link.Lock()
		defer link.Unlock()
		next(&pacedWriter{w, time.Now()}, r)
	})
	c := startDev(t, t.TempDir())
	c.waitHealthy()
	hosts := []string{c.host("n1"), c.host("n2"), c.host("n3")}
	command(t, program(t, "atoll"), "upstream", "add", "hub", hub.URL, "--ttl=1s", "--data="+c.dir)
	image := newCrowdImage(hub, "app", size)
	crowd := image.pull(t, hosts, clients, "hub/app", "v1")
	if got, want := hub.Count("GET /v2/app/"), len(image.Layers)+2; got != want {
		t.Errorf("the upstream had %d GETs, want %d", got, want)
	}
	if *crowdMB == 0 {
		hub.Close()
		image.pull(t, hosts, len(hosts), "hub/app", "v1")
		image.pull(t, hosts, len(hosts), "hub/app", image.Digest.String())
		return
	}

	single := newCrowdImage(hub, "other", size).pull(t, hosts, 1, "hub/other", "v1")
	hub.Close()
	command(t, program(t, "crane"), "copy", hosts[0]+"/hub/app:v1", hosts[0]+"/own:v1")
	links := image.pull(t, hosts, clients, "own", "v1")
	t.Logf("not cached: one client %s, the last of %d %s; the last of %[2]d with an own image %[4]s", single, clients, crowd, links)
	if crowd > single*3/2+links {
		t.Error("the crowd takes more than 1.5 times of one client, and what the links take")
	}
	var own, byTag, byDigest []time.Duration
	for range 15 {
		own = append(own, image.pull(t, hosts, 1, "own", "v1"))
		byTag = append(byTag, image.pull(t, hosts, 1, "hub/app", "v1"))
		byDigest = append(byDigest, image.pull(t, hosts, 1, "hub/app", image.Digest.String()))
	}
	t.Logf("without the upstream, medians: by tag %s, by digest %s; an own image %s", percentile(byTag, 50), percentile(byDigest, 50), percentile(own, 50))
	if max(percentile(byTag, 50), percentile(byDigest, 50)) > percentile(own, 50)*5/4 {
		t.Error("cached images are slower than own ones")
	}
}
