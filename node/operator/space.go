package operator

import (
	"context"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/operator/socket"
	"github.com/atollregistry/atoll/node/operator/task"
	"github.com/atollregistry/atoll/node/retention"
)

func (o *Operations) set(ctx context.Context, name, value string) (cluster.Setting, error) {
	setting, err := o.Space.Set(ctx, name, value)
	api.Record(ctx, name, retention.Shown(name, value), err)
	return setting, err
}

// StartRetention starts to delete what the rules let go in the repositories of a pattern, or in all.
func (o *Operations) StartRetention(ctx context.Context, pattern string, forever bool) (*tasks.Task, error) {
	among, err := policy.ParseRepositories(pattern)
	if err != nil {
		return nil, socket.Malformed(err.Error())
	}
	if err := o.CheckAudit(); err != nil {
		return nil, err
	}
	if err := o.Space.Ready(ctx); err != nil {
		return nil, err
	}
	account, about := metadata.AccountOf(ctx), fmt.Sprintf("retention, repositories %q, forever %t", pattern, forever)
	return o.StartTask(ctx, tasks.TaskRetention, about, func(ctx context.Context, t *task.Task) error {
		return o.Space.Apply(metadata.WithAccount(ctx, account), among, forever, func(taken retention.Taken) {
			t.Progress(taken.Blobs, taken.Images, taken.Bytes)
			t.ProgressTags(taken.Tags)
		})
	})
}

// CollectNow removes what nothing refers to, and no push has touched for some time.
func (o *Operations) CollectNow(ctx context.Context, spare time.Duration, dryRun bool) (*cluster.Freed, error) {
	all, err := o.Store.Usage(ctx, "**")
	if err != nil {
		return nil, err
	}
	warning := policy.DoubtMinutes("spare", spare)
	if dryRun {
		bytes, err := o.Store.FreedNow(ctx, spare)
		return &cluster.Freed{
			DryRun: true, FreedBytes: bytes, HistoryBytes: all.GetHistoryBytes(), Warning: warning,
		}, err
	}
	gone, err := o.Store.CollectNow(ctx, spare)
	o.RecordChange(ctx, "collect", "cluster", fmt.Sprintf("%d blobs without grace", gone.Blobs), err)
	return &cluster.Freed{
		Blobs: gone.Blobs, FreedBytes: gone.Bytes, ShardBytes: gone.ShardBytes, SparedBytes: gone.SparedBytes,
		HistoryBytes: all.GetHistoryBytes(), Warning: warning,
	}, err
}
