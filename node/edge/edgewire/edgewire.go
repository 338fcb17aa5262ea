// Package edgewire is the protocol between edges and their cluster: its messages, what the cluster signs, and the edge's client.
//
// Edges are upgraded late, so the protocol has a version of its own, in Prefix. Within a version, fields are only added, and both
// sides ignore those that they don't know. node/edge/DESIGN.md has the invariants.
package edgewire

import (
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
)

// Prefix is where the protocol's paths begin on the registry's port.
const Prefix = "/edge/v1"

// The paths below Prefix. Each takes a POST.
const (
	PathEnroll  = "/enroll"  // Enrollment, answered by Credentials
	PathRenew   = "/renew"   // Enrollment with only the key, answered by Credentials
	PathReport  = "/report"  // Report, answered by Orders
	PathResolve = "/resolve" // Resolve, answered by Contents
	PathReview  = "/review"  // Holdings, answered by the Holdings to drop
)

// PathWanted and a digest take a POST of a blob that a review has named as wanted.
const PathWanted = "/wanted/"

const (
	// MaxMessageBytes bounds a request, and maxAnswerBytes an answer, which may have manifests.
	MaxMessageBytes = 1 << 20
	maxAnswerBytes  = 16 << 20
	// MaxHoldings bounds the blobs, and the manifests, of one review.
	MaxHoldings = 500
	// Hold is how long a node holds a report back for new orders. Most balancers end a request after 60 s.
	Hold = 50 * time.Second
)

// The codes of errors on which an edge acts.
const (
	// CodeRemoved and CodeToken end the edge.
	CodeRemoved = "edge_removed"
	CodeToken   = "edge_token_refused"
	// CodeUnknown says that the pass has expired, or that its key is gone. The edge enrols again.
	CodeUnknown = "edge_unknown"
)

// Edge is who an edge is. Its pass says so, signed by its group's authority.
type Edge struct {
	// ID is a hash of its key, and the name in its certificate.
	ID    string `json:"id"`
	Group string `json:"group"`
	Name  string `json:"name"`
	// Token is the serial number of the token with which it has enrolled.
	Token uint64 `json:"token"`
}

// Grant allows one edge to fetch one blob.
type Grant struct {
	Edge       string `json:"edge"`
	Repository string `json:"repository"`
	Digest     string `json:"digest"`
	Size       uint64 `json:"size"`
	// Signed is the form in which the cluster has given it, and takes it back.
	Signed string `json:"-"`
}

// Enrollment asks for credentials.
type Enrollment struct {
	Token string `json:"token,omitempty"`
	Name  string `json:"name,omitempty"`
	// Request is a certificate request in DER, which proves that the edge has its key.
	Request []byte `json:"request"`
}

// Credentials identify an edge: the pass to the cluster, and the certificate to its neighbours.
type Credentials struct {
	Edge Edge   `json:"edge"`
	Pass string `json:"pass"`
	// Certificate and Authority are in DER.
	Certificate []byte `json:"certificate"`
	Authority   []byte `json:"authority"`
	// Retired has the public keys that the group had before, newest first. Caches still have frames that they have signed.
	Retired []ed25519.PublicKey `json:"retired,omitempty"`
	// Cluster is what their cluster answers in headers.EdgeCluster.
	Cluster string `json:"cluster,omitempty"`
	// Issuer stands for the cluster and the key that have made them.
	Issuer string `json:"issuer,omitempty"`
}

// Report is what an edge says of itself.
type Report struct {
	// Orders is the version of those that it has. The node holds its answer back while they are current, unless Prompt is set.
	Orders string `json:"orders,omitempty"`
	Prompt bool   `json:"prompt,omitempty"`
	// Stopping is set in its last report.
	Stopping bool   `json:"stopping,omitempty"`
	Zone     string `json:"zone,omitempty"`
	Platform string `json:"platform,omitempty"`
	Release  string `json:"release,omitempty"`
	Usage    Usage  `json:"usage"`
	// Warm has the ID of each image that it was ordered to warm, and has. Warming has the others that it has begun.
	Warm    []string   `json:"warm,omitempty"`
	Warming []Progress `json:"warming,omitempty"`
	// Unreachable has neighbours that don't answer it.
	Unreachable []Neighbour `json:"unreachable,omitempty"`
	// NoLogin says that a client was refused a repository for want of a login, and that none has pulled it since.
	NoLogin bool `json:"no_login,omitempty"`
}

