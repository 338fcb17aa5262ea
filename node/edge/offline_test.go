package edge

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestOffline(t *testing.T) {
	run(t, "only open images are served", func(f *fixture) {
		secret := f.push("v2", "a secret")
		f.pull(private, "v2", secret)
		f.pull(open, "v1", f.v1)
		f.cutOff()
		f.get("/v2/", http.StatusOK)
		f.pull(open, "v1", f.v1)
		for _, path := range []string{manifestPath(private, "v2"), blobPath(open, secret), blobPath(private, f.v1), "/v2/" + open + "/tags/list"} {
			f.get(path, unavailable, "Authorization", login)
		}
	})
	run(t, "a restart neither ends nor renews the lease", func(f *fixture) {
		f.pull(open, "v1", f.v1)
		time.Sleep(2 * time.Minute)
		f.interrupt(hangUp)
		time.Sleep(offlineFor - time.Minute)
		f.restart()
		f.pull(open, "v1", f.v1)
		f.get("/readyz", http.StatusOK)
		time.Sleep(time.Minute)
		f.get(manifestPath(open, "v1"), unavailable)
		f.get(blobPath(open, f.v1), unavailable)
		f.get("/readyz", unavailable)
		f.get("/livez", http.StatusOK)
	})
	run(t, "an edge that is back learns of deletions", func(f *fixture) {
		f.pull(open, "v1", f.v1)
		f.cutOff()
		f.with(func(c *cluster) { c.doomed[digestOf(f.v1.blob)] = true })
		f.interrupt(nil)
		f.settle()
		f.equal("it holds the blob", f.holds(f.v1), false)
	})
}

func TestWhatEndsATagOffline(t *testing.T) {
	tag := manifestPath(open, "v1")
	for _, test := range []struct {
		name   string
		change func(*fixture)
		want   int
	}{
		{"it moves unseen", func(f *fixture) { f.push("v1", "newer") }, http.StatusOK},
		{"a conditional request confirms it", func(f *fixture) {
			f.get(tag, http.StatusNotModified, "If-None-Match", `"`+digestOf(f.v1.manifest)+`"`)
		}, http.StatusOK},
		{"a conditional request sees it move", func(f *fixture) {
			f.get(tag, http.StatusNotModified, "If-None-Match", `"`+digestOf(f.push("v1", "newer").manifest)+`"`)
		}, unavailable},
		{"a HEAD request sees it move", func(f *fixture) {
			f.push("v1", "newer")
			f.request(http.MethodHead, tag, http.StatusOK)
		}, unavailable},
		{"a client sees that it is deleted", func(f *fixture) {
			f.with(func(c *cluster) { clear(c.images) })
			f.get(tag, http.StatusNotFound)
		}, unavailable},
		{"its image is banned", func(f *fixture) {
			f.with(func(c *cluster) {
				c.doomed[digestOf(f.v1.manifest)] = true
				c.orders.Review = "next"
			})
		}, unavailable},
		{"the group allows no more time offline", func(f *fixture) { f.with(func(c *cluster) { c.orders.OfflineSeconds = 0 }) }, unavailable},
		{"the lease is damaged, and then renewed", func(f *fixture) {
			f.stop()
			f.write(f.process.folder.path(leaseFile), "{")
			f.start()
		}, http.StatusOK},
		{"the lease is deleted, and then renewed", func(f *fixture) {
			f.stop()
			f.equal("the error", f.process.folder.delete(leaseFile), nil)
			f.start()
		}, unavailable},
		{"the stored manifest is damaged", func(f *fixture) {
			f.stop()
			files := folder(f.process.folder.path(manifestsFolder))
			var kept keptManifest
			f.equal("it is stored", files.load(keyOf(open, digestOf(f.v1.manifest)), &kept), true)
			kept.Content = append(kept.Content, ' ')
			f.equal("the error", files.save(kept.key(), kept), nil)
			f.start()
		}, unavailable},
	} {
		run(t, test.name, func(f *fixture) {
			f.pull(open, "v1", f.v1)
			test.change(f)
			f.settle()
			f.cutOff()
			f.get(tag, test.want)
			f.restart()
			f.get(tag, test.want)
		})
	}
}

func TestShortNameOfAWarmImage(t *testing.T) {
	short := manifestPath(strings.TrimPrefix(cached, "docker.io/"), "v1")
	run(t, "it is served offline, only for its registry", func(f *fixture) {
		f.warm(cached, "v1")
		f.cutOff()
		f.get(short+"?ns=docker.io", http.StatusOK)
		f.get(short+"?ns=quay.io", unavailable)
	})
	run(t, "its tag does not go back", func(f *fixture) {
		f.warm(cached, "v1")
		f.push("v1", "newer")
		f.request(http.MethodHead, short+"?ns=docker.io", http.StatusOK)
		f.settle()
		f.cutOff()
		f.get(short+"?ns=docker.io", unavailable)
	})
}

func TestClientThatNamesAnUpstreamGetsNoOwnImage(t *testing.T) {
	run(t, "offline, also after a restart", func(f *fixture) {
		f.with(func(c *cluster) { c.orders.Upstreams = []string{"docker.io"} })
		f.warm(cached, "v1")
		f.pull(open, "v1", f.v1)
		f.cutOff()
		for range 2 {
			f.get(manifestPath(cached, "v1")+"?ns=docker.io", http.StatusOK)
			f.get(manifestPath(open, "v1")+"?ns=docker.io", unavailable)
			f.get(manifestPath(open, "v1")+"?ns=registry.example.net", http.StatusOK)
			f.restart()
		}
	})
}
