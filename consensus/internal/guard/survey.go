package guard

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/proto"
)

const (
	// surveysPerTimeout is how often a voter compares histories with all members in each Config.HeartbeatTimeout, while anything
	// changes. A rollback to a moment after its last survey goes unnoticed by it.
	surveysPerTimeout = 4
	// idleSurveys is how many of those turns an idle voter skips while it has a leader.
	idleSurveys = 12
)

// Run keeps the guard working until ctx ends. appliedIndex rises with each applied entry.
func (g *Guard) Run(ctx context.Context, appliedIndex func() uint64) {
	var applied uint64
	var led bool
	for skips := 0; ; skips-- {
		if g.isOn() {
			// Nobody waits for this goroutine, whose disk may hang. It ends with the replica.
			g.saving.Do(func() { go g.history.keepSaving(g.cfg.Life.Over, g.cfg.Logger) })
			g.settle()
			wasLed := led
			if led = g.cfg.IsLed(); wasLed && !led {
				g.ForgetCheck()
			}
			if g.news.Swap(false) || skips <= 0 || applied != appliedIndex() || wasLed != led || g.IsRolledBack() {
				applied, skips = appliedIndex(), 0
				switch quiet := g.survey(ctx); {
				case quiet && led:
					skips = idleSurveys
				case quiet:
					skips = surveysPerTimeout
				}
			}
		}
		select {
		case <-loop.Tick(g.cfg.HeartbeatTimeout / surveysPerTimeout):
		case <-ctx.Done():
			return
		}
	}
}

// survey has a voter compare histories with all members, and act on their answers. It reports whether there is nothing more to
// learn for now.
func (g *Guard) survey(ctx context.Context) (quiet bool) {
	members := g.cfg.Servers()
	if !slices.ContainsFunc(members, func(s raft.Server) bool { return string(s.ID) == g.cfg.NodeID && s.Suffrage == raft.Voter }) {
		return true
	}
	answers := g.compareAll(ctx, members)
	own, voters := answers[raft.ServerID(g.cfg.NodeID)], votersAnswers(members, answers)
	if g.isOutvoted(voters) {
		g.stopWithLostWrites()
		g.compareAll(ctx, members) // This tells the others, who may be unable to call this node.
		return false
	}
	// Only the node with the most complete log is sure to know who the voters are.
	if clearance := clearanceFrom(voters); clearance != nil && !own.LostWrites && g.knowsItsAccuser(members) &&
		comparePositions(own.Last, clearance.Last) >= 0 {
		g.clear(ctx, members, answers, clearance)
	}
	for _, answer := range answers {
		if answer.RolledBack || answer.Own.Committed.GetIndex() != own.Own.Committed.GetIndex() && g.cfg.IsLed() {
			return false
		}
	}
	return true
}

// knowsItsAccuser reports false if this node was rolled back to a time before it knew the node that noticed. Its list of voters is
// then outdated.
func (g *Guard) knowsItsAccuser(members []raft.Server) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.noticedBy == "" || hasServer(members, g.noticedBy)
}

// isOutvoted reports whether most voters have committed commands that contradict this node's log. A leader would tell it so, but
// they may have none, or none that can call this node.
func (g *Guard) isOutvoted(voters []*proto.CompareHistoryResponse) bool {
	against := 0
	for _, answer := range voters {
		if !answer.GetLostWrites() && g.divergesFrom(answer.GetOwn().GetCommitted(), answer.GetTerms()) {
			against++
		}
	}
	return 2*against > len(voters)
}

// votersAnswers returns the answer of each voter among the members, nil for one that is silent.
func votersAnswers(members []raft.Server, answers map[raft.ServerID]*proto.CompareHistoryResponse) (voters []*proto.CompareHistoryResponse) {
	for _, member := range members {
		if member.Suffrage == raft.Voter {
			voters = append(voters, answers[member.ID])
		}
	}
	return voters
}

// compareAll compares histories with all members at once. It returns the answers that come in time, and this node's own.
func (g *Guard) compareAll(ctx context.Context, members []raft.Server) map[raft.ServerID]*proto.CompareHistoryResponse {
	self := raft.ServerID(g.cfg.NodeID)
	answers := make(map[raft.ServerID]*proto.CompareHistoryResponse, len(members))
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, member := range members {
		if member.ID == self {
			continue
		}
		calls.Go(func() {
			if answer, err := g.compare(ctx, member, &proto.CompareHistoryRequest{}); err == nil {
				mu.Lock()
				defer mu.Unlock()
				answers[member.ID] = answer
			}
		})
	}
	calls.Wait()
	answers[self] = g.describe("") // last, so that a leader's log is not behind its followers'
	return answers
}

