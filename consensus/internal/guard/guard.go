// Package guard keeps a node that was rolled back from voting, and one with lost writes from losing them (DESIGN.md).
package guard

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/rs/zerolog"
	"google.golang.org/grpc"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/internal/life"
	"github.com/atollregistry/atoll/consensus/internal/logstore"
	"github.com/atollregistry/atoll/proto"
)

// Raft assumes that a node never forgets its term, its vote or its log. A node that is restored from a copy of its disk
// or machine does, and can't tell by itself. It could vote twice in a term, or elect a leader that lacks acknowledged
// writes, which would then overwrite them on the nodes that still have them.
//
// So the nodes remember each other's watermarks: a random token of the start, the term, and the last committed entry. A
// watermark names only what is on its node's disk, so no crash looks like a rollback. There are two invariants. A node
// that is found to have less than its watermark helps no leader and no candidate that its forgotten promises may rule
// out. And no entry that a node knows to be committed is overwritten: the node rather stops.
//
//  1. Voters exchange watermarks with all members (survey), and a candidate does with each voter before it asks for the
//     vote (BeforeVote). A node that hears of its own compares itself with it (examine, holdings.judge).
//  2. If it has less, it is rolled back: Admits refuses entries and requests for votes, and CheckSound keeps it from
//     confirming reads. If this very process once had more, it also ends, and the next drops its uncommitted entries
//     (restart, dropFork).
//  3. Once all voters have answered, or a majority that is not rolled back, the one with the most complete log sends it
//     a clearance, which names their highest term and that log's end (clearanceFrom, clear).
//  4. It may then follow a leader of at least that term (CheckTerm). It may vote only if all voters have answered, in a
//     later term, and for a log that is at least as complete (checkVote).
//  5. When a leader has committed there what the clearance names, settle raises the node's generation, which voids its
//     earlier watermarks. It counts again.
//
// A rolled-back majority can still elect a leader while nobody who knows better runs. So every follower takes entries
// only after the leader of the term has looked for the follower's last committed entry in its own history (checkLeader,
// checkFollower). If that is missing, the follower keeps its data and ends with ErrWritesLost (stopWithLostWrites).
//
// The history file keeps watermarks, a rollback and lost writes across a crash, except for about the last second. A
// clearance and a leader's check are only in memory, and a new process gets them anew. Each new leader checks its
// followers again. A rollback stays unnoticed until the node is in touch with one that has a later watermark of it.

// lingerTimeouts is how long a node with lost writes goes on answering before it stops, in Config.HeartbeatTimeouts. Meanwhile the
// leader records it, and the nodes that it has told of their rollback get their clearance.
const lingerTimeouts = 4

// lostMemory is how long the others report such a node after its last answer: long enough to elect a leader that records it.
const lostMemory = 2 * time.Minute

// ErrWritesLost is consensus.ErrWritesLost.
var ErrWritesLost = errors.New("this node has acknowledged writes that its cluster has lost")

// Config is what a guard needs of its replica. The first group of fields are those of consensus.Config.
type Config struct {
	NodeID, Dir                      string
	HeartbeatTimeout, ConfirmTimeout time.Duration
	Logger                           zerolog.Logger
	GroupID                          func() string
	GuardRollbacks                   func() bool
	CaughtUp                         func()
	Whereabouts                      func(id, address string) []string

	Life *life.Life
	Log  *logstore.Store
	Conn func(address string) (grpc.ClientConnInterface, error)
	// Applied returns the position of the state, and LastEntry that of the log's end.
	Applied, LastEntry func() (index, term uint64)
	Servers            func() []raft.Server
	IsLed              func() bool
	Leads              func(term uint64) bool
	// Confirm returns nil when a majority of the voters has answered that it is in that term.
	Confirm func(ctx context.Context, term uint64) error
}

