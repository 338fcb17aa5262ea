package operator

import (
	"context"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/operator/socket"
	"github.com/atollregistry/atoll/node/space"
	"github.com/atollregistry/atoll/node/verify"
)

// Register adds the operations to the JSON API. The socket also has a few routes of its own (handler.go).
func (o *Operations) Register(a *api.API) {
	g := api.Group{API: a, Trail: &o.Trail}
	GetStatusOp.HandlePointer(g, func(ctx context.Context, in *Quickly) (*Status, error) {
		if in.Quick {
			return o.status(ctx, pageWait)
		}
		return o.Status(ctx)
	})
	CollectOp.HandlePointer(g, func(ctx context.Context, in *CollectInput) (*Collection, error) {
		if in.Quick && in.DryRun {
			return o.lastGarbage(ctx)
		}
		return o.Collect(ctx, in.DryRun)
	})
	GetDrainOp.HandlePointer(g, func(ctx context.Context, in *AboutNode) (*Drain, error) { return o.Drain(ctx, in.Node) })
	DrainOp.HandlePointer(g, func(ctx context.Context, in *DrainInput) (*Drain, error) {
		if in.Cancel {
			return o.CancelDrain(ctx, in.Node)
		}
		return o.StartDrain(ctx, in.Node)
	})
	o.registerMaintenance(g)
	RemoveNodeOp.HandlePointer(g, func(ctx context.Context, in *RemoveNodeInput) (*Removal, error) {
		return o.Remove(ctx, in.Node, in.Force)
	})
	GetRepairOp.HandlePointer(g, func(context.Context, *api.None) (*Repair, error) { return o.Repair() })
	ChangeRepairOp.HandlePointer(g, func(ctx context.Context, in *ChangeRepairInput) (*Repair, error) {
		change, err := decodeRepairChange(ChangeRepairOp.Request(*in).Query)
		if err != nil {
			return nil, err
		}
		return o.changeRepair(ctx, change)
	})
	MeasureLinksOp.Handle(g, func(ctx context.Context, _ *api.None) ([]Link, error) {
		return o.measureLinks(ctx), nil
	})
	GetScrubOp.Handle(g, func(ctx context.Context, _ *api.None) ([]Scrub, error) { return o.Scrub(ctx), nil })
	ScrubOp.Handle(g, func(ctx context.Context, _ *api.None) ([]Scrub, error) { return o.StartScrub(ctx), nil })
	ContinueOp.HandlePointer(g, func(ctx context.Context, in *ContinueInput) (*Continuation, error) {
		return o.Continue(ctx, in.Without)
	})
	ListJoinTokensOp.Handle(g, func(ctx context.Context, _ *api.None) ([]JoinTokenInfo, error) { return o.JoinTokens(ctx) })
	CreateJoinTokenOp.HandlePointer(g, func(ctx context.Context, in *CreateJoinTokenInput) (*JoinToken, error) {
		request, err := decodeJoinTokenRequest(in)
		if err != nil {
			return nil, err
		}
		return o.CreateJoinToken(ctx, request)
	})
	RevokeJoinTokenOp.Handle(g, func(ctx context.Context, in *RevokeJoinTokenInput) (struct{}, error) {
		return struct{}{}, o.RevokeJoinToken(ctx, in.ID)
	})
	GetAuthorityOp.HandlePointer(g, func(context.Context, *api.None) (*AuthorityStatus, error) { return o.Authority() })
	RotateAuthorityOp.HandlePointer(g, func(ctx context.Context, _ *api.None) (*AuthorityStatus, error) { return o.RotateAuthority(ctx) })
	RotateKeysOp.HandlePointer(g, func(ctx context.Context, _ *api.None) (*KeysRotated, error) { return o.RotateKeys(ctx) })
	o.Access.Register(a)
	GetUpgradeOp.HandlePointer(g, func(ctx context.Context, _ *api.None) (*Upgrade, error) { return o.Upgrade(ctx), nil })
	HoldUpgradeOp.HandlePointer(g, func(ctx context.Context, _ *api.None) (*Upgrade, error) { return o.HoldUpgrade(ctx) })
	ResumeUpgradeOp.HandlePointer(g, func(ctx context.Context, _ *api.None) (*Upgrade, error) { return o.ResumeUpgrade(ctx) })
	FinishUpgradeOp.HandlePointer(g, func(ctx context.Context, _ *api.None) (*Upgrade, error) { return o.FinishUpgrade(ctx) })
	CheckStopOp.HandlePointer(g, func(ctx context.Context, in *CheckStopInput) (*StopCheck, error) {
		check, err := o.CheckStopOf(ctx, in.Node)
		if err == nil && check.Ready {
			check.OthersRead = o.othersRead(ctx, check.Node)
		}
		return check, err
	})
	VerifyOp.HandlePointer(g, func(ctx context.Context, in *VerifyInput) (*Task, error) {
		return o.StartVerify(ctx, in.Rate)
	})
	ListTasksOp.Handle(g, func(ctx context.Context, in *api.Page) (api.List[Task], error) {
		return o.ListTasks(ctx, *in), nil
	})
	GetTaskOp.HandlePointer(g, func(ctx context.Context, in *OfTask) (*Task, error) { return o.Task(ctx, in.ID) })
	ListTaskFaultsOp.Handle(g, func(ctx context.Context, in *ListTaskFaultsInput) (api.List[verify.VerifyFault], error) {
		return o.TaskFaults(ctx, in.ID, in.Page)
	})
	EndTaskOp.Handle(g, func(ctx context.Context, in *OfTask) (struct{}, error) { return struct{}{}, o.EndTask(ctx, in.ID) })
	RunRetentionOp.HandlePointer(g, func(ctx context.Context, in *RunRetentionInput) (*Task, error) {
		return o.StartRetention(ctx, in.Repository, in.Forever)
	})
	CollectNowOp.HandlePointer(g, func(ctx context.Context, in *CollectNowInput) (*Freed, error) {
		spare, err := policy.ParseAge(in.Spare)
		if err != nil {
			return nil, socket.Malformed("spare: " + err.Error())
		}
		return o.CollectNow(ctx, spare, in.DryRun)
	})
	ListSettingsOp.Handle(g, func(ctx context.Context, _ *api.None) (api.List[space.Setting], error) {
		settings, err := o.Space.Settings(ctx)
		return api.List[space.Setting]{Items: settings}, err
	})
	SetSettingOp.Handle(g, func(ctx context.Context, in *SetSettingInput) (space.Setting, error) {
		return o.set(ctx, in.Name, in.Value)
	})
	UnsetSettingOp.Handle(g, func(ctx context.Context, in *OfSetting) (space.Setting, error) {
		return o.set(ctx, in.Name, "")
	})
}

// Quickly has a request answered without counts that take long.
type Quickly struct {
	Quick bool `query:"quick" doc:"Do not wait for counts that may take long, but give the last ones."`
}

// AboutNode has a request name a node. huma fills what is embedded only if it is exported.
type AboutNode struct {
	Node string `query:"node" required:"true" doc:"The node's name."`
}
