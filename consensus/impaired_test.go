package consensus

import (
	"sync/atomic"
	"testing"
)

func TestImpairedLeaderResigns(t *testing.T) {
	t.Parallel()
	for name, canCall := range map[string]bool{"by a transfer": true, "by falling silent": false} {
		t.Run(name, func(t *testing.T) {
			var impaired atomic.Value
			c := form(t, 3, func(cfg *Config) { cfg.Impaired = func(id string) bool { return impaired.Load() == id } })
			first := c.leader()
			first.network.callsFail.Store(!canCall)
			impaired.Store(first.id)
			eventually(t, "another node leads", func() bool { return c.leader() != first })
			c.insist(c.leader(), "a")
		})
	}
}

func TestImpairedNodesAreBetterThanNoLeader(t *testing.T) {
	t.Parallel()
	var impaired atomic.Bool
	c := form(t, 3, func(cfg *Config) { cfg.Impaired = func(string) bool { return impaired.Load() } })
	first := c.leader()
	follower := c.followers()[0]
	impaired.Store(true)
	eventually(t, "a follower abstains", follower.impairment.abstains.Load)
	first.kill()
	c.insist(follower, "a")
}
