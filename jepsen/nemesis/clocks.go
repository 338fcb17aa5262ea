package nemesis

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/atollregistry/atoll/jepsen/cluster"
)

// The jumps of near count as served time. They are small against the grace of 15 s: what clients rely on (5 s, of 7.5 s
// promised) still holds. Those of far are long enough to be outages, which count for no age, and the state's clock goes back after
// them. Clocks that are behind do no harm; one that is behind by less than a minute stamps commands with its own time.
var (
	near   = []time.Duration{time.Second, 2 * time.Second}
	behind = []time.Duration{-2 * time.Second, -8 * time.Second, -30 * time.Second, -50 * time.Second, -90 * time.Second, -10 * time.Minute, -50 * time.Minute}
	far    = []time.Duration{5 * time.Minute, 10 * time.Minute, 50 * time.Minute}
)

// clockSlack is the error with which a clock is read.
const clockSlack = 900 * time.Millisecond

// clocks are faults of wall clocks.
func clocks() []Nemesis {
	return []Nemesis{
		{
			Name: "clock", Does: "the clocks of some nodes jump ahead by 1 or 2 s, or back by 2 s to 50 minutes, and return",
			Group: Clocks, Needs: []Need{NeedClock}, Strike: func(ctx context.Context, f *Field) error {
				return f.jump(ctx, "clock", near, behind)
			},
		},
		{
			Name: "clock-far", Does: "the clocks of some nodes jump ahead by 5 to 50 minutes, and return",
			Group: Clocks, Needs: []Need{NeedClock}, Strike: func(ctx context.Context, f *Field) error {
				return f.jump(ctx, "clock-far", far, far)
			},
		},
	}
}

// jump changes the clocks of some nodes by an offset of a or of b, with equal chances.
func (f *Field) jump(ctx context.Context, kind string, a, b []time.Duration) error {
	nodes := f.Cluster.Pick(f.Rand, 1+f.Rand.IntN(3))
	if one := f.leaderOrOne(ctx); !slices.Contains(nodes, one) {
		nodes[0] = one
	}
	t := f.begin(kind, nodes...)
	defer t.end()
	for _, n := range nodes {
		by := drawn(f.Rand, a, b)
		if err := f.setClock(n, by); err != nil {
			return err
		}
		if seen, err := f.clockIs(ctx, n, by); err == nil {
			t.saw("the clock of %s is %s ahead, and was set to %s", n.Name, seen.Round(time.Second/2), by)
		}
	}
	f.last(ctx, 4*time.Second, 12*time.Second)
	return each(nodes, func(n *cluster.Node) error { return f.setClock(n, 0) })
}

func drawn(random *rand.Rand, a, b []time.Duration) time.Duration {
	if random.IntN(2) == 0 {
		return a[random.IntN(len(a))]
	}
	return b[random.IntN(len(b))]
}

func (f *Field) setClock(n *cluster.Node, offset time.Duration) error {
	// Readers must not see half of it.
	file := f.ClockFile(n.Name)
	return errors.Join(os.WriteFile(file+".new", []byte(offset.String()), 0o600), os.Rename(file+".new", file))
}

// clockIs waits until a node's clock is off by about offset.
func (f *Field) clockIs(ctx context.Context, n *cluster.Node, offset time.Duration) (seen time.Duration, err error) {
	ctx = context.WithoutCancel(ctx)
	err = f.Cluster.Eventually(ctx, lookTimeout/3, "the clock of "+n.Name+" has jumped", func() error {
		var err error
		if seen, err = f.Cluster.ClockOffset(ctx, n); err != nil {
			return err
		}
		if (seen - offset).Abs() > clockSlack {
			return fmt.Errorf("it is %s ahead", seen)
		}
		return nil
	})
	return seen, err
}
