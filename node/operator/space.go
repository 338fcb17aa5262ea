package operator

import (
	"context"
	"fmt"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/operator/socket"
	"github.com/atollregistry/atoll/node/space"
	"github.com/atollregistry/atoll/node/task"
)

// TaskRetention is the kind of task that applies the rules of retention.
const TaskRetention = "retention"

// OfSetting has a request name a setting.
type OfSetting struct {
	Name string `path:"name" maxLength:"64" doc:"The setting's name." example:"retention.history"`
}

func (o *Operations) set(ctx context.Context, name, value string) (space.Setting, error) {
	setting, err := o.Space.Set(ctx, name, value)
	api.Record(ctx, name, space.Shown(name, value), err)
	return setting, err
}

// StartRetention starts to delete what the rules let go in the repositories of a pattern, or in all.
func (o *Operations) StartRetention(ctx context.Context, pattern string, forever bool) (*Task, error) {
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
	return o.StartTask(ctx, TaskRetention, about, func(ctx context.Context, t *task.Task) error {
		return o.Space.Apply(metadata.WithAccount(ctx, account), among, forever, func(taken space.Taken) {
			t.Progress(taken.Blobs, taken.Images, taken.Bytes)
			t.ProgressTags(taken.Tags)
		})
	})
}

// Freed is the result of a collection without grace.
type Freed struct {
	DryRun       bool   `json:"dryRun" doc:"Nothing was removed, and only freedBytes and historyBytes are counted."`
	Blobs        int    `json:"blobs"`
	FreedBytes   uint64 `json:"freedBytes" doc:"Without parity."`
	ShardBytes   uint64 `json:"shardBytes" doc:"On the disks of all nodes, with parity."`
	SparedBytes  uint64 `json:"sparedBytes" doc:"What stays, since a push may still need it."`
	HistoryBytes uint64 `json:"historyBytes" doc:"What stays, since history keeps it."`
	Warning      string `json:"warning,omitempty" doc:"Why the time in spare may be a mistake."`
}

// CollectNow removes what nothing refers to, and no push has touched for some time.
func (o *Operations) CollectNow(ctx context.Context, spare time.Duration, dryRun bool) (*Freed, error) {
	all, err := o.Store.Usage(ctx, "**")
	if err != nil {
		return nil, err
	}
	warning := policy.DoubtMinutes("spare", spare)
	if dryRun {
		bytes, err := o.Store.FreedNow(ctx, spare)
		return &Freed{DryRun: true, FreedBytes: bytes, HistoryBytes: all.GetHistoryBytes(), Warning: warning}, err
	}
	gone, err := o.Store.CollectNow(ctx, spare)
	o.RecordChange(ctx, "collect", "cluster", fmt.Sprintf("%d blobs without grace", gone.Blobs), err)
	return &Freed{
		Blobs: gone.Blobs, FreedBytes: gone.Bytes, ShardBytes: gone.ShardBytes, SparedBytes: gone.SparedBytes,
		HistoryBytes: all.GetHistoryBytes(), Warning: warning,
	}, err
}
