package timeline

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/atollregistry/atoll/blobstore/upkeep"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/peers"
	"github.com/atollregistry/atoll/proto"
)

// repairPause is how long a repair may rest without having ended.
const repairPause = 10 * time.Second

// recorder writes the timeline during one term.
type recorder struct {
	*Service
	term    uint64
	elected time.Time
	// looked is the time of the last look, and awake that of the first since the election, or since this process hung.
	looked, awake time.Time
	// stored has no basis if it must be read again.
	stored metadata.Timeline
	// memories are by node id.
	memories map[string]answer[*proto.Recollection]
	// repairs counts the finished tasks of repair, and repaired is when it was last at work.
	repairs  uint64
	repaired time.Time
	// healed counts those of them that have replaced damaged shards, by node id, as far as they are recorded.
	healed map[string]uint64
	// deadAddresses are those at which clients failed at the last look.
	deadAddresses map[string]occurrence
}

// Lead writes the timeline until ctx ends, which is when this node no longer leads.
func (s *Service) Lead(ctx context.Context) {
	r := &recorder{Service: s, term: s.Replica.Status().Term, elected: time.Now()}
	for loop.Poll(ctx, lookInterval) == nil {
		if r.awaitsMembers() {
			continue
		}
		if err := r.record(ctx); err != nil && ctx.Err() == nil {
			s.Log.Warn().Err(err).Msg("could not write the timeline, trying again")
		}
	}
}

// awaitsMembers reports whether a member's silence may stem from this node's own absence.
func (r *recorder) awaitsMembers() bool {
	if time.Since(r.looked) > lookInterval+askTimeout {
		r.awake = time.Now()
	}
	r.looked = time.Now()
	isSilent := func(member *proto.Node) bool { return !r.Peers.Reachable(member.Id) }
	return time.Since(r.awake) < peers.HealthyFor && slices.ContainsFunc(r.Peers.Members(), isSilent)
}

func (r *recorder) record(ctx context.Context) (err error) {
	if r.stored.Basis == nil {
		if r.stored, err = r.Store.LocalTimeline(); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(r.Peers.Members(), r.lacksMemory) {
		r.recall(ctx)
	}
	if r.stored.Basis.Term != r.term && !r.knowsMostVoters() {
		return nil
	}
	repair, _ := r.Blobs.RepairStatus()
	seen, err := r.look(repair)
	if err != nil {
		return err
	}
	select {
	case news := <-r.refills:
		seen.refills = r.describeRefills(news.losses)
		defer func() { news.recorded <- err }()
	default:
	}
	change := plan(r.stored, seen)
	if change == nil {
		return nil
	}
	r.stored = metadata.Timeline{}
	if err = r.Store.PutTimeline(ctx, change); err == nil {
		r.healed = repair.Healed
	}
	return err
}

// lacksMemory reports whether a member answers, and its present process has not told what it remembers.
func (r *recorder) lacksMemory(member *proto.Node) bool {
	memory, known := r.memories[member.Id]
	stats, age, heard := r.Peers.LastHeartbeat(member.Id)
	return r.Peers.Reachable(member.Id) && (!known || heard && !startOf(stats, age).Before(memory.received))
}

func (r *recorder) recall(ctx context.Context) {
	r.memories = map[string]answer[*proto.Recollection]{}
	for _, memory := range askAll(ctx, r.Peers, proto.TimelineClient.Recall, r.recollection) {
		if memory.err == nil {
			r.memories[memory.member.Id] = memory
		}
	}
}

func (r *recorder) knowsMostVoters() bool {
	margin := 0
	for _, seat := range r.Replica.Status().Members {
		switch _, known := r.memories[seat.ID]; {
		case seat.Voter && known:
			margin++
		case seat.Voter:
			margin--
		}
	}
	return margin > 0
}

// look gathers what holds now.
func (r *recorder) look(repair upkeep.RepairStatus) (sight, error) {
	addresses, err := r.Store.LocalFloatingAddresses()
	if err != nil {
		return sight{}, err
	}
	now := r.Peers.Now().UnixMilli()
	date := func(then time.Time) int64 { return now - time.Since(then).Milliseconds() }
	seen := sight{now: now, elected: date(r.elected), term: r.term, level: r.Store.Level(), addresses: addresses.Addresses}
	if seen.deadAddresses, err = r.findDeadAddresses(now); err != nil {
		return sight{}, err
	}
	members := r.Peers.Members()
	reports := r.Peers.Reports()
	for _, node := range members {
		m := member{Node: node, stats: reports[node.Id].Stats, silence: reports[node.Id].Silence, setAside: r.SetAside(node.Id)}
		m.unserved = r.Unserved(node.Id)
		m.healed = repair.Healed[node.Id] - min(repair.Healed[node.Id], r.healed[node.Id])
		if memory, known := r.memories[node.Id]; known && !r.lacksMemory(node) {
			m.memory = memory.report
			m.recalled = date(memory.received)
		}
		if node.Id == r.Peers.Self() {
			seen.leader = node.Name
		}
		seen.members = append(seen.members, m)
	}
	losses, err := r.Store.LocalLosses("", 1)
	if err != nil {
		return sight{}, err
	}
	seen.losing = len(losses) > 0
	if seen.repairing = r.isRepairing(repair); seen.repairing {
		seen.repairReason, err = r.repairReason(members)
	}
	return seen, err
}

func (r *recorder) findDeadAddresses(now int64) (map[string]occurrence, error) {
	all, err := r.Addresses()
	dead := map[string]occurrence{}
	for _, address := range all {
		if address.Unserved {
			dead[address.Address] = cmp.Or(r.deadAddresses[address.Address], occurrence{since: now, reason: address.Problem})
		}
	}
	r.deadAddresses = dead
	return dead, err
}

func (r *recorder) isRepairing(status upkeep.RepairStatus) bool {
	if len(status.Running) > 0 || status.Done > r.repairs {
		r.repaired = time.Now()
	}
	r.repairs = status.Done
	return time.Since(r.repaired) < repairPause
}

func (r *recorder) repairReason(members []*proto.Node) (string, error) {
	usage, err := r.Store.ShardUsage()
	if err != nil {
		return "", err
	}
	for _, node := range members {
		switch {
		case usage[node.Id].GetShards() == 0:
		case node.Liveness == proto.Liveness_LIVENESS_DOWN:
			return node.Name + " was down", nil
		case node.State == proto.NodeState_NODE_STATE_DRAINING:
			return node.Name + " was being drained", nil
		}
	}
	degraded, err := r.Store.DegradedExtents(nil, 1)
	if len(degraded) == 0 {
		return "", err
	}
	return "some were missing or damaged", err
}
