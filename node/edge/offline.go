package edge

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/node/edge/edgewire"
)

// alias is the name under which the edge keeps what the cluster has taken from another repository than the one in the path, as
// it does for the short name of a cached one. containerd's parameter ns says which registry it means.
func (x *pull) alias() string { return x.repository + " of " + x.r.URL.Query().Get("ns") }

// meantNames returns the names under which the edge may keep what a request asks for. A client that names an
// upstream means that one's image, which is warmed by its full name, and never the cluster's own. The path may have
// the full name already.
func (x *pull) meantNames() []string {
	ns := x.r.URL.Query().Get("ns")
	names := []string{x.alias(), ns + "/" + x.repository}
	upstreams := *x.upstreams.Load()
	prefix, _, _ := strings.Cut(x.repository, "/")
	if !slices.Contains(upstreams, strings.ToLower(ns)) || slices.Contains(upstreams, prefix) {
		names = append(names, x.repository)
	}
	return names
}

// relayManifest passes a manifest on, and keeps it if the cluster says that it is open.
func (x *pull) relayManifest(answer *http.Response) error {
	kept := keptManifest{Name: x.repository, Repository: answer.Header.Get(headers.EdgeOpen), Size: answer.ContentLength}
	if answer.StatusCode == http.StatusNotFound {
		x.forgetDeleted(answer)
	}
	notModified := answer.StatusCode == http.StatusNotModified
	if answer.StatusCode != http.StatusOK && !notModified || kept.Repository == "" {
		return x.relay(answer, answer.Body)
	}
	kept.Digest, kept.MediaType = answer.Header.Get("Docker-Content-Digest"), answer.Header.Get("Content-Type")
	if kept.Repository != x.repository {
		kept.Name = x.alias()
		x.forgetMoved(kept.Repository, kept.Digest) // Offline, the alias falls back to the full name.
	} else {
		x.manifests.forget(x.alias(), x.reference)
	}
	if notModified {
		x.forgetMoved(kept.Name, kept.Digest)
		return x.relay(answer, answer.Body)
	}
	if !strings.Contains(x.reference, ":") {
		kept.Tag = x.reference
	}
	if known, _ := x.manifests.find(kept.Name, kept.Digest); known.Content != nil || x.r.Method == http.MethodHead {
		x.manifests.keep(kept)
		return x.relay(answer, answer.Body)
	}
	var err error
	if kept.Content, err = io.ReadAll(io.LimitReader(answer.Body, manifests.MaxBytes)); err != nil {
		return fmt.Errorf("read the manifest from the cluster: %w", err)
	}
	x.manifests.keep(kept)
	return x.relay(answer, bytes.NewReader(kept.Content))
}

// forgetDeleted drops what a 404 is about. If that may be from another registry, a report and a review decide.
func (x *pull) forgetDeleted(answer *http.Response) {
	if x.client.IsOwnCluster(answer) {
		for _, name := range x.meantNames() {
			x.manifests.forget(name, x.reference)
		}
	} else if x.offlineAnswer() != nil {
		x.inDoubt.Store(true)
		x.wantReview()
	}
}

// forgetMoved drops the request's tag if it is kept with another digest than the current one, which could downgrade a host.
func (x *pull) forgetMoved(name, current string) {
	if old, found := x.manifests.find(name, x.reference); found && old.Digest != current {
		x.manifests.forget(name, x.reference)
	}
}

// offlineAnswer returns what answers the request without the cluster; nil if the edge may not, or has nothing.
func (x *pull) offlineAnswer() func() error {
	if !x.lease.holds() {
		return nil
	}
	if strings.TrimSuffix(x.r.URL.Path, "/") == "/v2" { // There is no challenge, since the token service is away too.
		return func() error {
			x.w.Header().Set("Content-Type", "application/json")
			return x.reply(http.StatusOK, strings.NewReader("{}"))
		}
	}
	for _, name := range x.meantNames() {
		switch x.kind {
		case "manifests":
			if kept, found := x.manifests.find(name, x.reference); found && (kept.Content != nil || x.r.Method == http.MethodHead) {
				return func() error { return x.sendKept(kept) }
			}
		case "referrers":
			if _, found := x.manifests.find(name, x.reference); found {
				return func() error { return x.sendReferrers(name) }
			}
		case "blobs":
			if !x.manifests.names(name, x.reference) {
				continue
			}
			if held, size := x.blobs.Held(x.reference); held == size && (size > 0 || reference.HasDigest(nil, x.reference)) {
				return func() error { return x.sendBlob(edgewire.Grant{Digest: x.reference, Size: size}) }
			}
		}
	}
	return nil
}

func (x *pull) whyNotOffline() string {
	if !x.lease.holds() {
		return "the edge's group allows no time offline, or that time is over"
	}
	return "the edge has not kept this as part of an open image"
}

func (x *pull) serveOffline(answer func() error) error {
	x.offline = true
	headers.Warn(x.w.Header(), "this edge is cut off from its cluster: this may be out of date")
	return answer()
}

func (x *pull) sendKept(kept keptManifest) error {
	x.manifests.noteUse(kept)
	x.cfg.Log.Info().Str("repository", kept.Repository).Str("tag", kept.Tag).Str("digest", kept.Digest).Str("client", x.r.RemoteAddr).Msg("offline pull")
	x.describe(kept.Digest, kept.MediaType, uint64(kept.Size))
	return x.reply(http.StatusOK, bytes.NewReader(kept.Content))
}

// sendReferrers lists the kept manifests that refer to the request's digest. Clients filter by type themselves.
func (x *pull) sendReferrers(name string) error {
	list := []v1.Descriptor{}
	for _, m := range x.manifests.snapshot() {
		if parsed := m.parsed; m.Name == name && parsed.GetSubject() == x.reference {
			list = append(list, v1.Descriptor{
				MediaType: m.MediaType, Digest: digest.Digest(m.Digest), Size: m.Size,
				ArtifactType: parsed.GetArtifactType(), Annotations: parsed.GetAnnotations(),
			})
		}
	}
	x.w.Header().Set("Content-Type", manifests.OCIIndexType)
	x.begin(http.StatusOK)
	return json.NewEncoder(x).Encode(map[string]any{"schemaVersion": 2, "mediaType": manifests.OCIIndexType, "manifests": list})
}

// describe sets the headers of content.
func (x *pull) describe(digest, mediaType string, length uint64) {
	header := x.w.Header()
	header.Set("Docker-Content-Digest", digest)
	header.Set("Etag", `"`+digest+`"`)
	header.Set("Content-Type", mediaType)
	header.Set("Content-Length", strconv.FormatUint(length, 10))
}
