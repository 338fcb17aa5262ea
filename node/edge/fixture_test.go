package edge

import (
	"context"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

const (
	offlineFor  = 5 * time.Minute
	unavailable = http.StatusServiceUnavailable
)

// fixture is a running edge without listeners, whose cluster has an image with the tag v1.
type fixture struct {
	*testing.T
	cluster *cluster
	v1      image
	cfg     Config
	process *process
	stop    func()
	// ended gets the error with which the edge has ended.
	ended chan error
}

// run runs a subtest in virtual time. The cluster is outside the bubble and keeps no connection open, so the clock stands still only
// during a request.
func run(t *testing.T, name string, test func(*fixture)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		c := &cluster{images: map[string]image{}, doomed: map[string]bool{}, calls: map[string]int{}, token: "first"}
		c.orders.OfflineSeconds = int64(offlineFor.Seconds())
		server := httptest.NewUnstartedServer(c)
		server.Config.SetKeepAlivesEnabled(false)
		server.Start()
		defer server.Close()
		today := time.Now()
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(today))
			f := &fixture{T: t, cluster: c, cfg: Config{
				Join: []string{server.URL}, Name: "e1", Data: t.TempDir(), TokenFile: filepath.Join(t.TempDir(), "token"), MaxBytes: 1 << 20,
			}}
			f.write(f.cfg.TokenFile, "first")
			f.v1 = f.push("v1", "the first layer")
			f.start()
			test(f)
		})
	})
}

func (f *fixture) start() {
	f.process = &process{cfg: f.cfg, folder: folder(f.cfg.Data), client: edgewire.NewClient(f.cfg.Network, f.cfg.Join, nil)}
	f.process.metrics = newMetrics(&f.process.session)
	f.ended = make(chan error, 1)
	f.stop = loop.Start(f.Context(), func(ctx context.Context) { f.ended <- f.process.work(ctx) })
	f.Cleanup(synctest.Wait) // The cache does not wait for its last look at the disk, which creates its folder again.
	f.Cleanup(f.stop)
	synctest.Wait()
}

func (f *fixture) restart() {
	f.stop()
	f.start()
}

// settle lets the edge report, and act on the answer.
func (f *fixture) settle() { time.Sleep(20 * time.Second) }

// with gives access to the cluster between two requests.
func (f *fixture) with(use func(*cluster)) {
	f.cluster.mu.Lock()
	defer f.cluster.mu.Unlock()
	use(f.cluster)
}

func (f *fixture) push(tag, blob string) image {
	pushed := newImage(blob)
	for _, name := range []string{tag, digestOf(pushed.manifest), digestOf(blob)} {
		f.with(func(c *cluster) { c.images[name] = pushed })
	}
	return pushed
}

func (f *fixture) interrupt(answer http.HandlerFunc) {
	f.with(func(c *cluster) { c.interrupt = answer })
}

func hangUp(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

func (f *fixture) cutOff() {
	f.interrupt(hangUp)
	f.settle()
}

func (f *fixture) write(path, content string) {
	f.Helper()
	filetest.Write(f, path, content)
}

func (f *fixture) equal(what string, got, want any) {
	f.Helper()
	if got != want {
		f.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func (f *fixture) expectCalls(path string, want int) {
	f.Helper()
	var got int
	f.with(func(c *cluster) { got = c.calls[path] })
	f.equal("calls of "+path, got, want)
}

func (f *fixture) holds(i image) bool {
	held, _ := f.process.session.Load().blobs.Held(digestOf(i.blob))
	return held == uint64(len(i.blob))
}

func manifestPath(repository, name string) string { return "/v2/" + repository + "/manifests/" + name }

func blobPath(repository string, i image) string {
	return "/v2/" + repository + "/blobs/" + digestOf(i.blob)
}

// request sends the edge a request, and checks the status. header has names and values in turn.
func (f *fixture) request(method, path string, want int, header ...string) *httptest.ResponseRecorder {
	f.Helper()
	request := httptest.NewRequestWithContext(f.Context(), method, path, nil)
	for i := 0; i < len(header); i += 2 {
		request.Header.Set(header[i], header[i+1])
	}
	response := httptest.NewRecorder()
	f.process.withProbes(http.HandlerFunc(f.process.servePull)).ServeHTTP(response, request)
	if response.Code != want {
		f.Fatalf("%s %s: got %d %.200s, want %d", method, path, response.Code, response.Body, want)
	}
	return response
}

func (f *fixture) get(path string, want int, header ...string) *httptest.ResponseRecorder {
	f.Helper()
	return f.request(http.MethodGet, path, want, header...)
}

// pull checks that a tag gives a whole image.
func (f *fixture) pull(repository, tag string, want image) {
	f.Helper()
	f.equal("the manifest", f.get(manifestPath(repository, tag), http.StatusOK, "Authorization", login).Body.String(), want.manifest)
	blob := f.get(blobPath(repository, want), http.StatusOK, "Authorization", login).Body.String()
	f.equal("the blob", digestOf(blob), digestOf(want.blob))
	synctest.Wait()
}