// Guard is the guard of one node. This file is about the node's own standing. survey.go asks the others, and admission.go decides
// which of Raft's messages pass.
type Guard struct {
	// Raft must be set as soon as the library has started.
	Raft interface {
		CurrentTerm() uint64
		CommitIndex() uint64
		LastIndex() uint64
	}

	cfg Config
	*history
	commits commitWriter
	// process tells this process from others of the same node.
	process uint64
	// committedBefore is the last command that an earlier process knew to be committed; nil if that is not known.
	committedBefore *proto.LogPosition
	// on is set, for good, once all nodes are known to have a guard.
	on     atomic.Bool
	saving sync.Once
	// news is set when another node has started.
	news atomic.Bool
	// ending is set once this process is known to have been rolled back.
	ending atomic.Bool

	mu sync.Mutex // guards what follows, and is held while the node's standing changes
	// clearance lets a node that is rolled back catch up; nil until it has got one.
	clearance *proto.Clearance
	// noticedBy is the node that told this one of its rollback.
	noticedBy string
	// checkedIn is the last term whose leader has found all of this node's committed entries in its own log.
	checkedIn uint64
	// answers has each other node's answer to the latest call; nil if that has failed.
	answers map[raft.ServerID]*proto.CompareHistoryResponse
	// lostAt has the time of each node's latest answer or call that said that it has lost writes, until it answers otherwise.
	lostAt map[raft.ServerID]time.Time
}

// Open reads the history of an open log, before Raft starts. Error: ErrWritesLost.
func Open(cfg Config) (*Guard, error) {
	history, found, err := openHistory(&cfg)
	if err != nil {
		return nil, err
	}
	g := &Guard{
		cfg: cfg, history: history, process: randomToken(),
		answers: map[raft.ServerID]*proto.CompareHistoryResponse{}, lostAt: map[raft.ServerID]time.Time{},
	}
	g.on.Store(found)
	now, _ := g.History()
	if now.LostWrites {
		return nil, ErrWritesLost
	}
	err = g.cfg.Life.Try(func() error {
		var entry raft.Log
		if last := readCommitted(g.cfg.Dir); last != nil && g.cfg.Log.GetLog(last.Index, &entry) == nil && entry.Term == last.Term {
			g.committedBefore = last
		}
		return g.dropFork(now.DropAfter)
	})
	return g, err
}

// dropFork deletes the entries after a log index, if that is not 0: see processRolledBack.
func (g *Guard) dropFork(after uint64) error {
	if after == 0 {
		return nil
	}
	last, err := g.cfg.Log.LastStored()
	if err == nil {
		err = g.cfg.Log.Cache.DeleteRange(max(after, g.Committed().Index)+1, last)
	}
	if err != nil {
		return fmt.Errorf("drop the entries that were appended after a rollback: %w", err)
	}
	g.history.change(func(now *proto.RaftHistory) { now.DropAfter = 0 })
	return g.history.save()
}

// isOn reports whether the guard is in use.
func (g *Guard) isOn() bool {
	if !g.on.Load() && g.cfg.GuardRollbacks() {
		g.on.Store(true)
	}
	return g.on.Load()
}

// Close saves the history. It is called when Raft has ended.
func (g *Guard) Close() {
	if g.on.Load() {
		g.save()
	}
	g.Abandon()
}

// Abandon closes the files without saving, as a crash does.
func (g *Guard) Abandon() {
	g.history.close()
	if g.commits.file != nil {
		g.commits.file.Close()
	}
}

// save saves the history now. If that fails, the other nodes still remember what led to the change.
func (g *Guard) save() {
	if err := g.history.save(); err != nil {
		g.cfg.Logger.Warn().Err(err).Msg("could not save what this node knows of itself and the others")
	}
}

// Committed returns the last command that this node knows to be committed. It never falls while the process runs.
func (g *Guard) Committed() *proto.LogPosition {
	index, term := g.cfg.Applied()
	if g.committedBefore.GetIndex() >= max(index, 1) {
		return g.committedBefore
	}
	now, _ := g.History()
	return &proto.LogPosition{Term: term, Index: index, TermBeganUnixNs: beganAt(now.Terms, term)}
}

// logEnd returns the position of the last entry in the log.
func (g *Guard) logEnd() *proto.LogPosition {
	index, term := g.cfg.LastEntry()
	return &proto.LogPosition{Term: term, Index: index}
}

// describe returns this node's answer to a caller.
func (g *Guard) describe(caller string) *proto.CompareHistoryResponse {
	committed := g.Committed() // before the term, which is then at least that in which it was committed
	now, saved := g.History()
	own := &proto.Watermark{NodeId: g.cfg.NodeID, Generation: saved.Generation, Start: saved.Start, Term: g.Raft.CurrentTerm(), Committed: committed}
	if n := len(saved.Tokens); n > 0 {
		own.Token = saved.Tokens[n-1]
	}
	answer := &proto.CompareHistoryResponse{Own: own, RolledBack: now.NextGeneration != 0, LostWrites: now.LostWrites, Process: g.process, Last: g.logEnd()}
	for _, server := range g.cfg.Servers() {
		if mark := watermarkOf(now.Watermarks, string(server.ID)); mark != nil && (server.Suffrage == raft.Voter || mark.NodeId == caller) {
			answer.Watermarks = append(answer.Watermarks, mark)
		}
	}
	return answer
}

