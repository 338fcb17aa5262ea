package consensus

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/internal/guard"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/consensus/util/waittest"
	"github.com/atollregistry/atoll/proto"
)

// failedAppends counts the lines in which the library says that it could not send entries. It pauses longer after each.
type failedAppends struct{ atomic.Int32 }

func (f *failedAppends) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "failed to appendEntries") {
		f.Add(1)
	}
	return len(line), nil
}

// A follower that the guard keeps waiting takes no entries meanwhile, and does not have to sit out the library's pause afterwards.
func TestRefusalsDoNotLengthenTheLibrarysPause(t *testing.T) {
	t.Parallel()
	for name, refuse := range map[string]func(*guard.Guard){
		"rolled back": func(g *guard.Guard) {
			g.Answer(&proto.CompareHistoryRequest{Watermarks: []*proto.Watermark{{NodeId: "n2", Start: 9}}})
		},
		"unchecked": (*guard.Guard).ForgetCheck,
	} {
		nettest.Subtest(t, name, func(t *testing.T) {
			var failed failedAppends
			c := form(t, 2, func(cfg *Config) { // Nothing deposes the only voter.
				cfg.MaxVoters, cfg.NetworkTimeout, cfg.Logger = 1, testTimeout, zerolog.New(&failed)
			})
			leader, follower := c.nodes["n1"], c.nodes["n2"]
			c.propose(leader, "add x")
			c.agree()

			follower.stopServing() // Neither a clearance nor a verdict reaches it.
			admit := sync.OnceFunc(follower.serving.Unlock)
			defer admit()
			before := failed.Load()
			refuse(follower.guard)
			c.propose(leader, "add y")
			time.Sleep(time.Second) // It refuses for so long: that is no wait for something to happen.
			if follower.machine.count("y") != 0 {
				t.Error("the follower has taken entries")
			}
			if count := failed.Load() - before; count > 0 {
				t.Errorf("the library has counted %d failures", count)
			}
			admit()
			waittest.For(t, testTimeout, "the follower has the entries", func() bool { return follower.machine.count("y") == 1 })
		})
	}
}
