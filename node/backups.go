package node

import (
	"context"

	"github.com/atollregistry/atoll/node/backup"
	"github.com/atollregistry/atoll/node/internal/refill"
	"github.com/atollregistry/atoll/node/operator"
)

// openBackups comes before the first heartbeat, which reports the schedule to the other nodes.
func (p *parts) openBackups() {
	p.backups = backup.NewSchedule(backup.ScheduleConfig{
		BackupConfig: p.cfg.Backup, Data: p.cfg.Data, ReserveBytes: p.cfg.ReserveBytes, ClusterID: p.clusterID, Now: p.now, Log: p.component("backup"),
		StateBytes: p.stateRoom.StateBytes,
		Cutoff:     p.store.Cutoff,
		Network:    p.network,
	})
}

func backupCapability(schedule *backup.Schedule, refiller *refill.Refiller, operations *operator.Operations) capability {
	refiller.Add(refill.Source{Name: refill.Backups, Copy: schedule.CopyBlob, OnEachNode: true})
	operations.BackupFacts = schedule.ServeFacts
	return capability{
		metrics: schedule.Metrics(),
		manual:  "docs/backup.md#when-something-fails",
		problems: func(context.Context) (problems, notes []string, err error) {
			problems, notes = operations.BackupProblems()
			return problems, notes, nil
		},
		work: schedule.Run,
	}
}