// divergesFrom reports whether this node and another one have each committed something that the other lacks. Only the node with the
// later term may have the terms that show it, so those of both are consulted.
func (g *Guard) divergesFrom(committed *proto.LogPosition, terms []*proto.TermStart) bool {
	now, _ := g.History()
	return contradicts(now.Terms, committed) || contradicts(terms, g.Committed())
}

// hear takes a call of another node.
func (g *Guard) hear(request *proto.CompareHistoryRequest) {
	g.on.Store(true)
	if now, _ := g.History(); watermarkOf(now.Watermarks, request.CallerId).GetToken() != request.CallerToken {
		g.news.Store(true)
	}
	if request.CallerLostWrites {
		g.noteLost(raft.ServerID(request.CallerId))
	}
	if !g.divergesFrom(request.CallerCommitted, request.CallerTerms) {
		g.examine(request.CallerId, request.Watermarks)
	}
	if request.Process != g.process {
		return
	}
	if request.Clearance != nil {
		g.takeClearance(request.Clearance)
	}
	if request.Verdict != nil {
		g.takeVerdict(request.Verdict)
	}
}

// examine compares this node with those of the watermarks that are its own. from is the node that has sent them.
func (g *Guard) examine(from string, marks []*proto.Watermark) {
	g.mu.Lock()
	defer g.mu.Unlock()
	has := holdings{term: g.Raft.CurrentTerm(), last: g.logEnd(), committed: g.Committed()}
	has.history, _ = g.History()
	has.last = slices.MaxFunc([]*proto.LogPosition{has.last, has.committed}, comparePositions) // A received state is ahead of the log.
	for _, mark := range marks {
		if mark.NodeId != g.cfg.NodeID {
			continue
		}
		found := has.judge(mark)
		if found == noRollback {
			continue
		}
		if !g.IsRolledBack() {
			g.cfg.Logger.Warn().Str("noticed_by", from).Uint64("has_term", has.term).Uint64("has_index", has.last.Index).
				Uint64("had_term", mark.Term).Uint64("had_index", mark.Committed.GetIndex()).
				Msg("this node's data was rolled back to an earlier copy or snapshot: it gives no vote until it has caught up")
		}
		g.noticedBy = from
		g.markRolledBack(mark.Generation)
		if found == processRolledBack {
			g.restart()
		}
	}
}

// markRolledBack records a rollback that a watermark of that generation shows.
func (g *Guard) markRolledBack(generation uint64) {
	g.history.change(func(now *proto.RaftHistory) {
		now.NextGeneration = max(now.NextGeneration, now.Generation+1, generation+1)
	})
}

// restart ends a process that was rolled back while it ran. If it led, it may since have appended entries whose term and log index
// other entries already have, and Raft would take them for the same. So the next process drops all that is not committed.
func (g *Guard) restart() {
	if g.ending.Swap(true) {
		return
	}
	g.markRolledBack(0)
	committed := g.Committed().Index
	g.history.change(func(now *proto.RaftHistory) { now.DropAfter = max(committed, 1) })
	go func() { // ends the replica
		g.save()
		g.cfg.Life.Fail(errProcessRolledBack)
	}()
}

// IsRolledBack reports whether this node was rolled back and has not caught up.
func (g *Guard) IsRolledBack() bool {
	now, _ := g.History()
	return now.NextGeneration != 0
}

// takeClearance takes a clearance for a node that is rolled back.
func (g *Guard) takeClearance(offered *proto.Clearance) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.IsRolledBack() && supersedes(offered, g.clearance) {
		g.clearance = &proto.Clearance{Term: max(offered.Term, g.clearance.GetTerm()), Last: offered.Last, MayVote: offered.MayVote}
	}
}

