package systemtest

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
	oci "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
)

// crane pushes and pulls a large layer through one node, with TLS and a login, while all other nodes are restarted as the manual says.
func TestLayerOutlastsRollingRestarts(t *testing.T) {
	alone(t)
	size := max(100_000_000, *layerGB*1_000_000_000)
	image, layer := writeLayout(t, newWeights(size))
	for _, nodes := range []int{3, 5} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			c := startDev(t, t.TempDir(), "--auth", fmt.Sprint("--nodes=", nodes), "--set=cache-bytes=0", "--set=registry.redirect=off")
			defer c.stop()
			c.waitHealthy()
			setenv(t, "DOCKER_CONFIG", t.TempDir())
			setenv(t, "SSL_CERT_FILE", filepath.Join(c.dir, "registry", "trust", "ca.crt"))
			proxy, crane := startPacedProxy(t, c.host("n1")), program(t, "crane")
			command(t, crane, "auth", "login", proxy.address, "--username", "admin", "--password", shownPassword.FindStringSubmatch(c.out.String())[1])
			name, pulled := proxy.address+"/model:1", t.TempDir()
			c.restartOthersDuring(proxy, size, crane, "push", image, name)
			c.restartOthersDuring(proxy, size, crane, "pull", "--format=oci", name, pulled)
			file, err := os.Open(filepath.Join(pulled, "blobs", "sha256", layer.Encoded()))
			must(t, err)
			defer file.Close()
			if got, err := digest.FromReader(file); err != nil || got != layer {
				t.Errorf("the pulled layer is %s, want %s: %v", got, layer, err)
			}
		})
	}
}

// restartOthersDuring restarts all nodes but n1 in turn, while a client transfers so many bytes. The last tenth waits for that.
func (c *devCluster) restartOthersDuring(proxy *pacedProxy, size int64, argv ...string) {
	t, before, began := c.t, proxy.passed.Load(), time.Now()
	lastTenth := &hold{at: before + size/10*9, reached: make(chan struct{}), released: make(chan struct{})}
	proxy.hold.Store(lastTenth)
	release := sync.OnceFunc(func() { close(lastTenth.released) })
	defer release()
	ended := make(chan error, 1)
	go func() {
		_, err := tryCommand(t, argv...)
		ended <- err
	}()
	proctest.Eventually(t, proctest.CommandTimeout, "the transfer is under way", func() bool { return proxy.passed.Load() > before+size/10 || len(ended) > 0 })
	var longest time.Duration
	for _, n := range c.file().Nodes[1:] {
		proctest.Eventually(t, proctest.ReadyTimeout, "node "+n.ID+" may be stopped", func() bool {
			_, err := tryCommand(t, program(t, "atoll"), "upgrade", "check", "--data", filepath.Join(c.dir, n.ID))
			return err == nil && proctest.HTTPStatus(t, n.Operations+"/readyz") == http.StatusOK
		})
		longest = max(longest, c.terminate(n.ID))
		c.restart(n.ID)
	}
	if len(ended) > 0 {
		t.Fatalf("the %s has ended before the last restart: %v", argv[1], <-ended)
	}
	release()
	must(t, <-ended)
	passed := proxy.passed.Load() - before
	if passed > size+size/20 {
		t.Errorf("the %s has moved %d bytes for a layer of %d, so crane has tried again", argv[1], passed, size)
	}
	t.Logf("%s of %d MB in %s; the longest stop took %s", argv[1], size/1e6, time.Since(began).Round(time.Second), longest.Round(100*time.Millisecond))
}

// writeLayout writes an OCI layout with an image of one layer.
func writeLayout(t *testing.T, w *weights) (dir string, layer digest.Digest) {
	dir = t.TempDir()
	must(t, os.MkdirAll(filepath.Join(dir, "blobs", "sha256"), 0o700))
	write := func(mediaType string, id digest.Digest, content io.Reader) oci.Descriptor {
		file, err := os.Create(filepath.Join(dir, "blobs", "sha256", id.Encoded()))
		must(t, err)
		size, err := io.Copy(file, content)
		must(t, err)
		must(t, file.Close())
		return oci.Descriptor{MediaType: mediaType, Digest: id, Size: size}
	}
	encode := func(value any) string {
		text, err := json.Marshal(value)
		must(t, err)
		return string(text)
	}
	writeJSON := func(mediaType string, value any) oci.Descriptor {
		return write(mediaType, digest.FromString(encode(value)), strings.NewReader(encode(value)))
	}
	layer = digest.Digest(w.digest)
	config := oci.Image{OS: "linux", Architecture: "amd64", RootFS: oci.RootFS{Type: "layers", DiffIDs: []digest.Digest{layer}}}
	manifest := oci.Manifest{
		MediaType: oci.MediaTypeImageManifest, Config: writeJSON(oci.MediaTypeImageConfig, config),
		Layers: []oci.Descriptor{write(oci.MediaTypeImageLayer, layer, w.part(0, w.size))},

		SchemaVersion: 2,
	}
	index := oci.Index{Manifests: []oci.Descriptor{writeJSON(oci.MediaTypeImageManifest, manifest)}, SchemaVersion: 2}
	must(t, os.WriteFile(filepath.Join(dir, oci.ImageIndexFile), []byte(encode(index)), 0o600))
	must(t, os.WriteFile(filepath.Join(dir, oci.ImageLayoutFile), []byte(encode(oci.ImageLayout{Version: oci.ImageLayoutVersion})), 0o600))
	return dir, layer
}
