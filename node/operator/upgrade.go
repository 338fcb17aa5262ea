package operator

import (
	"context"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// upgradeCatchUp bounds the wait for the newest state, which without a quorum is in vain.
const upgradeCatchUp = 2 * time.Second

// Upgrade reports the progress of an upgrade.
func (o *Operations) Upgrade(ctx context.Context) *cluster.Upgrade {
	ctx, cancel := context.WithTimeout(ctx, upgradeCatchUp)
	defer cancel()
	_ = o.Store.CatchUp(ctx) // without a quorum, this node's own state has to do
	return o.describeUpgrade()
}

// HoldUpgrade keeps the next level from beginning, so that the nodes can go back to the previous release.
func (o *Operations) HoldUpgrade(ctx context.Context) (*cluster.Upgrade, error) {
	return o.changeUpgrade(ctx, "hold", func(ctx context.Context) error { return o.Upgrades.SetHold(ctx, true) })
}

// ResumeUpgrade releases a hold.
func (o *Operations) ResumeUpgrade(ctx context.Context) (*cluster.Upgrade, error) {
	return o.changeUpgrade(ctx, "resume", func(ctx context.Context) error { return o.Upgrades.SetHold(ctx, false) })
}

// FinishUpgrade begins the newest level that all nodes know, without further delay.
func (o *Operations) FinishUpgrade(ctx context.Context) (*cluster.Upgrade, error) {
	return o.changeUpgrade(ctx, "finish", o.Upgrades.Finish)
}

func (o *Operations) changeUpgrade(
	ctx context.Context, what string, change func(context.Context) error,
) (*cluster.Upgrade, error) {
	if err := o.CheckAudit(); err != nil {
		return nil, err
	}
	err := change(ctx)
	o.RecordChange(ctx, "upgrade "+what, "cluster", fmt.Sprintf("level %d", o.Store.Level()), err)
	return o.describeUpgrade(), err
}

// describeUpgrade describes the upgrade by this node's state and the latest heartbeats.
func (o *Operations) describeUpgrade() *cluster.Upgrade {
	plan := o.Upgrades.CurrentPlan()
	told := &cluster.Upgrade{
		Level: plan.Level, Next: plan.Next(), Held: plan.Held, Waiting: []string{}, Nodes: []cluster.UpgradeNode{},
	}
	told.Waiting = append(told.Waiting, plan.Waits()...)
	for _, r := range plan.Members {
		told.Nodes = append(told.Nodes, cluster.UpgradeNode{
			ID: r.Name, Release: r.Release, Levels: append([]uint32{}, r.Levels...), Away: !r.Present,
		})
	}
	return told
}
