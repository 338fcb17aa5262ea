package edgehub

import (
	"context"
	"net/http"
	"time"

	"github.com/atollregistry/atoll/gateway"
	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/edge/edgewire"
	"github.com/atollregistry/atoll/proto"
)

// A grant lasts for minGrantLife, plus the time that its bytes take at slowestRate, so that no fetch has to renew it.
const (
	minGrantLife = 10 * time.Minute
	maxGrantLife = 24 * time.Hour
	slowestRate  = 100 << 10 // bytes a second
)

// Caller is the edge behind a request. It implements gateway.Edge.
type Caller struct {
	edgewire.Edge
	// Authority has the key that has signed its pass, since the edge may know no newer one.
	Authority *edgewire.Authority
	pass      verifiedPass
	group     *proto.EdgeGroup
	policy    *policy.Compiled
}

type verifiedPass struct {
	edge      edgewire.Edge
	until     time.Time
	seed      []byte
	authority *edgewire.Authority
}

var (
	errUnknown = refuse(http.StatusForbidden, edgewire.CodeUnknown, "this edge's credentials have expired or were revoked, or its group was removed or restored from a backup: it has to enrol again")
	errNoPass  = refuse(http.StatusForbidden, "denied", "the request has no header %s: check that no proxy drops it", headers.EdgePass)
)

func removed(edge edgewire.Edge) error {
	return refuse(http.StatusForbidden, edgewire.CodeRemoved, "edge %s was removed from group %s: to bring it back, start it with a new token", edge.Name, edge.Group)
}

// Identify implements gateway.Edges.
func (h *Hub) Identify(ctx context.Context, pass string) (gateway.Edge, error) {
	caller, err := h.identify(ctx, pass)
	if err != nil {
		return nil, err
	}
	return caller, nil
}

// identify knows of every removal that was acknowledged, unless there is no quorum. It refuses only with one, since a refusal ends the edge.
func (h *Hub) identify(ctx context.Context, pass string) (*Caller, error) {
	if err := h.cfg.Store.CatchUpForContent(ctx); err != nil {
		return nil, err
	}
	return h.identifyQuickly(ctx, pass)
}

// identifyQuickly admits by this node's state, and asks the leader only before it refuses.
func (h *Hub) identifyQuickly(ctx context.Context, pass string) (*Caller, error) {
	if pass == "" {
		return nil, errNoPass
	}
	if caller, err := h.identifyLocally(pass); err == nil {
		return caller, nil
	}
	if err := h.cfg.Store.CatchUp(ctx); err != nil {
		return nil, err
	}
	return h.identifyLocally(pass)
}

func (h *Hub) identifyLocally(pass string) (*Caller, error) {
	known, found := h.passes.Get(pass)
	if !found {
		name, until := edgewire.Peek(pass)
		known.until = until
		known.seed = verifySigned(h.cfg.Store.LocalEdgeGroup(name), edgewire.PurposePass, pass, &known.edge)
		if known.seed == nil || known.edge.Group != name {
			return nil, errUnknown
		}
		known.authority = edgewire.NewAuthority(name, known.seed)
		h.passes.Add(pass, known)
	}
	return h.admit(known)
}

// admit judges a pass by this node's state.
func (h *Hub) admit(known verifiedPass) (*Caller, error) {
	switch group := h.cfg.Store.LocalEdgeGroup(known.edge.Group); {
	case !acceptsSeed(group, known.seed) || time.Now().After(known.until):
		return nil, errUnknown
	case metadata.IsEdgeRemoved(group, known.edge.Name, known.edge.Token):
		return nil, removed(known.edge)
	default:
		return &Caller{known.edge, known.authority, known, group, h.cfg.Store.LocalPolicy()}, nil
	}
}

// StillAdmits reports whether the pass of a running request is still valid, by this node's state.
func (h *Hub) StillAdmits(c *Caller) bool {
	_, err := h.admit(c.pass)
	return err == nil
}

// Admits reports whether an edge still belongs to its group, by this node's state.
func (h *Hub) Admits(edge edgewire.Edge) bool {
	group := h.cfg.Store.LocalEdgeGroup(edge.Group)
	return group != nil && !metadata.IsEdgeRemoved(group, edge.Name, edge.Token)
}

// String implements gateway.Edge.
func (c *Caller) String() string { return c.Group + "/" + c.Name }

// Epoch returns that of its group, at the moment when the edge was admitted.
func (c *Caller) Epoch() uint64 { return c.group.GetEpoch() }

// Opens implements gateway.Edge.
func (c *Caller) Opens(repository string) bool { return c.policy.Opens(c.group.GetOpen(), repository) }

// OpensOffline implements gateway.Edge.
func (c *Caller) OpensOffline(repository string) bool {
	return c.group.GetOfflineMs() > 0 && c.Opens(repository)
}

// Grant implements gateway.Edge.
func (c *Caller) Grant(repository, digest string, size uint64) (string, error) {
	return c.grantAfter(0, repository, digest, size)
}

// grantAfter is Grant for a blob that has to wait for other bytes.
func (c *Caller) grantAfter(ahead uint64, repository, digest string, size uint64) (string, error) {
	life := min(maxGrantLife, minGrantLife+time.Duration((ahead+size)/slowestRate)*time.Second)
	return c.Authority.Sign(edgewire.PurposeGrant, edgewire.Grant{Edge: c.ID, Repository: repository, Digest: digest, Size: size}, time.Now().Add(life))
}

// Granted returns the blob of a grant for this edge, if its repository still has it.
func (h *Hub) Granted(ctx context.Context, c *Caller, signed string) (*proto.Blob, error) {
	var grant edgewire.Grant
	if verifySigned(c.group, edgewire.PurposeGrant, signed, &grant) == nil || grant.Edge != c.ID {
		return nil, refuse(http.StatusForbidden, "denied", "the grant has expired, or is not for edge %s: pull again", c)
	}
	return h.cfg.Store.Blob(ctx, grant.Repository, grant.Digest)
}
