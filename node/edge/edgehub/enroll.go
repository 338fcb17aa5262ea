package edgehub

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/edge/edgewire"
	"github.com/atollregistry/atoll/proto"
)

// Anybody can try to enrol, so a node refuses and records only so many attempts. Valid ones are not limited.
const refusalsPerSecond, refusalBurst = 1, 60

// enroll gives credentials for a token. It writes nothing to the state.
func (h *Hub) enroll(w http.ResponseWriter, r *http.Request) error {
	var in edgewire.Enrollment
	if err := edgewire.ReadJSON(w, r, &in); err != nil {
		return err
	}
	if !metadata.IsEdgeName(in.Name) {
		return api.Invalid("%.80q is no name for an edge: use letters, digits, '.', '_' and '-'", in.Name)
	}
	if err := h.cfg.Store.CatchUp(r.Context()); err != nil {
		return err
	}
	credentials, err := h.redeem(in)
	if err != nil && !h.refusals.Allow() {
		return refuse(http.StatusTooManyRequests, "too_many_requests", "this node has refused too many enrolments lately: check the token, and try again")
	}
	if h.cfg.Audit != nil {
		record := audit.AuditRecord{
			Time: time.Now(), Event: "edge enroll", Result: audit.ResultOK, Client: api.ClientOf(r.Context()).Address,
			Object: credentials.Edge.Group, Change: fmt.Sprintf("%s, with token %d", in.Name, credentials.Edge.Token), UserAgent: r.UserAgent(),
		}
		if err != nil {
			record.Result, record.Change, record.Reason = audit.ResultDenied, in.Name, err.Error()
		}
		if err := h.cfg.Audit.Write(record); err != nil {
			return fmt.Errorf("record an enrolment in the audit log: %w", err)
		}
	}
	if err != nil {
		return err
	}
	return edgewire.WriteJSON(w, credentials)
}

func (h *Hub) redeem(in edgewire.Enrollment) (edgewire.Credentials, error) {
	group, serial := h.cfg.Store.LocalEdgeToken(in.Token)
	if group == nil {
		return edgewire.Credentials{}, refuse(http.StatusForbidden, edgewire.CodeToken, "the token has expired, was revoked, or is not for this cluster's edges: make a new one with 'atoll edge token'")
	}
	edge := edgewire.Edge{Group: group.GetName(), Name: in.Name, Token: serial}
	if !h.Admits(edge) {
		return edgewire.Credentials{}, removed(edge)
	}
	return h.issue(group, edge, in.Request)
}

// renew needs a quorum, so that no pass outlives the record of its removal, or a key that was revoked.
func (h *Hub) renew(ctx context.Context, c *Caller, in edgewire.Enrollment) (edgewire.Credentials, error) {
	if err := h.cfg.Store.CatchUp(ctx); err != nil {
		return edgewire.Credentials{}, err
	}
	current, err := h.admit(c.pass)
	if err != nil {
		return edgewire.Credentials{}, err
	}
	return h.issue(current.group, c.Edge, in.Request)
}

func (h *Hub) issue(group *proto.EdgeGroup, edge edgewire.Edge, request []byte) (edgewire.Credentials, error) {
	authority := edgewire.NewAuthority(group.GetName(), group.GetSeed())
	credentials, err := authority.Issue(edge, request, time.Now().Add(metadata.EdgePassLife))
	if err != nil {
		return credentials, api.Invalid("edge %s gets no credentials: %v", edge.Name, err)
	}
	credentials.Cluster = h.Cluster()
	credentials.Issuer = issuerOf(h.cfg.Store, group)
	for _, key := range group.GetRetiredKeys() {
		credentials.Retired = append(credentials.Retired, edgewire.NewAuthority(group.GetName(), key.GetSeed()).PublicKey())
	}
	return credentials, nil
}
