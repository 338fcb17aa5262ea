package node

import (
	"path/filepath"
	"slices"
	"time"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/upgrade"
	"github.com/atollregistry/atoll/node/operator"
	atoll "github.com/atollregistry/atoll/proto"
)

// heartbeat describes this node for the others.
func (p *parts) heartbeat() *atoll.HeartbeatResponse {
	own := p.ownInfo()
	applied, _ := p.machine.Applied()
	checkpoint, hash := p.machine.Checkpoint()
	unrecorded, unrecordedBytes := p.blobs.UnrecordedShards()
	stats := &atoll.HeartbeatResponse{
		NodeId: p.self.Id, AppliedIndex: applied,
		FreeBytes: own.FreeBytes, CapacityBytes: own.CapacityBytes, ReturningBytes: own.ReturningBytes, OverdrawnBytes: own.OverdrawnBytes,
		CheckpointIndex: checkpoint, CheckpointHash: hash,
		Closing: p.ready.closing.Load(), Ready: p.ready.forWrites() == nil, Full: p.fullness.refuses() != nil,
		Repair: operator.RepairProgress(p.blobs), Disks: diskReports(p.blobs),
		Release: upgrade.Release(), Levels: upgrade.KnownLevels(), RunningMs: time.Since(p.began).Milliseconds(), ClockUnixMs: time.Now().UnixMilli(),
		UnrecordedShards: unrecorded, UnrecordedBytes: unrecordedBytes, Collect: tellCollect(p.store.Ages()),
		Problems: operator.OwnProblems(p.configFault, p.cfg.Doubts(), p.followed, p.certificates, p.logins.sources), Backup: p.backups.Report(),
		SyncUs: p.replica.SyncTime().Microseconds(), RolledBack: p.replica.RolledBack(), Links: p.peers.Links(),
	}
	p.credentials.Describe(stats)
	stats.LoginRules = p.cfg.Auth.Rules()
	stats.Seal = p.sealer.Report()
	stats.StateFile = p.compactor.Report()
	stats.Addresses = p.floating.Report()
	stats.WritingBytes = own.WritingBytes
	stats.DiskInDoubt = own.DiskInDoubt
	stats.OnlyFirstDisk = own.OnlyFirstDisk
	stats.ClaimingShards = p.blobs.IsClaimingShards()
	stats.HidesShards = p.blobs.HidesShards()
	stats.Rescuing = p.blobs.IsRescuing()
	stats.StandbyLevel = p.upgrades.Standbys.Lowest()
	stats.Pushing = p.blobs.IsPushedTo()
	stats.ProcessorWaitUs = p.replica.ProcessorWait().Microseconds()
	stats.Apply = p.machine.ApplyReport()
	stats.LogDiskFull = p.shortages.logSpace.IsFull()
	stats.Problems = slices.Concat(stats.Problems, p.shortages.problems(), operator.Told(p.optionals.problems()), p.scrubProblems(), p.membership.Problems())
	_, issuerNotes := p.logins.issuerKeys.Findings()
	stats.Notes = slices.Concat(p.notes, p.logins.stale.Notes(time.Now()), issuerNotes, p.pressure.Notes(), p.operations.Space.EvictionNotes())
	return stats
}

// ownInfo returns what placement needs of the heartbeat.
func (p *parts) ownInfo() layout.NodeInfo {
	own := p.blobs.Own()
	own.ReturningBytes += p.stateRoom.BorrowedBytes()
	own.Healthy = !p.ready.closing.Load()
	return own
}

func diskReports(blobs *blobstore.Store) (reports []*atoll.DiskReport) {
	for _, disk := range blobs.Disks() {
		reports = append(reports, &atoll.DiskReport{
			Folder: filepath.Dir(disk.Dir), FreeBytes: disk.FreeBytes, CapacityBytes: disk.CapacityBytes, Fault: disk.Fault, State: string(disk.State),
		})
	}
	return reports
}

// tellCollect returns the settings of garbage collection that are in force, for the heartbeat.
func tellCollect(c metadata.Ages) *atoll.CollectSettings {
	return &atoll.CollectSettings{GraceMs: c.Grace.Milliseconds(), UntaggedMs: c.Untagged.Milliseconds(), IntervalMs: c.Interval.Milliseconds(), EventsMs: c.Events.Milliseconds()}
}
