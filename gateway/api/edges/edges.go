// Package edges is the part of the API about edges: their groups and tokens, which of them there are, and what they keep warm.
package edges

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// Trail records who has changed what.
type Trail api.Trail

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

	ID      string       `json:"id" doc:"What its neighbours know it by; empty if it reports to a node of an earlier release."`
	Trouble *EdgeTrouble `json:"trouble,omitempty"`
	// Orders is the version of those that it follows. The API does not show it.
	Orders string `json:"-"`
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
}

// The routes about edges.
var (
	ListEdges = api.Op[ListEdgesInput, EdgeList]{ID: "listEdges", Method: "GET", Path: "/edges", Needs: api.NeedsOperate,
		Summary: "The edges that have reported within the last hour, by group and name."}
	RemoveEdge = api.Op[RemoveEdgeInput, RemovedEdge]{ID: "removeEdge", Method: "DELETE", Path: "/edge-groups/{group}/edges/{name}",
		Needs: api.NeedsOperate, Audit: "edge remove", Summary: "Remove an edge. Its name can enrol again only with a token that is made later."}
	ListEdgeGroups = api.Op[api.Page, api.List[EdgeGroup]]{ID: "listEdgeGroups", Method: "GET", Path: "/edge-groups",
		Needs: api.NeedsOperate, Summary: "The groups of edges, by name."}
	GetEdgeGroup = api.Op[NamedGroup, EdgeGroup]{ID: "getEdgeGroup", Method: "GET", Path: "/edge-groups/{group}", Needs: api.NeedsOperate,
		Summary: "One group of edges, with its tokens."}
	SetEdgeGroup = api.Op[SetEdgeGroupInput, EdgeGroup]{ID: "setEdgeGroup", Method: "PATCH", Path: "/edge-groups/{group}",
		Needs: api.NeedsOperate, Audit: "edge group set", Summary: "Change the given settings of a group, which is made if need be."}
	RemoveEdgeGroup = api.Op[NamedGroup, EdgeGroup]{ID: "removeEdgeGroup", Method: "DELETE", Path: "/edge-groups/{group}",
		Needs: api.NeedsOperate, Audit: "edge group remove", Summary: "Remove a group with its tokens and all of its edges."}
	RotateEdgeGroup = api.Op[RotateEdgeGroupInput, EdgeGroup]{ID: "rotateEdgeGroup", Method: "POST", Path: "/edge-groups/{group}/rotate",
		Needs: api.NeedsOperate, Audit: "edge group rotate", Summary: "Replace the key of a group. Its edges move to the new one by themselves."}
	CreateEdgeToken = api.Op[CreateEdgeTokenInput, EdgeToken]{ID: "createEdgeToken", Method: "POST", Path: "/edge-groups/{group}/tokens",
		Needs: api.NeedsOperate, Audit: "edge token", Summary: "Make a token for the edges of a group, which is made if need be."}
	RevokeEdgeToken = api.Op[RevokeEdgeTokenInput, EdgeGroup]{ID: "revokeEdgeToken", Method: "DELETE",
		Path: "/edge-groups/{group}/tokens/{id}", Needs: api.NeedsOperate, Audit: "edge revoke",
		Summary: "Revoke a token, so that no more edges enrol with it."}
	ListWarm = api.Op[NamedGroup, WarmSet]{ID: "listWarm", Method: "GET", Path: "/edge-groups/{group}/warm", Needs: api.NeedsLogin,
		On: warmer, Summary: "The rules of a group, and the images that it keeps warm. For operators, and the group's warmers."}
	Warm = api.Op[WarmInput, WarmImage]{ID: "warmImage", Method: "POST", Path: "/edge-groups/{group}/warm", Needs: api.NeedsLogin,
		On: warmer.And(api.Require("repository", mayWarm)), Audit: "warm",
		Summary: "Have every edge of a group fetch an image, and keep it for a time. For operators, and the group's warmers."}
	StopWarming = api.Op[ImageQuery, WarmImage]{ID: "stopWarming", Method: "DELETE", Path: "/edge-groups/{group}/warm",
		Needs: api.NeedsLogin, On: warmer.And(api.Require("repository", mayWarm)), Audit: "warm stop",
		Summary: "Stop keeping an image that was warmed. For operators, and the group's warmers."}
	GetWarmProgress = api.Op[ImageQuery, WarmProgress]{ID: "getWarmProgress", Method: "GET", Path: "/edge-groups/{group}/progress",
		Needs: api.NeedsLogin, On: warmer.And(api.Filtered("repository")),
		Summary: "Which edges have an image, and which don't. For operators, and the group's warmers."}
	SetWarmRule = api.Op[SetWarmRuleInput, WarmRule]{ID: "setWarmRule", Method: "PUT", Path: "/edge-groups/{group}/rules",
		Needs: api.NeedsLogin, On: warmer.And(api.Require("repositories", mayWarm)), Audit: "warm rule add",
		Summary: "Add a rule that warms images when they are pushed, or replace the one with the same patterns. For operators, and the group's " +
			"warmers."}
	RemoveWarmRule = api.Op[RemoveWarmRuleInput, WarmRule]{ID: "removeWarmRule", Method: "DELETE", Path: "/edge-groups/{group}/rules",
		Needs: api.NeedsLogin, On: warmer.And(api.Require("repositories", mayWarm)), Audit: "warm rule remove",
		Summary: "Remove a rule. For operators, and the group's warmers."}
)

