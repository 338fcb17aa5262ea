package operator

import (
	"context"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/api/cluster/keys"
	"github.com/atollregistry/atoll/gateway/api/retention"
	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// Register adds the operations to the JSON API. The socket also has a few routes of its own (handler.go).
func (o *Operations) Register(a *api.API) {
	g := api.Group{API: a, Trail: &o.Trail}
	cluster.GetStatus.HandlePointer(g, func(ctx context.Context, in *cluster.Quickly) (*cluster.Status, error) {
		if in.Quick {
			return o.status(ctx, pageWait)
		}
		return o.Status(ctx)
	})
	cluster.Collect.HandlePointer(g, func(ctx context.Context, in *cluster.CollectInput) (*cluster.Collection, error) {
		if in.Quick && in.DryRun {
			return o.lastGarbage(ctx)
		}
		return o.Collect(ctx, in.DryRun)
	})
	cluster.GetDrain.HandlePointer(g, func(ctx context.Context, in *cluster.AboutNode) (*cluster.Drain, error) {
		return o.Drain(ctx, in.Node)
	})
	cluster.DrainNode.HandlePointer(g, func(ctx context.Context, in *cluster.DrainInput) (*cluster.Drain, error) {
		if in.Cancel {
			return o.CancelDrain(ctx, in.Node)
		}
		return o.StartDrain(ctx, in.Node)
	})
	o.registerMaintenance(g)
	cluster.RemoveNode.HandlePointer(g, func(
		ctx context.Context, in *cluster.RemoveNodeInput,
	) (*cluster.Removal, error) {
		return o.Remove(ctx, in.Node, in.Force)
	})
	cluster.GetRepair.HandlePointer(g, func(context.Context, *api.None) (*cluster.Repair, error) { return o.Repair() })
	cluster.ChangeRepair.HandlePointer(g, func(
		ctx context.Context, in *cluster.ChangeRepairInput,
	) (*cluster.Repair, error) {
		change, err := decodeRepairChange(cluster.ChangeRepair.Request(*in).Query)
		if err != nil {
			return nil, err
		}
		return o.changeRepair(ctx, change)
	})
	cluster.MeasureLinks.Handle(g, func(ctx context.Context, _ *api.None) ([]cluster.Link, error) {
		return o.measureLinks(ctx), nil
	})
	cluster.GetScrub.Handle(g, func(ctx context.Context, _ *api.None) ([]cluster.Scrub, error) {
		return o.Scrub(ctx), nil
	})
	cluster.StartScrub.Handle(g, func(ctx context.Context, _ *api.None) ([]cluster.Scrub, error) {
		return o.StartScrub(ctx), nil
	})
	cluster.Continue.HandlePointer(g, func(
		ctx context.Context, in *cluster.ContinueInput,
	) (*cluster.Continuation, error) {
		return o.Continue(ctx, in.Without)
	})
	cluster.ListJoinTokens.Handle(g, func(ctx context.Context, _ *api.None) ([]cluster.JoinTokenInfo, error) {
		return o.JoinTokens(ctx)
	})
	cluster.CreateJoinToken.HandlePointer(g, func(
		ctx context.Context, in *cluster.CreateJoinTokenInput,
	) (*cluster.JoinToken, error) {
		request, err := decodeJoinTokenRequest(in)
		if err != nil {
			return nil, err
		}
		return o.CreateJoinToken(ctx, request)
	})
	cluster.RevokeJoinToken.Handle(g, func(ctx context.Context, in *cluster.RevokeJoinTokenInput) (struct{}, error) {
		return struct{}{}, o.RevokeJoinToken(ctx, in.ID)
	})
	cluster.GetAuthority.HandlePointer(g, func(context.Context, *api.None) (*cluster.AuthorityStatus, error) {
		return o.Authority()
	})
	cluster.RotateAuthority.HandlePointer(g, func(ctx context.Context, _ *api.None) (*cluster.AuthorityStatus, error) {
		return o.RotateAuthority(ctx)
	})
	keys.RotateKeys.HandlePointer(g, func(ctx context.Context, _ *api.None) (*keys.KeysRotated, error) {
		return o.RotateKeys(ctx)
	})
	o.Access.Register(a)
	cluster.GetUpgrade.HandlePointer(g, func(ctx context.Context, _ *api.None) (*cluster.Upgrade, error) {
		return o.Upgrade(ctx), nil
	})
	cluster.HoldUpgrade.HandlePointer(g, func(ctx context.Context, _ *api.None) (*cluster.Upgrade, error) {
		return o.HoldUpgrade(ctx)
	})
	cluster.ResumeUpgrade.HandlePointer(g, func(ctx context.Context, _ *api.None) (*cluster.Upgrade, error) {
		return o.ResumeUpgrade(ctx)
	})
	cluster.FinishUpgrade.HandlePointer(g, func(ctx context.Context, _ *api.None) (*cluster.Upgrade, error) {
		return o.FinishUpgrade(ctx)
	})
	cluster.CheckStop.HandlePointer(g, func(
		ctx context.Context, in *cluster.CheckStopInput,
	) (*cluster.StopCheck, error) {
		check, err := o.CheckStopOf(ctx, in.Node)
		if err == nil && check.Ready {
			check.OthersRead = o.othersRead(ctx, check.Node)
		}
		return check, err
	})
	tasks.Verify.HandlePointer(g, func(ctx context.Context, in *tasks.VerifyInput) (*tasks.Task, error) {
		return o.StartVerify(ctx, in.Rate)
	})
	tasks.ListTasks.Handle(g, func(ctx context.Context, in *api.Page) (api.List[tasks.Task], error) {
		return o.ListTasks(ctx, *in), nil
	})
	tasks.GetTask.HandlePointer(g, func(ctx context.Context, in *tasks.OfTask) (*tasks.Task, error) {
		return o.Task(ctx, in.ID)
	})
	tasks.ListTaskFaults.Handle(g, func(
		ctx context.Context, in *tasks.ListTaskFaultsInput,
	) (api.List[tasks.VerifyFault], error) {
		return o.TaskFaults(ctx, in.ID, in.Page)
	})
	tasks.EndTask.Handle(g, func(ctx context.Context, in *tasks.OfTask) (struct{}, error) {
		return struct{}{}, o.EndTask(ctx, in.ID)
	})
	retention.RunRetention.HandlePointer(g, func(
		ctx context.Context, in *retention.RunRetentionInput,
	) (*tasks.Task, error) {
		return o.StartRetention(ctx, in.Repository, in.Forever)
	})
	cluster.CollectNow.HandlePointer(g, func(ctx context.Context, in *cluster.CollectNowInput) (*cluster.Freed, error) {
		spare, err := policy.ParseAge(in.Spare)
		if err != nil {
			return nil, socket.Malformed("spare: " + err.Error())
		}
		return o.CollectNow(ctx, spare, in.DryRun)
	})
	cluster.ListSettings.Handle(g, func(ctx context.Context, _ *api.None) (api.List[cluster.Setting], error) {
		settings, err := o.Space.Settings(ctx)
		return api.List[cluster.Setting]{Items: settings}, err
	})
	cluster.SetSetting.Handle(g, func(ctx context.Context, in *cluster.SetSettingInput) (cluster.Setting, error) {
		return o.set(ctx, in.Name, in.Value)
	})
	cluster.UnsetSetting.Handle(g, func(ctx context.Context, in *cluster.OfSetting) (cluster.Setting, error) {
		return o.set(ctx, in.Name, "")
	})
}
