package edge

import (
	"net/http"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/node/edge/swarm"
)

func TestTheClusterDecidesEachPull(t *testing.T) {
	run(t, "having the bytes is no permission", func(f *fixture) {
		f.pull(private, "v1", f.v1)
		f.get(manifestPath(private, "v1"), http.StatusUnauthorized)
		f.get(blobPath(private, f.v1), http.StatusUnauthorized)
		f.pull(private, "v1", f.v1)
		f.expectCalls(swarm.PathFrames, 1)
	})
	run(t, "further ranges are allowed for a minute, with the same login", func(f *fixture) {
		blob := blobPath(private, f.v1)
		ranged := []string{"Authorization", login, "Range", "bytes=4-8"}
		f.get(blob, http.StatusPartialContent, ranged...)
		f.get(blob, http.StatusUnauthorized, "Range", "bytes=4-8")
		f.get(blob, http.StatusRequestedRangeNotSatisfiable, "Authorization", login, "Range", "bytes=99-")
		f.with(func(c *cluster) { clear(c.images) })
		f.get(blob, http.StatusNotFound, "Authorization", login)
		time.Sleep(59 * time.Second)
		f.equal("the range", f.get(blob, http.StatusPartialContent, ranged...).Body.String(), "first")
		time.Sleep(time.Second)
		f.get(blob, http.StatusNotFound, ranged...)
	})
	run(t, "a grant that a proxy has dropped or cached", func(f *fixture) {
		f.pull(open, "v1", f.v1)
		for _, wrong := range []string{"", grant("another edge", f.v1), grant(f.process.client.Self().ID, f.push("v2", "another layer"))} {
			f.interrupt(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set(headers.EdgeGrant, wrong)
				w.WriteHeader(http.StatusNoContent)
			})
			f.request(http.MethodHead, blobPath(open, f.v1), unavailable)
		}
	})
	run(t, "nothing but pulls passes", func(f *fixture) {
		f.request(http.MethodPut, manifestPath(open, "v1"), http.StatusMethodNotAllowed)
		f.get(manifestPath("UPPER/case", "v1"), http.StatusNotFound)
		f.get("/api/v1/status", http.StatusNotFound)
		f.equal("the grant", f.get(blobPath(open, f.v1), http.StatusOK).Header().Get(headers.EdgeGrant), "")
	})
}

func TestWhatCountsAsAnOutage(t *testing.T) {
	node := func(status int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set(versionHeader, "registry/2.0")
			w.WriteHeader(status)
		}
	}
	for _, test := range []struct {
		name   string
		answer http.HandlerFunc
		want   int
	}{
		{"the connection breaks", hangUp, http.StatusOK},
		{"a node has no quorum", node(unavailable), http.StatusOK},
		{"an ingress has lost its route", http.NotFound, http.StatusOK},
		{"a node denies the pull", node(http.StatusForbidden), http.StatusForbidden},
		{"a node refuses the edge", func(w http.ResponseWriter, _ *http.Request) { refuseEdge(w, "edge_removed") }, unavailable},
	} {
		run(t, test.name, func(f *fixture) {
			f.pull(open, "v1", f.v1)
			f.interrupt(test.answer)
			warning := f.get(manifestPath(open, "v1"), test.want).Header().Get("Warning")
			f.equal("it warns", warning != "", test.want == http.StatusOK)
			f.interrupt(nil)
			f.pull(open, "v1", f.push("v1", "the next request asks the cluster again"))
		})
	}
}