// settle ends a rollback if the node has caught up: a leader has committed here all that the voters had when they were asked.
func (g *Guard) settle() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.clearance == nil || !g.cfg.IsLed() || g.Raft.CurrentTerm() < g.clearance.Term {
		return
	}
	// An entry of a later term also ends the wait: what its leader's log lacks was never committed.
	if g.Raft.CommitIndex() < g.clearance.Last.GetIndex() && g.Committed().Term <= g.clearance.Term {
		return
	}
	g.clearance, g.noticedBy = nil, ""
	g.history.change(func(now *proto.RaftHistory) { now.Generation, now.NextGeneration = now.NextGeneration, 0 })
	g.cfg.Logger.Info().Uint64("index", g.Raft.CommitIndex()).Msg("this node has caught up after its rollback, and counts again")
	g.cfg.CaughtUp()
}

// takeVerdict takes a leader's finding. That of a former leader means nothing, since its log may end before this node's.
func (g *Guard) takeVerdict(verdict *proto.LogVerdict) {
	switch {
	case verdict.Term < g.Raft.CurrentTerm():
	case verdict.LostWrites:
		g.stopWithLostWrites()
	default:
		g.learnTerms(verdict.Terms...)
		g.mu.Lock()
		defer g.mu.Unlock()
		g.checkedIn = max(g.checkedIn, verdict.Term)
	}
}

// ForgetCheck has the next leader check this node, even if it uses the last one's term.
func (g *Guard) ForgetCheck() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.checkedIn = 0
}

// learnTerms remembers where terms of the committed log start.
func (g *Guard) learnTerms(starts ...*proto.TermStart) {
	g.history.change(func(now *proto.RaftHistory) { now.Terms = withTerms(now.Terms, starts...) })
}

// stopWithLostWrites takes this node out of Raft at once, and ends it soon. Its watermarks are of a history that has ended.
func (g *Guard) stopWithLostWrites() {
	if !g.history.change(func(now *proto.RaftHistory) { now.LostWrites, now.Watermarks = true, nil }) {
		return
	}
	g.cfg.Logger.Error().Err(ErrWritesLost).Uint64("index", g.Committed().Index).Msg("stopping before anything is overwritten")
	go func() { // ends the replica, or with it
		g.save()
		select {
		case <-time.After(lingerTimeouts * g.cfg.HeartbeatTimeout):
			g.cfg.Life.Fail(ErrWritesLost)
		case <-g.cfg.Life.Over:
		}
	}()
}

// remember takes another node's answer, or nil if there was none.
func (g *Guard) remember(id raft.ServerID, answer *proto.CompareHistoryResponse) {
	diverges := answer != nil && g.divergesFrom(answer.Own.Committed, answer.Terms)
	if diverges {
		answer.Watermarks = nil // They are of another history, and must not be passed on.
	}
	g.mu.Lock()
	g.answers[id] = answer
	if answer.GetLostWrites() {
		g.lostAt[id] = time.Now()
	} else if answer != nil {
		delete(g.lostAt, id)
	}
	g.mu.Unlock()
	if answer == nil || answer.LostWrites || diverges {
		return
	}
	g.examine(string(id), answer.Watermarks)
	now, _ := g.History()
	known := watermarkOf(now.Watermarks, string(id))
	mark := raised(known, answer.Own)
	if answer.RolledBack || now.LostWrites || pb.Equal(mark, known) {
		return
	}
	members := g.cfg.Servers()
	g.history.change(func(now *proto.RaftHistory) {
		mark := raised(watermarkOf(now.Watermarks, string(id)), mark) // Another answer may have come in between.
		now.Watermarks = append(slices.DeleteFunc(now.Watermarks, func(m *proto.Watermark) bool {
			return m.NodeId == mark.NodeId || !hasServer(members, m.NodeId)
		}), mark)
	})
}

func hasServer(servers []raft.Server, id string) bool {
	return slices.ContainsFunc(servers, func(s raft.Server) bool { return string(s.ID) == id })
}

// Answer takes another guard's call of CompareHistory.
func (g *Guard) Answer(request *proto.CompareHistoryRequest) *proto.CompareHistoryResponse {
	g.hear(request)
	answer := g.describe(request.CallerId)
	if request.CallerCommitted != nil {
		now, _ := g.History()
		answer.Terms = termsFrom(now.Terms, request.CallerCommitted.Term)
	}
	return answer
}

// Standing returns what the guard knows of a member, as in consensus.Member.
func (g *Guard) Standing(id raft.ServerID) (rolledBack, lostWrites, silent bool) {
	if string(id) == g.cfg.NodeID {
		now, _ := g.History()
		return now.NextGeneration != 0, now.LostWrites, false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	answer, asked := g.answers[id]
	return answer.GetRolledBack(), time.Since(g.lostAt[id]) < lostMemory, asked && answer == nil
}
