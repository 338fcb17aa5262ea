// Package edges is the part of the API about edges: their groups and tokens, which of them there are, and what they keep warm.
package edges

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// Trail records who has changed what.
type Trail interface {
	// CheckAudit fails while changes can't be recorded.
	CheckAudit() error
	RecordChange(ctx context.Context, event, object, change string, err error)
}

// Fleet is what the nodes have in memory about edges.
type Fleet interface {
	// Page asks all nodes for the edges that they have heard from, and All does so for all pages.
	Page(ctx context.Context, query Query) EdgeList
	All(ctx context.Context, query Query) EdgeList
	// Warm returns the images that the edges of a group are ordered to keep.
	Warm(ctx context.Context, group string) ([]WarmImage, error)
	// Refresh has the cluster get a manifest of a cached repository from its upstream, as a pull would.
	Refresh(ctx context.Context, group, repository, reference string) error
}

// Query says which edges are wanted, in the order of their keys.
type Query struct {
	Group string `json:"group,omitempty"`
	After string `json:"after,omitempty"`
	Limit int    `json:"limit"`
	// Image is the id of the only image that Edge.Warming is about; empty for all.
	Image string `json:"image,omitempty"`
}

// The states of an edge.
const (
	Online  = "online"
	Away    = "away"
	Stopped = "stopped"
)

// Edge is an edge as it has last reported.
type Edge struct {
	Group    string      `json:"group"`
	Name     string      `json:"name"`
	State    string      `json:"state" enum:"online,away,stopped" doc:"An edge that is away has ceased to report without saying that it stops."`
	Seen     time.Time   `json:"seen"`
	Address  string      `json:"address"`
	Zone     string      `json:"zone,omitempty"`
	Platform string      `json:"platform"`
	Release  string      `json:"release"`
	Token    uint64      `json:"token" doc:"The id of the token with which it has enrolled."`
	Usage    EdgeUsage   `json:"usage"`
	Warming  EdgeWarming `json:"warming"`
}

// Key returns its place in lists.
func (e Edge) Key() string { return e.Group + "/" + e.Name }

// EdgeUsage is what an edge holds, and how many bytes it has moved since its start.
type EdgeUsage struct {
	Blobs          uint64 `json:"blobs"`
	Bytes          uint64 `json:"bytes"`
	Limit          uint64 `json:"limit_bytes"`
	Served         uint64 `json:"served_bytes"`
	FromCluster    uint64 `json:"from_cluster_bytes"`
	FromNeighbours uint64 `json:"from_neighbours_bytes"`
}

// EdgeWarming is how far an edge is with the images that it should keep warm.
type EdgeWarming struct {
	Warm    int    `json:"warm" doc:"The images that it has whole."`
	Bytes   uint64 `json:"bytes" doc:"What it has of those that it is fetching."`
	Size    uint64 `json:"size"`
	Problem string `json:"problem,omitempty" doc:"Why it can't get one of them."`
}

// EdgeList is a page of edges.
type EdgeList struct {
	api.List[Edge]
	Unanswered []string `json:"unanswered,omitempty" doc:"Nodes that have ceased to answer lately. Their edges are missing until they have reported to another."`
}

// NamedGroup has a request name a group.
type NamedGroup struct {
	Group string `path:"group" maxLength:"64"`
}

type routes struct {
	api   *api.API
	store *metadata.Store
	fleet Fleet
	trail Trail
}

// Register adds the routes to the API.
func Register(a *api.API, store *metadata.Store, fleet Fleet, trail Trail) {
	const group = "/edge-groups/{group}"
	r := &routes{a, store, fleet, trail}
	operate := func(id, method, path, summary string) api.Route {
		return api.Route{ID: id, Method: method, Path: path, Summary: summary, Needs: api.NeedsOperate}
	}
	warm := func(id, method, path, summary string) api.Route {
		return api.Route{ID: id, Method: method, Path: group + path, Summary: summary + " For operators, and the group's warmers.", Needs: api.NeedsLogin}
	}
	api.AddAnswer(a, operate("listEdges", http.MethodGet, "/edges", "The edges that have reported within the last hour, by group and name."), r.list)
	api.AddAnswer(a, operate("removeEdge", http.MethodDelete, group+"/edges/{name}", "Remove an edge. Its name can enrol again only with a token that is made later."), r.remove)
	api.AddAnswer(a, operate("listEdgeGroups", http.MethodGet, "/edge-groups", "The groups of edges, by name."), r.listGroups)
	api.AddAnswer(a, operate("getEdgeGroup", http.MethodGet, group, "One group of edges, with its tokens."), r.getGroup)
	api.AddAnswer(a, operate("setEdgeGroup", http.MethodPatch, group, "Change the given settings of a group, which is made if need be."), r.setGroup)
	api.AddAnswer(a, operate("removeEdgeGroup", http.MethodDelete, group, "Remove a group with its tokens and all of its edges."), r.removeGroup)
	api.AddAnswer(a, operate("createEdgeToken", http.MethodPost, group+"/tokens", "Make a token for the edges of a group, which is made if need be."), r.createToken)
	api.AddAnswer(a, operate("revokeEdgeToken", http.MethodDelete, group+"/tokens/{id}", "Revoke a token, so that no more edges enrol with it."), r.revokeToken)
	api.AddAnswer(a, warm("listWarm", http.MethodGet, "/warm", "The rules of a group, and the images that it keeps warm."), r.listWarm)
	api.AddAnswer(a, warm("warmImage", http.MethodPost, "/warm", "Have every edge of a group fetch an image, and keep it for a time."), r.warm)
	api.AddAnswer(a, warm("stopWarming", http.MethodDelete, "/warm", "Stop keeping an image that was warmed."), r.stopWarming)
	api.AddAnswer(a, warm("getWarmProgress", http.MethodGet, "/progress", "Which edges have an image, and which don't."), r.progress)
	api.AddAnswer(a, warm("setWarmRule", http.MethodPut, "/rules", "Add a rule that warms images when they are pushed, or replace the one with the same patterns."), r.setRule)
	api.AddAnswer(a, warm("removeWarmRule", http.MethodDelete, "/rules", "Remove a rule."), r.removeRule)
}

