package operator

import (
	"context"
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
)

// Register adds the operations to the JSON API, which is the only place that declares them. The socket also serves some of them by
// their old paths (oldpaths.go), and has a few routes of its own (handler.go).
func (o *Operations) Register(a *api.API) {
	add(a, "getStatus", http.MethodGet, "/status", "The cluster's health: what is wrong, and what to do.", func(ctx context.Context, in *Quickly) (*Status, error) {
		if in.Quick {
			return o.status(ctx, pageWait)
		}
		return o.Status(ctx)
	})
	add(a, "collect", http.MethodPost, "/collect", "Drop what nothing refers to, or tell what would go.", func(ctx context.Context, in *struct {
		Quickly
		DryRun bool `query:"dry-run" doc:"Only tell."`
	}) (*Collection, error) {
		if in.Quick && in.DryRun {
			return o.lastGarbage(ctx)
		}
		return o.Collect(ctx, in.DryRun)
	})
	o.registerNodes(a)
	o.registerContinue(a)
	o.registerKeys(a)
	o.Access.Register(a)
	o.registerUpgrade(a)
	o.registerTasks(a)
	o.registerSpace(a)
}

// add adds an operation for who may operate the cluster.
func add[In, Out any](a *api.API, id, method, path, summary string, operation func(ctx context.Context, in *In) (Out, error)) {
	addFor(a, api.NeedsOperate, id, method, path, summary, operation)
}

func addFor[In, Out any](a *api.API, needs api.Need, id, method, path, summary string, operation func(ctx context.Context, in *In) (Out, error)) {
	api.AddAnswer(a, api.Route{ID: id, Method: method, Path: path, Summary: summary, Needs: needs}, operation)
}

// Quickly has a request answered without counts that take long.
type Quickly struct {
	Quick bool `query:"quick" doc:"Do not wait for counts that may take long, but give the last ones."`
}

// AboutNode has a request name a node. huma fills what is embedded only if it is exported.
type AboutNode struct {
	Node string `query:"node" required:"true" doc:"The node's name."`
}

func (o *Operations) registerNodes(a *api.API) {
	add(a, "getDrain", http.MethodGet, "/drain", "The progress of a node's drain.", func(ctx context.Context, in *AboutNode) (*Drain, error) { return o.Drain(ctx, in.Node) })
	add(a, "drain", http.MethodPost, "/drain", "Drain a node, or cancel its drain.", func(ctx context.Context, in *struct {
		AboutNode
		Cancel bool `query:"cancel" doc:"End the drain."`
	}) (*Drain, error) {
		if in.Cancel {
			return o.CancelDrain(ctx, in.Node)
		}
		return o.StartDrain(ctx, in.Node)
	})
	add(a, "removeNode", http.MethodPost, "/remove", "Take a node out of the cluster for good.", func(ctx context.Context, in *struct {
		AboutNode
		Force bool `query:"force" doc:"Give up what only this node has."`
	}) (*Removal, error) {
		return o.Remove(ctx, in.Node, in.Force)
	})
	add(a, "getRepair", http.MethodGet, "/repair", "What repair has to do, is doing, and may do.", func(context.Context, *struct{}) (*Repair, error) { return o.Repair() })
	add(a, "changeRepair", http.MethodPost, "/repair", "Change how fast repair works, and what it does. What is not given stays.", func(ctx context.Context, in *struct {
		BytesPerSecond  string `query:"bytes-per-second" doc:"What each node may rebuild or move at most; 0 for no bound."`
		Concurrency     string `query:"concurrency" doc:"How many extents each node works on at once."`
		RebalancePaused string `query:"rebalance-paused" enum:"true,false" doc:"Move no shards for the sake of balance."`
		Reencode        string `query:"reencode" enum:"true,false" doc:"Give all blobs the layout that new ones get."`
	}) (*Repair, error) {
		change, err := decodeRepairChange(given("bytes-per-second", in.BytesPerSecond, "concurrency", in.Concurrency, "rebalance-paused", in.RebalancePaused, "reencode", in.Reencode))
		if err != nil {
			return nil, err
		}
		return o.ChangeRepair(ctx, change)
	})
	add(a, "measureLinks", http.MethodPost, "/links", "Measure the network between all nodes, in both directions.", func(ctx context.Context, _ *struct{}) ([]Link, error) {
		return o.measureLinks(ctx), nil
	})
	add(a, "getScrub", http.MethodGet, "/scrub", "The progress of the scrub, which checks shards for corruption.", func(ctx context.Context, _ *struct{}) ([]Scrub, error) { return o.Scrub(ctx), nil })
	add(a, "scrub", http.MethodPost, "/scrub", "Start a scrub on all nodes now.", func(ctx context.Context, _ *struct{}) ([]Scrub, error) { return o.StartScrub(ctx), nil })
}

