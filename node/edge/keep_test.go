package edge

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

func TestStrangersTakeNothingAway(t *testing.T) {
	for name, answer := range map[string]func(http.ResponseWriter){
		"an empty cluster": func(w http.ResponseWriter) {
			w.Header().Set(headers.EdgeCluster, "other")
			refuseEdge(w, edgewire.CodeUnknown)
		},
		"another registry": func(w http.ResponseWriter) {
			w.Header().Set(versionHeader, "registry/2.0")
			w.WriteHeader(http.StatusNotFound)
		},
		"a server that accepts everything": func(w http.ResponseWriter) { _, _ = io.WriteString(w, "{}") },
	} {
		run(t, name, func(f *fixture) {
			f.pull(open, "v1", f.v1)
			f.interrupt(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Del(headers.EdgeCluster)
				answer(w)
			})
			f.process.servePull(httptest.NewRecorder(), httptest.NewRequestWithContext(f.Context(), http.MethodGet, manifestPath(open, "v1"), nil))
			f.settle()
			f.pull(open, "v1", f.v1)
			f.cfg.Name = "e2"
			f.restart()
			f.settle()
			f.pull(open, "v1", f.v1)
			time.Sleep(offlineFor)
			f.get("/readyz", unavailable)
		})
	}
}

func TestCredentialsWithoutACluster(t *testing.T) {
	run(t, "a revocation ends the time offline", func(f *fixture) {
		f.with(func(c *cluster) { c.nameless = true })
		f.cfg.Name = "e2"
		f.restart()
		f.settle()
		f.pull(open, "v1", f.v1)
		f.interrupt(func(w http.ResponseWriter, _ *http.Request) { refuseEdge(w, edgewire.CodeUnknown) })
		f.settle()
		f.get(manifestPath(open, "v1"), unavailable)
	})
}

// spoil restarts the edge while it can't read a file. Unless that is deleted meanwhile, it is back when mend has been called.
func (f *fixture) spoil(name string) (mend func()) {
	f.stop()
	path, away := f.process.folder.path(name), filepath.Join(f.TempDir(), "file")
	f.equal("moving the file", os.Rename(path, away), nil)
	f.equal("making a folder", os.Mkdir(path, 0o700), nil)
	f.start()
	f.settle()
	return func() {
		if os.Remove(path) == nil {
			f.equal("moving it back", os.Rename(away, path), nil)
		}
		f.settle()
	}
}

func TestUnreadableFiles(t *testing.T) {
	tagFile := filepath.Join(manifestsFolder, keyOf(open, "v1"))
	for what, name := range map[string]string{"lease": leaseFile, "identity": identityFile, "tag": tagFile} {
		run(t, "the "+what+" is read again", func(f *fixture) {
			f.pull(open, "v1", f.v1)
			f.cutOff()
			mend := f.spoil(name)
			f.get(manifestPath(open, "v1"), unavailable)
			mend()
			f.pull(open, "v1", f.v1)
			f.restart()
			f.pull(open, "v1", f.v1)
		})
	}
	for what, test := range map[string]struct {
		name   string
		change func(*cluster)
	}{
		"a lease that has ended": {leaseFile, func(c *cluster) { c.orders.OfflineSeconds = 0 }},
		"a tag that is deleted":  {tagFile, func(c *cluster) { clear(c.images) }},
	} {
		run(t, what+" meanwhile does not come back", func(f *fixture) {
			f.pull(open, "v1", f.v1)
			f.stop()
			f.with(test.change)
			mend := f.spoil(test.name)
			f.cutOff()
			mend()
			f.restart()
			f.get(manifestPath(open, "v1"), unavailable)
		})
	}
}
