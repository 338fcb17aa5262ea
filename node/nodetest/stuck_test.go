package nodetest

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/node"
)

// Its heartbeats get through, and nothing tells why it applies no command.
func TestStuckLeaderHandsOver(t *testing.T) { nettest.Run(t, testStuckLeaderHandsOver) }

func testStuckLeaderHandsOver(t *testing.T) {
	held := map[*Member]*atomic.Bool{}
	c := StartWithTokens(t, 3, func(m *Member) {
		flag := &atomic.Bool{}
		held[m] = flag
		m.Options = []node.Option{node.WithSeams(node.Seams{
			Machine: func(inner consensus.StateMachine) consensus.StateMachine { return slowMachine{inner, flag} },
		})}
	})
	leader, other := c.Leader(), c.Members[0]
	if other == leader {
		other = c.Members[1]
	}
	held[leader].Store(true)
	defer held[leader].Store(false)
	c.Eventually(30*time.Second, "another node takes a push", func() error {
		_, err := c.PushImage("app", "v1", [][]byte{Bytes(1, 100)}, other)
		return err
	})
	held[leader].Store(false)
	c.Check()
}
