package halt

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/peers"
	atoll "github.com/atollregistry/atoll/proto"
)

// leaderTimeout bounds the wait for a leader's report. A node that its leader reaches, but that can't call back, must go on applying.
const leaderTimeout = 3 * time.Second

// HearHeartbeat takes the report in another node's heartbeat.
func (a *Applier) HearHeartbeat(answer *atoll.HeartbeatResponse) {
	a.hear(answer.GetNodeId(), answer.GetApply())
}

// hear adopts another node's refusals, and ends this node if it can't go on beside that one.
func (a *Applier) hear(id string, other *atoll.ApplyReport) {
	if err := a.adopt(id, other); err != nil {
		a.stop(err)
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.heard[id] = time.Now()
	if a.silentLeader == id {
		a.silentLeader = ""
	}
}

func (a *Applier) adopt(id string, other *atoll.ApplyReport) error {
	for _, entry := range slices.Concat(other.GetRefused(), other.GetRecorded()) {
		if err := a.machine.RefuseEntry(entry); err != nil {
			return err
		}
	}
	own := a.machine.ApplyReport()
	if entry := own.GetHalted(); entry != nil && other.GetAppliedIndex() >= entry.GetIndex() {
		return fmt.Errorf("this node has %w at log entry %s, which node %s has applied, so it can't be refused: run the release of that node here; "+
			"if it is the same and the cluster works without this node, move raft and state out of only this one's data folder, and start it again",
			metadata.ErrHalted, metadata.FormatEntry(entry), a.nameOf(id))
	}
	if leader, _ := a.replica.Leader(); leader != id {
		return nil
	}
	if entry := cmp.Or(appliedDespite(own, other), appliedDespite(other, own)); entry != nil {
		return fmt.Errorf("%w: of this node and its leader %s, one has applied log entry %s and the other has refused it: "+
			"if the cluster works without this node, move its data folder aside and start it with an empty one",
			metadata.ErrDiverged, a.nameOf(id), metadata.FormatEntry(entry))
	}
	return nil
}

// appliedDespite returns an entry that one state has applied although the other has refused it, or nil.
func appliedDespite(one, other *atoll.ApplyReport) *atoll.EntryName {
	for _, entry := range other.GetRecorded() {
		if one.GetAppliedIndex() >= entry.GetIndex() && !metadata.HasEntry(one.GetRecorded(), entry) {
			return entry
		}
	}
	return nil
}

// awaitLeadersReport lets a node that is new or was away learn of refusals before it applies anything: its program may be one that
// does not fail at those entries. While heartbeats arrive, it returns at once.
func (a *Applier) awaitLeadersReport() error {
	deadline := time.Now().Add(leaderTimeout)
	for {
		id, address := a.replica.Leader()
		switch {
		case !a.lacksReport(id):
			return nil
		case a.running.Err() != nil:
			return consensus.ErrClosed
		case time.Now().Before(deadline):
			a.askLeader(id, address, deadline)
		default:
			a.mu.Lock()
			a.silentLeader = id
			a.mu.Unlock()
		}
	}
}

func (a *Applier) lacksReport(leader string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return leader != "" && leader != a.self && leader != a.silentLeader && time.Since(a.heard[leader]) > peers.HealthyFor
}

// askLeader makes one attempt, and pauses if it fails.
func (a *Applier) askLeader(id, address string, deadline time.Time) {
	ctx, cancel := context.WithDeadline(a.running, deadline)
	defer cancel()
	if report, answers := a.ask(ctx, id, address); answers {
		a.hear(id, report)
		return
	}
	_ = loop.Sleep(ctx, pollInterval) // The caller looks at both causes of an early end.
}

// ask fetches a node's report. It uses the one call that a new node may make too.
func (a *Applier) ask(ctx context.Context, id, address string) (report *atoll.ApplyReport, answers bool) {
	answer, err := a.pool.Identify(ctx, address)
	if err != nil || answer.GetNodeId() != id {
		return nil, false
	}
	return answer.GetApply(), true
}

// nameOf returns a node's name, or its id if this node has no record of it.
func (a *Applier) nameOf(id string) string {
	for _, node := range a.machine.Nodes() {
		if node.GetId() == id {
			return node.GetName()
		}
	}
	return id
}
