package node

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/util/await"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/backups"
	"github.com/atollregistry/atoll/node/backup"
	atoll "github.com/atollregistry/atoll/proto"
)

// backupAskTimeout bounds a question to the other nodes. It is shorter than a page of the web UI waits.
const backupAskTimeout = 2 * time.Second

// backupRequests passes an operator's wish for a backup on to the schedules of all nodes.
type backupRequests struct {
	atoll.UnimplementedBackupsServer
	*core
	schedule *backup.Schedule
}

// Ask implements atoll.BackupsServer.
func (b backupRequests) Ask(_ context.Context, question *atoll.AskBackupRequest) (*atoll.AskBackupResponse, error) {
	return b.schedule.Ask(question), nil
}

func (b backupRequests) register(a *api.API) {
	g := api.Group{API: a, Trail: &b.trail}
	backups.ListBackups.Handle(g, func(ctx context.Context, _ *api.None) ([]backups.NodeBackups, error) {
		return b.askAll(ctx, &atoll.AskBackupRequest{}), nil
	})
	backups.BackUpNow.Handle(g, b.begin)
}

func (b backupRequests) begin(ctx context.Context, _ *api.None) ([]backups.NodeBackups, error) {
	nodes := b.askAll(ctx, &atoll.AskBackupRequest{WantedUnixMs: b.now().UnixMilli()})
	if slices.ContainsFunc(nodes, func(n backups.NodeBackups) bool { return n.Error == "" }) {
		return nodes, nil
	}
	var message strings.Builder
	message.WriteString("no backup was begun, since no node that answers has the setting backup.to: set it, or run 'atoll backup --to DIR' on a node (docs/backup.md#on-a-schedule)")
	for _, n := range nodes {
		message.WriteString("\n  " + n.Node + ": " + n.Error)
	}
	return nil, &api.Error{Status: http.StatusConflict, Code: "no_schedule", Message: message.String()}
}

func (b backupRequests) askAll(ctx context.Context, question *atoll.AskBackupRequest) []backups.NodeBackups {
	ctx, cancel := context.WithTimeout(ctx, backupAskTimeout)
	defer cancel()
	members := slices.DeleteFunc(slices.Clone(b.members()), (*atoll.Node).GetWitness)
	nodes := await.All(members, func(member *atoll.Node) backups.NodeBackups {
		answer, err := b.askNode(ctx, member.GetId(), question)
		if err != nil {
			return backups.NodeBackups{Node: member.GetName(), Error: err.Error()}
		}
		report := answer.GetReport()
		return backups.NodeBackups{
			Node: member.GetName(), Place: report.GetFolder(), Last: api.OptionalTime(report.GetLastUnixMs()), Pending: answer.GetPending(), Fault: report.GetFault(),
		}
	})
	slices.SortFunc(nodes, func(x, y backups.NodeBackups) int { return strings.Compare(x.Node, y.Node) })
	return slices.DeleteFunc(nodes, func(n backups.NodeBackups) bool { return n.Place == "" && n.Error == "" })
}

func (b backupRequests) askNode(ctx context.Context, id string, question *atoll.AskBackupRequest) (answer *atoll.AskBackupResponse, err error) {
	if id == b.self.GetId() {
		return b.schedule.Ask(question), nil
	}
	conn, err := b.peers.Conn(id)
	if err == nil {
		answer, err = atoll.NewBackupsClient(conn).Ask(ctx, question)
	}
	if err != nil {
		return nil, errors.New("the node does not answer")
	}
	return answer, nil
}
