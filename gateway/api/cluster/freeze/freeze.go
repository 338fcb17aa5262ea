// Package freeze has the routes by which an operator stops and allows all changes of images.
package freeze

import (
	"context"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/proto"
)

// Freeze says whether images can be changed.
type Freeze struct {
	Frozen  bool       `json:"frozen"`
	Reason  string     `json:"reason,omitempty" doc:"What clients are told."`
	By      string     `json:"by,omitempty" doc:"Who has given that reason."`
	Since   *time.Time `json:"since,omitempty"`
	Changed bool       `json:"changed,omitempty" doc:"In the answer to a change: it was not so before."`
}

// NewFreeze is the body of FreezeCluster.
type NewFreeze struct {
	Reason string `json:"reason" doc:"Why, in a line that everybody who pushes can read."`
}

// The routes about the freeze.
var (
	GetFreeze = api.Op[api.None, Freeze]{ID: "getFreeze", Method: "GET", Path: "/freeze", Needs: api.NeedsOperate,
		Summary: "Whether the cluster is frozen, and why."}
	FreezeCluster = api.Op[api.Body[NewFreeze], Freeze]{ID: "freezeCluster", Method: "PUT", Path: "/freeze", Needs: api.NeedsOperate,
		Audit: "cluster freeze", Summary: "Stop all changes of images, by people and by rules. Pulls and repair go on."}
	UnfreezeCluster = api.Op[api.None, Freeze]{ID: "unfreezeCluster", Method: "DELETE", Path: "/freeze", Needs: api.NeedsOperate,
		Audit: "cluster unfreeze", Summary: "Allow changes of images again."}
)

// Register adds the routes to the API.
func Register(g api.Group) {
	GetFreeze.Handle(g, func(ctx context.Context, _ *api.None) (Freeze, error) {
		err := g.Store.CatchUpForContent(ctx)
		return show(g.Store.LocalFreeze()), err
	})
	FreezeCluster.Handle(g, func(ctx context.Context, in *api.Body[NewFreeze]) (Freeze, error) {
		reason := strings.TrimSpace(in.Body.Reason)
		if reason == "" {
			return Freeze{}, api.Invalid("a freeze needs a reason, which clients are told: give one")
		}
		if err := g.Store.RequirePrimary(ctx); err != nil {
			return Freeze{}, err
		}
		return set(ctx, g, reason)
	})
	UnfreezeCluster.Handle(g, func(ctx context.Context, _ *api.None) (Freeze, error) { return set(ctx, g, "") })
}

func set(ctx context.Context, g api.Group, reason string) (Freeze, error) {
	if err := g.Store.CatchUp(ctx); err != nil {
		return Freeze{}, err
	}
	if before := g.Store.LocalFreeze(); before.GetReason() == reason {
		api.SettleAudit(ctx)
		return show(before), nil
	}
	err := g.Store.SetFreeze(ctx, reason)
	api.Record(ctx, "cluster", reason, err)
	if err == nil {
		err = g.Store.CatchUp(ctx)
	}
	shown := show(g.Store.LocalFreeze())
	shown.Changed = true
	return shown, err
}

func show(record *proto.Freeze) Freeze {
	if record.GetReason() == "" {
		return Freeze{}
	}
	return Freeze{Frozen: true, Reason: record.GetReason(), By: record.GetAccount(), Since: api.OptionalTime(record.GetSinceUnixMs())}
}
