package operator

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

// repairChange says which settings to change; nil leaves one as it is.
type repairChange struct {
	BytesPerSecond  *uint64
	Concurrency     *uint32
	RebalancePaused *bool
	Reencode        *bool
	// AutoRate takes back the rate that was set. It goes before BytesPerSecond.
	AutoRate bool
}

// autoRate is the value of bytes-per-second for repairChange.AutoRate.
const autoRate = "auto"

func (c repairChange) input() cluster.ChangeRepairInput {
	input := cluster.ChangeRepairInput{
		BytesPerSecond: textOrEmpty(c.BytesPerSecond), Concurrency: textOrEmpty(c.Concurrency),
		RebalancePaused: textOrEmpty(c.RebalancePaused), Reencode: textOrEmpty(c.Reencode),
	}
	if c.AutoRate {
		input.BytesPerSecond = autoRate
	}
	return input
}

func textOrEmpty[T any](value *T) string {
	if value == nil {
		return ""
	}
	return fmt.Sprint(*value)
}

// decodeRepairChange reads the parameters of a change. Error: socket.Malformed.
func decodeRepairChange(query url.Values) (change repairChange, err error) {
	for key, values := range query {
		text := values[0]
		var number uint64
		var flag bool
		switch key {
		case "bytes-per-second":
			if text == autoRate {
				change.AutoRate = true
				continue
			}
			number, err = strconv.ParseUint(text, 10, 64)
			change.BytesPerSecond = &number
		case "concurrency":
			number, err = strconv.ParseUint(text, 10, 32)
			change.Concurrency = new(uint32(number))
		case "rebalance-paused":
			flag, err = strconv.ParseBool(text)
			change.RebalancePaused = &flag
		case "reencode":
			flag, err = strconv.ParseBool(text)
			change.Reencode = &flag
		default:
			err = errors.New("unknown setting")
		}
		if err != nil {
			return repairChange{}, socket.Malformed(fmt.Sprintf("%s=%q: %v", key, text, err))
		}
	}
	return change, nil
}

func (c repairChange) apply(settings *atoll.Settings) {
	if c.AutoRate {
		settings.RepairBytesPerSecond = metadata.DefaultRepairBytesPerSecond
	} else if c.BytesPerSecond != nil {
		metadata.SetRepairRate(settings, *c.BytesPerSecond)
	}
	if c.Concurrency != nil {
		settings.RepairConcurrency = *c.Concurrency
	}
	if c.RebalancePaused != nil {
		settings.RebalancePaused = *c.RebalancePaused
	}
	if c.Reencode != nil {
		settings.Reencode = *c.Reencode
	}
}

// changeRepair changes the repair settings and returns the new status. Concurrent changes of other settings are kept.
func (o *Operations) changeRepair(ctx context.Context, change repairChange) (repair *cluster.Repair, err error) {
	defer func() {
		o.RecordChange(ctx, "repair change", "cluster", cluster.ChangeRepair.Request(change.input()).Query.Encode(),
			err)
	}()
	err = o.Store.ChangeSettings(ctx, change.apply)
	if errors.Is(err, metadata.ErrInvalid) {
		return nil, socket.Refusal(err.Error())
	}
	if err != nil {
		return nil, err
	}
	if err := o.Store.CatchUp(ctx); err != nil { // so that the status shows the change
		return nil, err
	}
	return o.Repair()
}

// Repair describes the repair as far as this node knows. It needs no quorum.
func (o *Operations) Repair() (*cluster.Repair, error) {
	settings := o.Store.LocalSettings()
	rate, set := metadata.RepairRate(settings)
	repair := &cluster.Repair{Settings: cluster.RepairSettings{
		BytesPerSecond: rate, AutoRate: !set, Concurrency: settings.RepairConcurrency,
		RebalancePaused: settings.RebalancePaused, Reencode: settings.Reencode,
	}}
	var err error
	if repair.DegradedExtents, err = o.Store.CountDegraded(); err != nil {
		return nil, err
	}
	usage, err := o.Store.ShardUsage()
	if err != nil {
		return nil, fmt.Errorf("count the nodes' shards: %w", err)
	}
	names := make(map[string]string)
	for _, member := range o.Peers.Members() {
		names[member.Id] = member.Name
		switch {
		case member.Liveness == atoll.Liveness_LIVENESS_DOWN:
			repair.DownShards += usage[member.Id].GetShards()
		case member.State == atoll.NodeState_NODE_STATE_DRAINING:
			repair.DrainingShards += usage[member.Id].GetShards()
		}
		if StateOf(member, o.Peers.Reachable(member.Id)) == cluster.StateUnreachable {
			repair.UnreachableShards += usage[member.Id].GetShards()
		}
	}
	progress, leader := o.repairProgress()
	if leader == "" {
		repair.Blocked = "there is no repair without a quorum: bring the missing nodes back"
	} else if repair.DegradedExtents+repair.DownShards+repair.UnreachableShards > 0 && o.Blobs.CheckPush() != nil {
		repair.Blocked = "too few nodes answer and have room to take shards: bring the missing nodes back, or add nodes or space"
	}
	if progress == nil {
		return repair, nil
	}
	repair.Leader = names[leader]
	repair.Running = make(map[string]uint32, len(progress.Running))
	for id, extents := range progress.Running {
		repair.Running[names[id]] = extents
	}
	repair.Done, repair.DoneBytes, repair.Failed = progress.Done, progress.DoneBytes, progress.Failed
	repair.Waiting, repair.LastError = progress.Waiting, progress.LastError
	repair.MissingBytes, repair.OutdatedExtents = progress.MissingBytes, progress.Outdated
	return repair, nil
}

// repairProgress returns the progress that the leader reports in its heartbeats, and the
// leader's id; nil if this node hears from no leader.
func (o *Operations) repairProgress() (progress *atoll.RepairProgress, leader string) {
	leader, _ = o.Replica.Leader()
	if leader == o.Self.Id {
		return RepairProgress(o.Blobs), leader
	}
	stats, _, ok := o.Peers.LastHeartbeat(leader)
	if !ok || !o.Peers.Reachable(leader) {
		return nil, leader
	}
	return stats.Repair, leader
}

// RepairProgress describes the repair for a heartbeat; nil unless this node leads.
func RepairProgress(blobs *blobstore.Store) *atoll.RepairProgress {
	status, leads := blobs.RepairStatus()
	if !leads {
		return nil
	}
	progress := &atoll.RepairProgress{
		Running: make(map[string]uint32), Waiting: make(map[string]uint32),
		Done: status.Done, DoneBytes: status.DoneBytes, Failed: status.Failed, LastError: status.LastError,
		MissingBytes: status.MissingBytes, Outdated: status.Outdated,
	}
	for id, extents := range status.Running {
		progress.Running[id] = uint32(extents)
	}
	for reason, extents := range status.Waiting {
		progress.Waiting[reason] = uint32(extents)
	}
	return progress
}