// clear gives a clearance to all members that have answered that they are rolled back. The next survey repeats a failed call.
func (g *Guard) clear(ctx context.Context, members []raft.Server, answers map[raft.ServerID]*proto.CompareHistoryResponse, clearance *proto.Clearance) {
	var calls sync.WaitGroup
	defer calls.Wait()
	for _, member := range members {
		switch answer := answers[member.ID]; {
		case !answer.GetRolledBack():
		case answer.Process == g.process:
			g.takeClearance(clearance)
		default:
			calls.Go(func() {
				_, _ = g.compare(ctx, member, &proto.CompareHistoryRequest{Process: answer.Process, Clearance: clearance})
			})
		}
	}
}

// compare sends a request to another node, together with all that is known of it, and remembers the answer. It tries all addresses at
// which the node may be, as Raft's own connections do.
func (g *Guard) compare(ctx context.Context, server raft.Server, request *proto.CompareHistoryRequest, options ...grpc.CallOption) (*proto.CompareHistoryResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, g.cfg.ConfirmTimeout)
	defer cancel()
	g.introduce(request, server.ID)
	type result struct {
		answer *proto.CompareHistoryResponse
		err    error
	}
	addresses := g.cfg.Whereabouts(string(server.ID), string(server.Address))
	results := make(chan result, len(addresses))
	for _, address := range addresses {
		go func() { // ends with ctx
			var answer *proto.CompareHistoryResponse
			conn, err := g.cfg.Conn(address)
			if err == nil {
				answer, err = proto.NewHistoryClient(conn).CompareHistory(ctx, request, options...)
			}
			results <- result{answer, err}
		}()
	}
	var errs []error
	for range addresses {
		one := <-results
		if one.err == nil && one.answer.Own.GetNodeId() == string(server.ID) {
			g.remember(server.ID, one.answer)
			return one.answer, nil
		}
		errs = append(errs, one.err)
	}
	g.remember(server.ID, nil)
	return nil, fmt.Errorf("compare histories with node %s: %w", server.ID, errors.Join(errs...))
}

// introduce adds to a request what this node knows of itself, and of the node that is meant.
func (g *Guard) introduce(request *proto.CompareHistoryRequest, to raft.ServerID) {
	request.NodeId, request.CallerId, request.Watermarks = string(to), g.cfg.NodeID, g.watermarksOf(string(to))
	now, saved := g.History()
	if len(saved.Tokens) > 0 {
		request.CallerToken = saved.Tokens[len(saved.Tokens)-1]
	}
	request.CallerCommitted, request.CallerLostWrites = g.Committed(), now.LostWrites
	g.mu.Lock()
	defer g.mu.Unlock()
	request.CallerTerms = termsFrom(now.Terms, g.answers[to].GetOwn().GetCommitted().GetTerm())
}

// watermarksOf returns what this node and those that it reaches remember of a node. So the node hears of it even if it does not
// reach them itself.
func (g *Guard) watermarksOf(id string) []*proto.Watermark {
	now, _ := g.History()
	if now.LostWrites {
		return nil
	}
	marks := []*proto.Watermark{watermarkOf(now.Watermarks, id)}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, answer := range g.answers {
		marks = append(marks, watermarkOf(answer.GetWatermarks(), id))
	}
	return slices.DeleteFunc(marks, func(m *proto.Watermark) bool { return m == nil })
}

// ClearWithout takes the silent voters among gone out of "all voters". Each call of offer gives the resulting clearance to the nodes
// that were rolled back. It fails if other voters are silent too, or fewer than needed are left.
func (g *Guard) ClearWithout(ctx context.Context, gone []string, needed int) (offer func(), err error) {
	members := g.cfg.Servers()
	answers := g.compareAll(ctx, members)
	left := slices.DeleteFunc(slices.Clone(members), func(s raft.Server) bool { return slices.Contains(gone, string(s.ID)) && answers[s.ID] == nil })
	voters := votersAnswers(left, answers)
	if len(voters) < needed || slices.Contains(voters, nil) {
		return nil, fmt.Errorf("%d voters are left, %d are needed, and all of them must answer", len(voters), needed)
	}
	return func() { g.clear(ctx, left, answers, clearanceFrom(voters)) }, nil
}
