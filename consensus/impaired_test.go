package consensus

import (
	"sync/atomic"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/consensus/util/waittest"
)

func TestImpairedLeaderResigns(t *testing.T) {
	t.Parallel()
	for name, canCall := range map[string]bool{"by a transfer": true, "by falling silent": false} {
		nettest.Subtest(t, name, func(t *testing.T) {
			var impaired atomic.Value
			c := form(t, 3, func(cfg *Config) { cfg.Impaired = func(id string) bool { return impaired.Load() == id } })
			first := c.leader()
			first.network.callsFail.Store(!canCall)
			impaired.Store(first.id)
			waittest.For(t, testTimeout, "another node leads", func() bool { return c.leader() != first })
			c.insist(c.leader(), "a")
		})
	}
}

func TestImpairedNodesAreBetterThanNoLeader(t *testing.T) {
	nettest.Run(t, testImpairedNodesAreBetterThanNoLeader)
}

func testImpairedNodesAreBetterThanNoLeader(t *testing.T) {
	var impaired atomic.Bool
	c := form(t, 3, func(cfg *Config) { cfg.Impaired = func(string) bool { return impaired.Load() } })
	first := c.leader()
	follower := c.followers()[0]
	impaired.Store(true)
	waittest.For(t, testTimeout, "a follower abstains", follower.impairment.abstains.Load)
	first.kill()
	c.insist(follower, "a")
}