// given makes a query of the parameters that a request has, as name and value in turn.
func given(pairs ...string) map[string][]string {
	query := map[string][]string{}
	for i := 0; i+1 < len(pairs); i += 2 {
		if pairs[i+1] != "" {
			query[pairs[i]] = []string{pairs[i+1]}
		}
	}
	return query
}

func (o *Operations) registerKeys(a *api.API) {
	add(a, "listJoinTokens", http.MethodGet, "/tokens", "Join tokens, the newest first.", func(ctx context.Context, _ *struct{}) ([]JoinTokenInfo, error) { return o.JoinTokens(ctx) })
	add(a, "createJoinToken", http.MethodPost, "/tokens", "Make a join token, by which nodes join the cluster. It is shown once.", func(ctx context.Context, in *struct {
		TTL         string `query:"ttl" default:"24h" doc:"How long it counts."`
		Uses        string `query:"uses" default:"1" doc:"How many nodes it lets in."`
		Member      string `query:"member" doc:"The one member that it lets back in."`
		Description string `query:"description" doc:"For people."`
	}) (*JoinToken, error) {
		request, err := decodeJoinTokenRequest(given("ttl", in.TTL, "uses", in.Uses, "member", in.Member, "description", in.Description))
		if err != nil {
			return nil, err
		}
		return o.CreateJoinToken(ctx, request)
	})
	add(a, "revokeJoinToken", http.MethodDelete, "/tokens/{id}", "End a join token. Nodes that it has let in stay.", func(ctx context.Context, in *struct {
		ID string `path:"id"`
	}) (struct{}, error) {
		return struct{}{}, o.RevokeJoinToken(ctx, in.ID)
	})
	add(a, "getAuthority", http.MethodGet, "/ca", "The CA that signs the nodes' certificates.", func(context.Context, *struct{}) (*AuthorityStatus, error) { return o.Authority() })
	add(a, "rotateAuthority", http.MethodPost, "/ca/rotate", "Start to replace the cluster's CA.", func(ctx context.Context, _ *struct{}) (*AuthorityStatus, error) { return o.RotateAuthority(ctx) })
	add(a, "rotateKeys", http.MethodPost, "/keys/rotate", "Change the keys of tokens and redirects. Everybody has to log in again.", func(ctx context.Context, _ *struct{}) (*KeysRotated, error) { return o.RotateKeys(ctx) })
}

func (o *Operations) registerUpgrade(a *api.API) {
	add(a, "getUpgrade", http.MethodGet, "/upgrade", "The progress of an upgrade.", func(ctx context.Context, _ *struct{}) (*Upgrade, error) { return o.Upgrade(ctx), nil })
	add(a, "holdUpgrade", http.MethodPost, "/upgrade/hold", "Hold the upgrade at the current level, so that a downgrade stays possible.", func(ctx context.Context, _ *struct{}) (*Upgrade, error) { return o.HoldUpgrade(ctx) })
	add(a, "resumeUpgrade", http.MethodPost, "/upgrade/resume", "End a hold.", func(ctx context.Context, _ *struct{}) (*Upgrade, error) { return o.ResumeUpgrade(ctx) })
	add(a, "finishUpgrade", http.MethodPost, "/upgrade/finish", "Begin the newest level that all nodes know, now.", func(ctx context.Context, _ *struct{}) (*Upgrade, error) { return o.FinishUpgrade(ctx) })
	add(a, "checkStop", http.MethodPost, "/upgrade/check", "Whether a node may be stopped now. If it may and leads, it hands leadership over.", func(ctx context.Context, in *struct {
		Node string `query:"node" doc:"The node's name; none for the node that answers."`
	}) (*StopCheck, error) {
		return o.CheckStopOf(ctx, in.Node)
	})
}