// Register adds the routes to the API.
func Register(a *api.API, store *metadata.Store, fleet Fleet, trail Trail) {
	r := &routes{a, store, fleet}
	g := api.Group{API: a, Trail: trail, Store: store}
	ListEdges.Handle(g, r.list)
	RemoveEdge.Handle(g, r.remove)
	ListEdgeGroups.Handle(g, r.listGroups)
	GetEdgeGroup.Handle(g, r.getGroup)
	SetEdgeGroup.Handle(g, r.setGroup)
	RemoveEdgeGroup.Handle(g, r.removeGroup)
	RotateEdgeGroup.Handle(g, r.rotateGroup)
	CreateEdgeToken.Handle(g, r.createToken)
	RevokeEdgeToken.Handle(g, r.revokeToken)
	ListWarm.Handle(g, r.listWarm)
	Warm.Handle(g, r.warm)
	StopWarming.Handle(g, r.stopWarming)
	GetWarmProgress.Handle(g, r.progress)
	SetWarmRule.Handle(g, r.setRule)
	RemoveWarmRule.Handle(g, r.removeRule)
}

// ListEdgesInput is the input of ListEdges.
type ListEdgesInput struct {
	api.Page
	Group string `query:"group" maxLength:"64"`
}

func (r *routes) list(ctx context.Context, in *ListEdgesInput) (EdgeList, error) {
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

// RemoveEdgeInput is the input of RemoveEdge.
type RemoveEdgeInput struct {
	Group        string `path:"group" maxLength:"64"`
	Name         string `path:"name" maxLength:"253"`
	RevokeTokens bool   `query:"revoke_tokens" doc:"Also revoke all tokens of the group, since the host may have any of them."`
	Force        bool   `query:"force" doc:"Remove it although it is not in the list of edges."`
}

func (r *routes) remove(ctx context.Context, in *RemoveEdgeInput) (removed RemovedEdge, err error) {
	if _, err := r.find(ctx, in.Group); err != nil {
		return removed, err
	}
	isIt := func(edge Edge) bool { return edge.Name == in.Name }
	if !metadata.IsEdgeName(in.Name) || !in.Force && !slices.ContainsFunc(r.fleet.All(ctx, Query{Group: in.Group}).Items, isIt) {
		return removed, unknown("edge", "no edge %s of group %s has reported lately: check the name, or remove it with --force", in.Name, in.Group)
	}
	err = r.edit(ctx, in.Group, false, func(group *proto.EdgeGroup) (string, error) {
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
func (r *routes) edit(ctx context.Context, name string, creates bool, change func(*proto.EdgeGroup) (string, error)) error {
	var what string
	err := r.store.EditEdgeGroup(ctx, name, func(group *proto.EdgeGroup) (err error) {
		if group.GetRevision() == 0 && !creates {
			return unknownGroup(name)
		}
		what, err = change(group)
		return err
	})
	api.Record(ctx, name, what, err)
	return metadata.ReasonOnly(err)
}

func unknownGroup(name string) error {
	return unknown("edge_group", "there is no group of edges %s: 'atoll edge group list' names them", name)
}

func unknown(kind, format string, args ...any) error {
	return &api.Error{Status: http.StatusNotFound, Code: kind + "_unknown", Message: fmt.Sprintf(format, args...)}
}