// Usage is what an edge holds, and how many bytes it has moved since its start.
type Usage struct {
	Blobs          uint64 `json:"blobs,omitempty"`
	Bytes          uint64 `json:"bytes,omitempty"`
	Limit          uint64 `json:"limit,omitempty"`
	Served         uint64 `json:"served,omitempty"`
	FromCluster    uint64 `json:"from_cluster,omitempty"`
	FromNeighbours uint64 `json:"from_neighbours,omitempty"`
}

// Progress is how far an edge is with an image.
type Progress struct {
	ID    string `json:"id"`
	Bytes uint64 `json:"bytes,omitempty"`
	Size  uint64 `json:"size,omitempty"`
	// Problem is why its last attempt has failed.
	Problem string `json:"problem,omitempty"`
}

// Orders are what the edges of a group have to do. If a report has their version already, they have only that and Issuer.
type Orders struct {
	Version        string `json:"version"`
	OfflineSeconds int64  `json:"offline_seconds,omitempty"`
	// Issuer is that of new credentials. An edge whose own have another renews them.
	Issuer string `json:"issuer,omitempty"`
	// Epoch rises when an edge of the group is removed, or its key is replaced. That ends all tickets of earlier epochs.
	Epoch uint64 `json:"epoch,omitempty"`
	// Open changes with what the group opens offline.
	Open string `json:"open,omitempty"`
	// Review changes when edges may hold something that they must drop.
	Review string  `json:"review,omitempty"`
	Warm   []Image `json:"warm,omitempty"`
	// Upstreams are the values of containerd's parameter ns that name an upstream.
	Upstreams []string `json:"upstreams,omitempty"`
}

// Image is an image to keep warm.
type Image struct {
	// ID stands for it in reports. It changes when somebody warms the image again, so that no older report counts.
	ID         string `json:"id"`
	Repository string `json:"repository"`
	Tag        string `json:"tag,omitempty"`
	Digest     string `json:"digest"`
}

// Resolve asks for the contents of an image of the orders.
type Resolve struct {
	ID       string `json:"id"`
	Platform string `json:"platform"`
}

// Contents are the parts of an image for one platform, and what is attached to them.
type Contents struct {
	// Grants are signed, one for each blob.
	Grants []string `json:"grants"`
	// Manifests are there if the edge may serve them offline. Tagged says that the image's tag still names it.
	Manifests []Manifest `json:"manifests,omitempty"`
	Tagged    bool       `json:"tagged,omitempty"`
}

// Manifest is a manifest as it was pushed.
type Manifest struct {
	Digest    string `json:"digest"`
	MediaType string `json:"media_type"`
	Content   []byte `json:"content"`
	Tag       string `json:"tag,omitempty"` // In Contents, it is the tag by which a signature is attached.
}

// Holdings are what an edge has on its disk.
type Holdings struct {
	Blobs     []string       `json:"blobs,omitempty"`
	Manifests []HeldManifest `json:"manifests,omitempty"`
	// Wanted, in the answer to a review, are those of the blobs that the cluster has lost.
	Wanted []string `json:"wanted,omitempty"`
}

// HeldManifest is a manifest that an edge would serve offline.
type HeldManifest struct {
	// Key is the edge's own name for it.
	Key        string `json:"key"`
	Repository string `json:"repository"`
	Tag        string `json:"tag,omitempty"`
	Digest     string `json:"digest"`
	// Used says that it was pulled offline since the last review.
	Used bool `json:"used,omitempty"`
}

// ReadJSON reads a request's message.
func ReadJSON(w http.ResponseWriter, r *http.Request, into any) error {
	content, err := io.ReadAll(http.MaxBytesReader(w, r.Body, MaxMessageBytes))
	if err == nil {
		err = json.Unmarshal(content, into)
	}
	if err != nil {
		return &api.Error{Status: http.StatusBadRequest, Code: "invalid", Message: "the edge's message can't be read: " + err.Error()}
	}
	return nil
}

// WriteJSON answers with a message.
func WriteJSON(w http.ResponseWriter, message any) error {
	content, err := json.Marshal(message)
	if err != nil {
		return fmt.Errorf("encode the answer: %w", err)
	}
	w.Header().Set("Content-Type", "application/json")
	w.Write(content)
	return nil
}
