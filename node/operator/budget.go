package operator

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/node/operator/internal/tally"
	atoll "github.com/atollregistry/atoll/proto"
)

// A disruption budget of Kubernetes counts ready pods, and knows nothing of shards or votes. The chart's budget allows this:
//
//	unready pods   may be evicted
//	0              any one pod
//	1              only the unready one
//	2 or more      none
//
// An evicted pod may lose its volume. So while the cluster can't do without some node, a node that it can do without reports that it
// is not ready, and thus holds the budget. If the cluster needs all nodes, two hold it. deploy/DESIGN.md has the invariants.
//
// Each node works this out for itself, from the replicated state. A member that does not answer counts as having its shards and its
// vote: its pod is unready anyway, and has to stay evictable.

const (
	// needsWait is how long a probe waits for a count of the needed nodes. Kubernetes gives the probe 2 s.
	needsWait = 500 * time.Millisecond
	// needsPage is how many extents that count reads at a time.
	needsPage = 1000
)

// BudgetHold says who holds the disruption budget. Its zero value says that any one node may go.
type BudgetHold struct {
	// Held says that some node holds it, and BySelf that this node does.
	Held, BySelf bool
	// OthersServe says that another node takes the clients of a holder.
	OthersServe bool
}

// shardNeeds says which nodes the stored extents depend on. Extents that can't be read anyway don't count, since no wait mends them.
type shardNeeds struct {
	// holders are the ids of the members that count as having their shards. The rest was worked out for them.
	holders map[string]bool
	// needed are the ids of those without which an extent could not be read.
	needed map[string]bool
	// rebuilding says that an extent still lacks the shard of another node, such as one that was replaced.
	rebuilding bool
}

// BudgetHold says who holds the disruption budget now. It asks no other node.
func (o *Operations) BudgetHold(ctx context.Context) BudgetHold {
	members := o.Peers.Members()
	if !slices.ContainsFunc(members, func(member *atoll.Node) bool { return member.Id == o.Self.Id }) {
		// This node's state is from before it joined, so it does not show what was lost with the node's predecessor.
		return BudgetHold{Held: true, BySelf: true, OthersServe: true}
	}
	holding := budgetHolders(members, o.Replica.Status().Members, o.lastShardNeeds(ctx, members))
	place := slices.Index(holding, o.Self.Id)
	// Of two holders, the second gives the budget up first. One has to keep it, or an unready node that is needed could be evicted.
	servesInstead := func(member *atoll.Node) bool {
		return !member.Witness && !slices.Contains(holding[:place+1], member.Id) && o.Peers.ServesOrIsFull(member.Id)
	}
	return BudgetHold{Held: len(holding) > 0, BySelf: place >= 0, OthersServe: slices.ContainsFunc(members, servesInstead)}
}

// budgetHolders returns the ids of the nodes that hold the budget.
//
// It prefers the newest member. A node on an empty volume is that, and nothing depends on it yet. So it holds the budget from its first
// probe on, and there is no moment at which all pods are ready.
func budgetHolders(members []*atoll.Node, voters []consensus.Member, shards shardNeeds) []string {
	if len(members) < 3 {
		return nil // The chart has at least three pods, and one that is no member is unready.
	}
	isNeeded := func(member *atoll.Node) bool {
		return shards.needed[member.Id] || isVoteNeeded(member.Id, members, voters)
	}
	if !shards.rebuilding && !slices.ContainsFunc(members, isNeeded) {
		return nil
	}
	// A drained member may have no pod any more, and the chart runs no witness.
	candidates := slices.DeleteFunc(slices.Clone(members), func(member *atoll.Node) bool {
		return member.Witness || member.State == atoll.NodeState_NODE_STATE_DRAINING
	})
	slices.SortFunc(candidates, func(a, b *atoll.Node) int {
		return cmp.Or(cmp.Compare(b.JoinedUnixMs, a.JoinedUnixMs), cmp.Compare(b.Name, a.Name))
	})
	var newest []string
	for _, candidate := range candidates {
		if !isNeeded(candidate) {
			return []string{candidate.Id}
		}
		newest = append(newest, candidate.Id)
	}
	return newest[:min(2, len(newest))]
}

// isVoteNeeded reports whether the other members have no quorum without this one.
func isVoteNeeded(id string, members []*atoll.Node, voters []consensus.Member) bool {
	others := map[string]bool{}
	for _, member := range members {
		others[member.Id] = member.Id != id
	}
	left, needed := votersWithout(voters, others)
	return left < needed
}

// lastShardNeeds returns the last count, which is being made anew if it is old. While there is none for these members, it assumes that
// shards are being rebuilt.
func (o *Operations) lastShardNeeds(ctx context.Context, members []*atoll.Node) shardNeeds {
	holders := map[string]bool{}
	for _, member := range members {
		if !o.Peers.HidesShards(member.Id) {
			holders[member.Id] = true
		}
	}
	isGood := func(c tally.Result[shardNeeds]) bool { return c.IsGood() && maps.Equal(c.Value.holders, holders) }
	count := func(ctx context.Context) (shardNeeds, error) { return o.countShardNeeds(ctx, holders) }
	last := o.counts().needs.GetUnless(ctx, needsWait, isGood, count)
	if last.Err != nil {
		o.Log.Warn().Err(last.Err).Msg("can't tell which pods may be evicted")
	}
	if last.Err != nil || !maps.Equal(last.Value.holders, holders) {
		return shardNeeds{rebuilding: true}
	}
	return last.Value
}

// countShardNeeds reads only the extents that lack a shard, so it is quick while all is well.
func (o *Operations) countShardNeeds(ctx context.Context, holders map[string]bool) (shardNeeds, error) {
	needs := shardNeeds{holders: holders, needed: map[string]bool{}}
	if err := needs.addAll(ctx, o.Store.DegradedExtents); err != nil {
		return shardNeeds{}, fmt.Errorf("read the degraded extents: %w", err)
	}
	for _, node := range o.Store.LocalNodes() {
		if holders[node.Id] {
			continue
		}
		extentsOnNode := func(after []byte, limit int) ([]*atoll.Extent, error) {
			return o.Store.ExtentsOn(node.Id, after, limit)
		}
		if err := needs.addAll(ctx, extentsOnNode); err != nil {
			return shardNeeds{}, fmt.Errorf("read the extents of node %s: %w", node.Name, err)
		}
	}
	return needs, nil
}

// addAll adds all pages of a list of extents.
func (n *shardNeeds) addAll(ctx context.Context, list func(after []byte, limit int) ([]*atoll.Extent, error)) error {
	for after := []byte(nil); ctx.Err() == nil; {
		extents, err := list(after, needsPage)
		if err != nil {
			return err
		}
		for _, extent := range extents {
			n.add(extent)
			after = extent.GetId()
		}
		if len(extents) < needsPage {
			return nil
		}
	}
	return ctx.Err()
}

func (n *shardNeeds) add(extent *atoll.Extent) {
	var intact []string
	lacksNode := false
	for number, holder := range extent.GetHolders() {
		switch {
		case holder == "":
		case !n.holders[holder]:
			lacksNode = true
		case !slices.Contains(extent.GetDamagedShards(), uint32(number)):
			intact = append(intact, holder)
		}
	}
	spareShards := len(intact) - int(extent.GetLayout().GetDataShards())
	if spareShards < 0 {
		return
	}
	n.rebuilding = n.rebuilding || lacksNode
	if spareShards == 0 {
		for _, holder := range intact {
			n.needed[holder] = true
		}
	}
}
