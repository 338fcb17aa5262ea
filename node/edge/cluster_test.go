package edge

import (
	"crypto/ed25519"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/node/edge/edgewire"
	"github.com/atollregistry/atoll/node/edge/swarm"
)

const (
	// Everybody may pull from open and cached, and only the holder of login from private.
	open    = "apps/web"
	cached  = "docker.io/library/nginx"
	private = "secret/db"
	login   = "Bearer ann"

	clusterName = "own"
)

var (
	authority = edgewire.NewAuthority("ship", make([]byte, ed25519.SeedSize))
	nextYear  = time.Now().AddDate(1, 0, 0)
)

// image is a manifest with one blob.
type image struct{ manifest, blob string }

func digestOf(content string) string { return reference.DigestOf(reference.SHA256, []byte(content)) }

func newImage(blob string) image {
	const form = `{"schemaVersion":2,"config":{"mediaType":"application/octet-stream","digest":%q,"size":%d},"layers":[]}`
	return image{fmt.Sprintf(form, digestOf(blob), len(blob)), blob}
}

// cluster speaks the cluster's side of the protocol. It answers at once, and all its repositories have the same images.
type cluster struct {
	mu sync.Mutex
	// images are by tag, by digest, and by the digest of their blob.
	images map[string]image
	// attached has the tags and digests of what is attached to each warm image.
	attached []string
	token    string
	orders   edgewire.Orders
	// doomed has the digests that reviews name.
	doomed map[string]bool
	// refusal is the code with which it refuses the edge, until that enrols with the token.
	refusal string
	// nameless makes it issue credentials like those that an edge has stored from release 0.3.0.
	nameless bool
	// interrupt answers all requests in its place, unless it is nil.
	interrupt http.HandlerFunc

	edge       edgewire.Edge
	calls      map[string]int
	lastReport edgewire.Report
}

func (c *cluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	path, isCall := strings.CutPrefix(r.URL.Path, edgewire.Prefix)
	c.calls[path]++
	w.Header().Set(headers.EdgeCluster, clusterName)
	switch {
	case c.interrupt != nil:
		c.interrupt(w, r)
	case c.refusal != "" && path != edgewire.PathEnroll:
		refuseEdge(w, c.refusal)
	case isCall:
		if err := c.answerCall(w, r, path); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	default:
		c.answerPull(w, r)
	}
}

func refuseEdge(w http.ResponseWriter, code string) {
	w.Header().Set(headers.EdgeRefused, code)
	(&api.Error{Status: http.StatusForbidden, Code: code, Message: code}).Write(w)
}

func (c *cluster) answerPull(w http.ResponseWriter, r *http.Request) {
	path := pullPath.FindStringSubmatch(r.URL.Path)
	repository := strings.TrimPrefix(r.URL.Query().Get("ns")+"/"+path[1], "/")
	found, exists := c.images[path[3]]
	w.Header().Set(versionHeader, "registry/2.0")
	switch {
	case repository == private && r.Header.Get("Authorization") != login:
		w.WriteHeader(http.StatusUnauthorized)
	case !exists:
		w.WriteHeader(http.StatusNotFound)
	case path[2] == "blobs":
		w.Header().Set(headers.EdgeGrant, grant(c.edge.ID, found))
		w.WriteHeader(http.StatusNoContent)
	default:
		if repository != private {
			w.Header().Set(headers.EdgeOpen, repository)
		}
		w.Header().Set("Content-Type", manifests.OCIManifestType)
		w.Header().Set("Docker-Content-Digest", digestOf(found.manifest))
		w.Header().Set("Etag", `"`+digestOf(found.manifest)+`"`)
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(found.manifest))
	}
}

func grant(edgeID string, i image) string {
	claims := edgewire.Grant{Edge: edgeID, Digest: digestOf(i.blob), Size: uint64(len(i.blob))}
	signed, _ := authority.Sign(edgewire.PurposeGrant, claims, nextYear) // The edge refuses an empty one.
	return signed
}

func (c *cluster) answerCall(w http.ResponseWriter, r *http.Request, path string) error {
	var in struct {
		edgewire.Enrollment
		edgewire.Report
		edgewire.Holdings
		swarm.Want
		ID string
	}
	if err := edgewire.ReadJSON(w, r, &in); err != nil {
		return err
	}
	switch path {
	case edgewire.PathEnroll, edgewire.PathRenew:
		if path == edgewire.PathEnroll && in.Token != c.token {
			refuseEdge(w, edgewire.CodeToken)
			return nil
		}
		credentials, err := authority.Issue(edgewire.Edge{Name: in.Name}, in.Request, nextYear)
		if !c.nameless {
			credentials.Cluster = clusterName
		}
		c.edge = credentials.Edge
		c.refusal = ""
		if err != nil {
			return err
		}
		return edgewire.WriteJSON(w, credentials)
	case edgewire.PathReport:
		c.lastReport = in.Report
		orders := c.orders
		orders.Version = fmt.Sprint(orders)
		return edgewire.WriteJSON(w, orders)
	case edgewire.PathReview:
		return edgewire.WriteJSON(w, edgewire.Holdings{
			Blobs:     slices.DeleteFunc(in.Blobs, func(digest string) bool { return !c.doomed[digest] }),
			Manifests: slices.DeleteFunc(in.Manifests, func(m edgewire.HeldManifest) bool { return !c.doomed[m.Digest] }),
		})
	case edgewire.PathResolve:
		tag, digest, _ := strings.Cut(in.ID, "@")
		found := c.images[digest]
		contents := edgewire.Contents{
			Grants: []string{grant(c.edge.ID, found)}, Tagged: c.images[tag] == found,
			Manifests: []edgewire.Manifest{{Digest: digest, MediaType: manifests.OCIManifestType, Content: []byte(found.manifest)}},
		}
		for _, name := range c.attached {
			attached := c.images[name]
			contents.Grants = append(contents.Grants, grant(c.edge.ID, attached))
			contents.Manifests = append(contents.Manifests, edgewire.Manifest{Digest: digestOf(attached.manifest), MediaType: manifests.OCIManifestType, Content: []byte(attached.manifest)})
			if name != digestOf(attached.manifest) {
				contents.Manifests[len(contents.Manifests)-1].Tag = name
			}
		}
		return edgewire.WriteJSON(w, contents)
	}
	var blob swarm.Blob
	if err := authority.Verify(edgewire.PurposeGrant, in.Right, &blob); err != nil {
		return err
	}
	read := func(offset, _ uint64) (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader(c.images[blob.Digest].blob[offset:])), nil
	}
	return swarm.Seed(w, authority, blob, in.Want, read, func() bool { return true })
}
