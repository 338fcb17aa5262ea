package gateway

import (
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
)

// An edge passes its clients' pulls on with their own credentials, so they take the path of every pull. Only two things differ:
// the edge's group may open a repository, and a GET of a blob is answered by a grant.

// Edges is the cluster's side of edges.
type Edges interface {
	// Handler answers below /edge/, and authenticates by itself.
	http.Handler
	// Identify returns the edge that has a pass. It refuses with an *api.Error.
	Identify(ctx context.Context, pass string) (Edge, error)
}

// Edge is an edge that has passed a request on.
type Edge interface {
	// String returns its group and name.
	String() string
	// Opens reports whether everybody may pull a repository through it, and OpensOffline whether also while it is cut off.
	Opens(repository string) bool
	OpensOffline(repository string) bool
	// Grant returns the permission to fetch a blob.
	Grant(repository, digest string, size uint64) (string, error)
}

// serveEdge answers an edge's own request. The limits for each client don't apply: a site's edges may share an address, and each
// keeps a request open.
func (g *gateway) serveEdge(ctx context.Context, x *exchange) error {
	if g.cfg.Edges == nil || x.r.Method != http.MethodGet && x.r.Method != http.MethodPost {
		return refusal.ErrRouteUnknown
	}
	x.methodLabel = x.r.Method
	r := x.r.WithContext(api.WithCaller(ctx, login.Identity{}, g.clientOf(x)))
	r.Body = io.NopCloser(x.body)
	g.cfg.Edges.ServeHTTP(x.w, r)
	return nil
}

// identifyEdge sets the exchange's edge, if the request has come through one.
func (g *gateway) identifyEdge(ctx context.Context, x *exchange) (err error) {
	pass := x.r.Header.Get(headers.EdgePass)
	if pass == "" || g.cfg.Edges == nil || !isReading(x.r.Method) {
		return nil
	}
	x.w.Header().Add("Vary", headers.EdgePass) // No proxy may give others what is open only through this edge.
	if g.cfg.EdgeCluster != nil {
		x.w.Header().Set(headers.EdgeCluster, g.cfg.EdgeCluster())
	}
	x.edge, err = g.cfg.Edges.Identify(ctx, pass)
	if refused := api.ErrorOf(err); refused != nil && refused.Status == http.StatusForbidden {
		x.w.Header().Set(headers.EdgeRefused, refused.Code)
		return refusal.New(refusal.ErrDenied, refused.Message, nil)
	}
	return err
}

func (x *exchange) edgeOpens(repository string) bool {
	return x.edge != nil && x.edge.Opens(repository)
}

// tellEdge says whether the edge may keep a manifest for everybody. It may not if only this client has got it past a gate.
func (g *gateway) tellEdge(x *exchange, gated bool, digest string) {
	if x.edge == nil || x.exemption != "" || x.forPushers || !x.edge.OpensOffline(x.repository) {
		return
	}
	open := true
	if gated && x.r.Method == http.MethodHead && g.mayPush(x) {
		_, open, _ = g.cfg.Gates.Look(x.repository, digest) // In doubt it is not.
	}
	if open {
		x.w.Header().Set(headers.EdgeOpen, x.repository)
	}
}

// replyGrant answers a GET of a blob that the client may have. The edge takes the bytes from wherever they are nearest.
func (x *exchange) replyGrant(size uint64) error {
	grant, err := x.edge.Grant(x.repository, x.reference, size)
	if err != nil {
		return fmt.Errorf("grant blob %s to edge %s: %w", x.reference, x.edge, err)
	}
	x.w.Header().Set(headers.EdgeGrant, grant)
	x.w.Header().Set("Cache-Control", "no-store")
	return x.reply(http.StatusNoContent)
}