func (r *routes) list(ctx context.Context, in *struct {
	api.Page
	Group string `query:"group" maxLength:"64"`
}) (EdgeList, error) {
	if in.Group != "" {
		if _, err := r.find(ctx, in.Group); err != nil {
			return EdgeList{}, err
		}
	}
	err := r.store.CatchUpForContent(ctx)
	return r.fleet.Page(ctx, Query{Group: in.Group, After: in.After, Limit: in.Limit}), err
}

// RemovedEdge says which tokens are left after an edge was removed.
type RemovedEdge struct {
	ValidTokens []uint64 `json:"valid_tokens" doc:"The ids of the group's tokens. If the host has one, it can still enrol under another name."`
}

func (r *routes) remove(ctx context.Context, in *struct {
	NamedGroup
	Name         string `path:"name" maxLength:"253"`
	RevokeTokens bool   `query:"revoke_tokens" doc:"Also revoke all tokens of the group, since the host may have any of them."`
	Force        bool   `query:"force" doc:"Remove it although it is not in the list of edges."`
}) (removed RemovedEdge, err error) {
	if _, err := r.find(ctx, in.Group); err != nil {
		return removed, err
	}
	isIt := func(edge Edge) bool { return edge.Name == in.Name }
	if !metadata.IsEdgeName(in.Name) || !in.Force && !slices.ContainsFunc(r.fleet.All(ctx, Query{Group: in.Group}).Items, isIt) {
		return removed, unknown("edge", "no edge %s of group %s has reported lately: check the name, or remove it with --force", in.Name, in.Group)
	}
	err = r.edit(ctx, "edge remove", in.Group, false, func(group *proto.EdgeGroup) (string, error) {
		metadata.AddEdgeRemoval(group, in.Name, group.GetLastToken(), time.Now())
		if removed.ValidTokens = []uint64{}; in.RevokeTokens {
			group.Tokens = nil
			return in.Name + ", and all tokens", nil
		}
		for _, token := range group.GetTokens() {
			removed.ValidTokens = append(removed.ValidTokens, token.GetSerial())
		}
		return in.Name, nil
	})
	return removed, err
}

// find returns a group, which must not be changed.
func (r *routes) find(ctx context.Context, name string) (*proto.EdgeGroup, error) {
	if err := r.store.CatchUpForContent(ctx); err != nil {
		return nil, err
	}
	if group := r.store.LocalEdgeGroup(name); group != nil {
		return group, nil
	}
	return nil, unknownGroup(name)
}

// edit changes a group, and writes what change returns to the audit log.
func (r *routes) edit(ctx context.Context, event, name string, creates bool, change func(*proto.EdgeGroup) (string, error)) error {
	if err := r.trail.CheckAudit(); err != nil {
		return err
	}
	var what string
	err := r.store.EditEdgeGroup(ctx, name, func(group *proto.EdgeGroup) (err error) {
		if group.GetRevision() == 0 && !creates {
			return unknownGroup(name)
		}
		what, err = change(group)
		return err
	})
	r.trail.RecordChange(ctx, event, name, what, err)
	if errors.Is(err, metadata.ErrInvalid) {
		return &api.Error{Status: http.StatusBadRequest, Code: "invalid", Message: strings.TrimPrefix(err.Error(), metadata.ErrInvalid.Error()+": ")}
	}
	return err
}

func unknownGroup(name string) error {
	return unknown("edge_group", "there is no group of edges %s: 'atoll edge group list' names them", name)
}

func unknown(kind, format string, args ...any) error {
	return &api.Error{Status: http.StatusNotFound, Code: kind + "_unknown", Message: fmt.Sprintf(format, args...)}
}
