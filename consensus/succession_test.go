package consensus

import (
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/atollregistry/atoll/proto"
)

// withoutHeartbeatTimeout leaves followers no reason to elect but a leader's end.
func (c *cluster) withoutHeartbeatTimeout(nodes []*testNode) {
	for _, n := range nodes {
		cfg := n.raft.ReloadableConfig()
		cfg.HeartbeatTimeout, cfg.ElectionTimeout = time.Hour, time.Hour
		if err := n.raft.ReloadConfig(cfg); err != nil {
			c.t.Fatal(err)
		}
	}
}

func TestKilledLeaderIsReplacedWithoutATimeout(t *testing.T) {
	for _, nodes := range []int{3, 5} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			c := form(t, nodes, nil)
			c.insist(c.leader(), "before")
			c.agree()
			leader, followers := c.leader(), c.followers()
			term := leader.raft.CurrentTerm()
			c.withoutHeartbeatTimeout(followers)
			leader.kill()
			c.insist(followers[0], "after")
			if now := followers[0].raft.CurrentTerm(); now <= term {
				t.Errorf("term is %d, and was %d", now, term)
			}
		})
	}
}

func TestLeaderThatAnswersIsNotGone(t *testing.T) {
	t.Parallel()
	c := form(t, 3, nil)
	followers := c.followers()
	// Followers don't call each other, so this is like a leader whose connections broke.
	eventually(t, "a living node without connections counts as there", func() bool {
		followers[0].streams.breakIncoming()
		return !followers[0].isGone(followers[1].id, followers[1].address)
	})
	followers[1].kill()
	eventually(t, "a dead one as gone", func() bool { return followers[0].isGone(followers[1].id, followers[1].address) })
}

func TestHeir(t *testing.T) {
	type voter struct{ term, goneIn, lastTerm, lastIndex uint64 }
	for _, test := range []struct {
		name   string
		voters []voter
		want   string
	}{
		{"the longer log", []voter{{7, 7, 7, 11}, {7, 7, 7, 10}}, "0"},
		{"the newer log", []voter{{7, 7, 7, 9}, {7, 7, 6, 10}}, "0"},
		{"one of equals", []voter{{7, 7, 7, 10}, {7, 7, 7, 10}}, "1"},
		{"one that has not noticed yet", []voter{{7, 0, 7, 11}, {7, 7, 7, 10}, {7, 7, 7, 10}}, "0"},
		{"alone", []voter{{7, 7, 7, 10}}, ""},
		{"the other still has the leader", []voter{{7, 7, 7, 10}, {7, 0, 7, 10}}, ""},
		{"the other means an earlier leader", []voter{{7, 7, 7, 10}, {7, 6, 7, 10}}, ""},
		{"an election has begun", []voter{{7, 7, 7, 10}, {8, 7, 7, 10}}, ""},
	} {
		voters := map[raft.ServerID]*proto.RaftStatsResponse{}
		for i, v := range test.voters {
			id := fmt.Sprint(i)
			voters[raft.ServerID(id)] = &proto.RaftStatsResponse{NodeId: id, Term: v.term, LeaderGoneIn: v.goneIn, LastLogTerm: v.lastTerm, LastLogIndex: v.lastIndex}
		}
		if got := heir(voters, 7, 2); got != test.want {
			t.Errorf("%s: heir is %q, want %q", test.name, got, test.want)
		}
	}
}

// An heir that lost to another node, which then died too, would refuse all pre-votes for ever.
func TestCandidateForgetsASilentLeader(t *testing.T) {
	t.Parallel()
	c := form(t, 2, nil)
	dead, heir := c.leader(), c.followers()[0]
	dead.kill()
	eventually(t, "a candidate that knows a leader", func() bool {
		heir.stand()
		answer := make(chan raft.RPCResponse, 1)
		heir.inbox <- raft.RPC{RespChan: answer, Command: &raft.AppendEntriesRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(dead.id), Addr: []byte(dead.address)}, Term: heir.raft.CurrentTerm(),
		}}
		<-answer
		return heir.raft.State() == raft.Candidate && heir.isLedBy(dead.id)
	})
	eventually(t, "it forgets him", func() bool { return !heir.isLedBy(dead.id) })
}
