package node

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/atollregistry/atoll/consensus/util/linux"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/datafolder/statefile"
	"github.com/atollregistry/atoll/node/health/scrape"
	atoll "github.com/atollregistry/atoll/proto"
)

// openStateFile comes before the log and the blob store, which ask how much room they have, and before the first heartbeat.
func (p *parts) openStateFile() {
	p.stateRoom = &statefile.Room{Machine: p.machine, Dir: p.folder.Path, ReserveBytes: p.cfg.ReserveBytes, Space: linux.Space}
	p.compactor = &statefile.Compactor{Room: p.stateRoom, Log: p.component("metadata")}
}

// stateFileCapability checks and compacts this node's state.
func stateFileCapability(c *core, compactor *statefile.Compactor) capability {
	service := &statefile.Service{Compactor: compactor, Peers: c.peers}
	compactor.Others = service.Others
	compactor.CatchUp = c.store.CatchUp
	return capability{
		routes:  func(a *api.API) { registerCompaction(api.Group{API: a, Trail: &c.trail}, service) },
		rpc:     func(server *grpc.Server) { atoll.RegisterStateFileServer(server, service) },
		metrics: []prometheus.Collector{scrape.Func(func(out scrape.Output) { exportStateFile(out, compactor.Report()) })},
		serve: func(ctx context.Context) error {
			var running sync.WaitGroup
			running.Go(func() { statefile.CheckRegularly(ctx, c.stateRoom.Machine, compactor.Log) })
			running.Go(func() { compactor.Run(ctx) })
			running.Wait()
			return nil
		},
	}
}

// onceVerified delays a duty that deletes until this node's state has passed its check. The store would refuse its commands.
func (c *core) onceVerified(duty func(context.Context)) func(context.Context) {
	return func(ctx context.Context) {
		for ctx.Err() == nil {
			if c.store.AwaitVerified(ctx) == nil {
				duty(ctx)
				return
			}
		}
	}
}

func registerCompaction(g api.Group, service *statefile.Service) {
	ask := func(ctx context.Context, request *atoll.StateFileRequest) []cluster.Compaction {
		compactions := []cluster.Compaction{}
		for _, answer := range service.AskAll(ctx, request) {
			compactions = append(compactions, compactionOf(answer))
		}
		slices.SortFunc(compactions, func(x, y cluster.Compaction) int { return strings.Compare(x.Node, y.Node) })
		return compactions
	}
	cluster.GetCompaction.Handle(g, func(ctx context.Context, _ *api.None) ([]cluster.Compaction, error) {
		return ask(ctx, &atoll.StateFileRequest{}), nil
	})
	cluster.Compact.Handle(g, func(ctx context.Context, _ *api.None) ([]cluster.Compaction, error) {
		api.Record(ctx, "cluster", "start", nil)
		return ask(ctx, &atoll.StateFileRequest{Compact: true}), nil
	})
}

func compactionOf(answer statefile.Answer) cluster.Compaction {
	name, report := answer.Member.Name, answer.Report
	switch last := report.GetLast(); {
	case answer.Err != nil:
		return cluster.Compaction{Node: name, State: cluster.CompactionUnknown, Error: answer.Err.Error()}
	case report.Compacting:
		return cluster.Compaction{
			Node: name, State: cluster.CompactionRunning, BeforeBytes: report.FileBytes,
			CopiedBytes: report.CopiedBytes,
		}
	case report.Requested:
		return cluster.Compaction{Node: name, State: cluster.CompactionWaiting, BeforeBytes: report.FileBytes}
	case last == nil:
		return cluster.Compaction{Node: name, State: cluster.CompactionIdle}
	case last.Error != "":
		return cluster.Compaction{
			Node: name, State: cluster.CompactionFailed, BeforeBytes: last.BeforeBytes, Error: last.Error,
		}
	default:
		return cluster.Compaction{
			Node: name, State: cluster.CompactionDone, BeforeBytes: last.BeforeBytes, AfterBytes: last.AfterBytes,
		}
	}
}

func exportStateFile(out scrape.Output, report *atoll.StateFileReport) {
	out.Gauge("atoll_state_bytes", "Size of the file with this node's state.").Set(float64(report.FileBytes))
	out.Gauge("atoll_state_live_bytes", "Size of a compacted copy of the state as of the last check; 0 before the first.").
		Set(float64(report.LiveBytes))
	out.Gauge("atoll_state_verified", "1 once this node's state has passed a whole check since the start.").SetBool(report.Verified)
	out.Gauge("atoll_state_compacting", "1 while this node compacts its state.").SetBool(report.Compacting)
	out.Gauge("atoll_state_needed_bytes", "Free space with which this node can always compact or receive the state.").
		Set(float64(report.NeededBytes))
	out.Gauge("atoll_state_free_bytes", "Free space on the disk of this node's state, reserve included.").Set(float64(report.FreeBytes))
}
