package node

import (
	"context"

	"google.golang.org/grpc"

	"github.com/atollregistry/atoll/node/backup"
	"github.com/atollregistry/atoll/node/operator"
	"github.com/atollregistry/atoll/node/recovery/refill"
	atoll "github.com/atollregistry/atoll/proto"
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

func backupCapability(c *core, schedule *backup.Schedule, refiller *refill.Refiller, operations *operator.Operations) capability {
	refiller.Add(refill.Source{Name: refill.Backups, Copy: schedule.CopyBlob, OnEachNode: true})
	operations.BackupFacts = schedule.ServeFacts
	requests := backupRequests{core: c, schedule: schedule}
	return capability{
		routes:  requests.register,
		rpc:     func(s *grpc.Server) { atoll.RegisterBackupsServer(s, requests) },
		metrics: schedule.Metrics(),
		manual:  "docs/backup.md#when-something-fails",
		problems: func(context.Context) (problems, notes []string, err error) {
			problems, notes = operations.BackupProblems()
			return problems, notes, nil
		},
		work: schedule.Run,
	}
}
